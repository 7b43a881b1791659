-- check_setup(): can the inputs of a stream's models be computed?

-- Reports the models that cannot be computed.  "problems" comes from _check_rules().  Its key for the version that
-- rules read is "model name", and for other versions "model name@version".
CREATE FUNCTION risk_alert_internal._check_models(s risk_alert.stream, problems jsonb)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT 'model', CASE m.status WHEN 'active' THEN 'error' ELSE 'warning' END,
               format('%s.%s@%s', s.name, m.name, m.version), 'a model cannot be computed', problem ->> 'detail',
               CASE WHEN NOT risk_alert_internal._role_exists(m.owner)
                    THEN format('SELECT risk_alert.alter_model(%L, %L, %s, %L)', s.name, quote_ident(m.name), m.version, m.status)
                    ELSE COALESCE(problem ->> 'remedy', 'Put right what its inputs use, or load it with other ones.') END
          FROM risk_alert.model m,
               COALESCE(problems -> format('model %s@%s', m.name, m.version),
                        CASE WHEN m.status = 'active' OR NOT risk_alert_internal._model_has(s, m.name, 'active')
                             THEN problems -> ('model ' || m.name) END) problem
         WHERE m.stream_id = s.stream_id AND m.status <> 'retired' AND problem IS NOT NULL
         ORDER BY m.name, m.version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_models(risk_alert.stream, jsonb) IS
    'internal: findings about a stream''s models';
