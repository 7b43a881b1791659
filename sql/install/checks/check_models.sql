-- check_setup(): can the inputs of a stream's models be computed, by their owners?

CREATE FUNCTION risk_alert_internal._check_models(s risk_alert.stream, sees_values bool, lost_features name[])
    RETURNS TABLE (lost name, finding risk_alert_internal._finding)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    m risk_alert.model;
    problem text;
    remedy text;
BEGIN
    FOR m IN SELECT * FROM risk_alert.model t WHERE t.stream_id = s.stream_id AND t.status <> 'retired'
              ORDER BY t.name, t.version
    LOOP
        remedy := NULL;
        IF NOT risk_alert_internal._role_exists(m.owner) THEN
            problem := 'Its owner no longer exists.';
            remedy := format('SELECT risk_alert.alter_model(%L, %L, %s, %L)', s.name, quote_ident(m.name), m.version,
                             m.status);
        ELSE
            BEGIN
                PERFORM risk_alert_internal._check_input(s.stream_id, i, 'pg_catalog', m.owner) FROM unnest(m.inputs) i;
                PERFORM risk_alert_internal._check_input_types(s.stream_id, m.inputs, f.content, m.owner, f.digest)
                   FROM risk_alert.model_file f WHERE f.stream_id = s.stream_id AND f.digest = m.digest;
                SELECT format('Feature "%s" cannot be computed.', f) INTO problem
                  FROM unnest(lost_features) f WHERE risk_alert_internal._model_uses(m, f) LIMIT 1;
            EXCEPTION WHEN OTHERS THEN
                IF SQLSTATE = '42501' THEN
                    GET STACKED DIAGNOSTICS remedy = PG_EXCEPTION_HINT;
                END IF;
                problem := CASE WHEN sees_values THEN SQLERRM ELSE 'SQLSTATE ' || SQLSTATE END;
            END;
        END IF;
        CONTINUE WHEN problem IS NULL;
        -- rules don't need a challenger
        lost := CASE WHEN m.status = 'active' OR NOT risk_alert_internal._model_has(s, m.name, 'active') THEN m.name END;
        finding := ROW('model', CASE m.status WHEN 'active' THEN 'error' ELSE 'warning' END,
                       format('%s.%s@%s', s.name, m.name, m.version), 'a model cannot be computed', problem,
                       COALESCE(NULLIF(remedy, ''), 'Put right what its inputs use, or load it with other ones.'));
        RETURN NEXT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_models(risk_alert.stream, bool, name[]) IS
    'internal: findings about a stream''s models, and the names that rules cannot use because of them';
REVOKE ALL ON FUNCTION risk_alert_internal._check_models(risk_alert.stream, bool, name[]) FROM PUBLIC;
