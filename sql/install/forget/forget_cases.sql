-- For forget(): the person's cases, and the legal holds that keep something (see cases/holds.sql).

CREATE INDEX case_file_search ON risk_alert.case_file
    USING gin (risk_alert_internal._search_keys(entity, title, external_id)) WITH (gin_pending_list_limit = 512);
COMMENT ON INDEX risk_alert.case_file_search IS 'finds the cases that may mention a value';
CREATE INDEX case_change_search ON risk_alert.case_change
    USING gin (risk_alert_internal._search_keys(note)) WITH (gin_pending_list_limit = 512) WHERE note IS NOT NULL;
COMMENT ON INDEX risk_alert.case_change_search IS 'finds the notes that may mention a value';

-- Returns the person's cases: those whose entity has the value, and those whose first alert is among the person's
-- "alerts" and has lost its entity.
CREATE FUNCTION risk_alert_internal._cases_of(who risk_alert_internal._subject, entities text[], alerts bigint[])
    RETURNS SETOF risk_alert.case_file
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH member AS MATERIALIZED (SELECT * FROM risk_alert.case_alert m WHERE m.alert_id = ANY (alerts))
    SELECT c.* FROM risk_alert.case_file c
     WHERE c.case_id = ANY (ARRAY(SELECT m.case_id FROM member m)
                            || (SELECT risk_alert_internal._search('case_file', who.queries)))
       AND ((c.stream = (who.stream).name OR c.case_id IN (SELECT m.case_id FROM member m WHERE NOT m.removed))
            AND (c.entity = ANY (entities) OR risk_alert_internal._has_value(c.entity, who))
            OR c.first_alert = ANY (alerts)
               AND (SELECT a.entity IS NULL FROM risk_alert.alert a WHERE a.alert_id = c.first_alert))
$$;
COMMENT ON FUNCTION risk_alert_internal._cases_of(risk_alert_internal._subject, text[], bigint[]) IS
    'internal: the cases about a person';

CREATE FUNCTION risk_alert_internal._forget_cases(who risk_alert_internal._subject, entities text[], alerts bigint[],
                                                  OUT erased bigint[], OUT holds bigint[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    still_open bigint;
BEGIN
    PERFORM risk_alert_internal._check_snapshot(
        'the cases about the value',
        'SELECT sum(hashtextextended(c::text, 0)) FROM risk_alert_internal._cases_of($1, $2, $3) c', who, entities, alerts);
    SELECT array_agg(c.case_id) FILTER (WHERE NOT c.held), array_agg(c.case_id) FILTER (WHERE c.held),
           min(c.case_id) FILTER (WHERE c.outcome IS NULL)
      INTO erased, holds, still_open FROM risk_alert_internal._cases_of(who, entities, alerts) c;
    IF still_open IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('case %s about it is not closed', still_open),
            DETAIL = 'Without its data nobody could work on it.',
            HINT = format('SELECT risk_alert.close_case(%s, ''inconclusive'', take_over => true)', still_open);
    END IF;
    UPDATE risk_alert.case_file c SET title = '(forgotten)', entity = NULL WHERE c.case_id = ANY (erased);
    -- Keep the note on lifting a hold, since it justifies this erasure.  Only the value is blanked in it.
    UPDATE risk_alert.case_change h SET note = NULL WHERE h.case_id = ANY (erased) AND h.action <> 'lifted hold';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._forget_cases(risk_alert_internal._subject, text[], bigint[]) IS
    'internal: makes a person''s cases anonymous, except those that are held';

-- Reports the cases whose legal holds keep something from being erased.  "holds" are the cases that earlier steps
-- have found, and "alerts" the alerts with the person's entities or events.
CREATE FUNCTION risk_alert_internal._report_holds(who risk_alert_internal._subject, alerts bigint[], holds bigint[])
    RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    query text;
    holder bigint;
BEGIN
    FOR query IN SELECT s.holders FROM risk_alert_internal._store_clauses() s WHERE s.holders IS NOT NULL LOOP
        EXECUTE format('SELECT $2 || ARRAY(%s)', query) INTO holds USING who, holds;
    END LOOP;
    FOR holder IN SELECT unnest(holds)
                  UNION SELECT h.case_id FROM risk_alert.legal_hold h WHERE h.alert_id = ANY (alerts) ORDER BY 1
    LOOP
        RETURN NEXT format('case %s and its alerts, under a legal hold', holder);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_holds(risk_alert_internal._subject, bigint[], bigint[]) IS
    'internal: names the cases whose legal holds keep a value';
