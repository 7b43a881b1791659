-- For forget(): the actions about the person, and the person's place in cases.

-- Deletes the actions about the person, and removes the person from cases.  An active block stays, since erasing it
-- would let the person's payments pass.  A fraud report stays too, without its note, unless the event's key is the
-- value.  "keys" are the keys of the person's events.
CREATE FUNCTION risk_alert_internal._forget_party(who risk_alert_internal._subject, keys text[], OUT removed bigint, OUT kept text[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on
AS $$
DECLARE
    stream_name CONSTANT text := (who.stream).name;
    kinds CONSTANT text[] := who.names || ARRAY(SELECT c.kind FROM risk_alert_internal._party_columns(NULL) c
                                                 WHERE c.stream = stream_name
                                                   AND who.column_name = CASE WHEN c.reference IS NULL THEN c.attname ELSE c.column_name END);
    spellings CONSTANT text[] := who.spellings || who.respellings || who.value;
    is_key CONSTANT bool := who.column_name = ANY ((who.stream).key);
BEGIN
    DELETE FROM risk_alert.party_action t USING risk_alert.party_actions a
     WHERE a.action_id = t.action_id AND (a.action, a.state) <> ('block', 'active')
       AND CASE WHEN a.stream IS NULL THEN a.name = ANY (kinds) AND a.parts && spellings
                WHEN a.stream <> stream_name THEN false
                WHEN a.action = 'limit' THEN a.parts && spellings AND NOT EXISTS (
                    SELECT FROM risk_alert.limits l WHERE (l.stream, l.name) = (a.stream, a.name)
                       AND NOT risk_alert_internal._expression_names(l.entity) && ARRAY[quote_ident(who.column_name), who.column_name::text])
                WHEN a.action = 'pass' THEN a.parts && keys OR EXISTS (SELECT FROM unnest(who.names) n WHERE a.terms ->> n = ANY (spellings))
                ELSE is_key AND a.parts && keys END;
    GET DIAGNOSTICS removed = ROW_COUNT;
    UPDATE risk_alert.party_action t SET note = '(forgotten)' WHERE t.action IN ('fraud', 'no fraud') AND t.stream = stream_name AND t.parts && keys;

    WITH subject AS (
        SELECT s.*, c.held OR c.outcome IS NULL AS stays FROM risk_alert.case_subject s JOIN risk_alert.case_file c USING (case_id)
         WHERE CASE WHEN s.is_party THEN s.name = ANY (kinds) AND s.value = ANY (spellings)
                    ELSE is_key AND s.name = stream_name AND s.value = ANY (keys) END
    ), gone AS (
        DELETE FROM risk_alert.case_subject t USING subject s
         WHERE (t.case_id, t.is_party, t.name, t.value) = (s.case_id, s.is_party, s.name, s.value) AND NOT s.stays RETURNING t.*
    ), unnamed AS (
        UPDATE risk_alert.case_change h SET note = NULL FROM gone g WHERE (h.case_id, h.detail, h.note) = (g.case_id, g.name, g.value)
    )
    SELECT removed + (SELECT count(*) FROM gone), ARRAY(
               SELECT format('its place in case %s, which is open or held', s.case_id) FROM subject s WHERE s.stays
                UNION
               SELECT format('its block as a %s, which is in force', a.name) FROM risk_alert.party_actions a
                WHERE (a.action, a.state) = ('block', 'active') AND a.name = ANY (kinds) AND a.parts && spellings ORDER BY 1)
      INTO removed, kept;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._forget_party(risk_alert_internal._subject, text[]) IS
    'internal: deletes what analysts have recorded about a party, and reports what stays';
