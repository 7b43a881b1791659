-- check_setup(): can a stream's references be read, and have they their indexes?

-- "problems" comes from _check_rules()
CREATE FUNCTION risk_alert_internal._check_references(s risk_alert.stream, problems jsonb)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.reference;
    fullname text;
    problem jsonb;
BEGIN
    FOR r IN SELECT * FROM risk_alert.reference t WHERE t.stream_id = s.stream_id ORDER BY t.name LOOP
        fullname := risk_alert_internal._qualified(r.relation);
        problem := problems -> ('reference ' || r.name);
        -- skip a dropped table that active rules need, since _referenced_problems() reports it
        CONTINUE WHEN CASE WHEN fullname IS NULL THEN risk_alert_internal._reference_matters(r) END;
        IF problem IS NOT NULL THEN
            RETURN NEXT ROW('reference', 'error', format('%s.%s', s.name, r.name), 'a reference cannot be read',
                CASE WHEN fullname IS NULL THEN 'Its table no longer exists.' ELSE problem ->> 'detail' END,
                CASE WHEN fullname IS NULL THEN risk_alert_internal._repoint_call(r)
                     WHEN NOT risk_alert_internal._role_exists(r.owner)
                     THEN format('SELECT risk_alert.create_reference(%L, %L, %L, %L, %L, %L)', s.name, quote_ident(r.name),
                                 fullname, r.match, r.order_by, quote_ident(r.valid_from))
                     ELSE COALESCE(problem ->> 'remedy', 'Repair what it uses, or drop it and create it again.') END
                )::risk_alert_internal._finding;
        END IF;

        -- Advise an index on "entry", since each hit reads all rows of its entry to compute their digest; see
        -- src/features/reference/entries.c
        RETURN QUERY
            SELECT (ROW('index', 'warning', format('%s.%s', s.name, r.name), 'each hit reads the whole list of names',
                        'It looks for the other names of its entry.',
                        format('CREATE INDEX ON %s (entry)', fullname))::risk_alert_internal._finding).*
              FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND a.attname = 'entry'
              LEFT JOIN pg_attribute l ON l.attrelid = c.oid AND l.attname = 'list'
             WHERE c.oid = r.relation AND c.reltuples > 10000
               AND risk_alert_internal._calls(r.match, 'name_score', 'name_score_in_text', 'part_of_hit')
               AND NOT EXISTS (SELECT FROM pg_index x
                                WHERE x.indrelid = c.oid AND x.indisvalid AND x.indpred IS NULL
                                  AND (x.indkey[0] = a.attnum OR (x.indkey[0], x.indkey[1]) = (l.attnum, a.attnum)));
    END LOOP;
    RETURN QUERY
        SELECT (ROW('index', 'warning', format('%s.%s', s.name, m.reference), m.message, m.detail,
                    m.remedy)::risk_alert_internal._finding).*
          FROM risk_alert_internal._missing_reference_indexes(s, true) m
         WHERE m.state <> 'small' AND EXISTS (SELECT FROM risk_alert.reference t WHERE t.stream_id = s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_references(risk_alert.stream, jsonb) IS
    'internal: findings about a stream''s references';
