-- check_setup(): all findings, the worst first

-- Entries that cannot match, and ambiguous dates.  Loading rejects them, but only once a rule tells
-- the list's type.
-- A list that is compared in several ways is skipped, since each entry may be meant for one.
CREATE FUNCTION risk_alert_internal._check_lists(reader name)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    l record;
    entries text[];
    unmatched text[];
    ambiguous text[];
    shown text;
    sees_values bool := risk_alert_internal._sees_values(0, reader);
BEGIN
    FOR l IN
        SELECT s.list_id, s.name, u.column_name, u.type, t.typcategory = 'S' AS is_string
          FROM (SELECT c.list, min(c.column_name) AS column_name, min(c.type) AS type
                  FROM risk_alert_internal._list_calls() c
                 GROUP BY c.list HAVING count(c.type) = count(*) AND count(DISTINCT c.type) = 1) u
          JOIN risk_alert.list s ON s.name = u.list
          JOIN pg_type t ON t.oid = u.type
         ORDER BY s.name
    LOOP
        IF l.is_string THEN
            unmatched := ARRAY(SELECT e.value FROM risk_alert.list_entry e
                                WHERE e.list_id = l.list_id AND e.value LIKE '%/%'
                                  AND e.value ~ '^([0-9]+([.][0-9]+){3}|[0-9a-f:]+::)/[0-9]+$');
        ELSE
            entries := ARRAY(SELECT e.value FROM risk_alert.list_entry e
                              WHERE e.list_id = l.list_id);
            unmatched := risk_alert_internal._invalid_texts(entries, l.type);
            ambiguous := ARRAY(SELECT unnest(risk_alert_internal._ambiguous_dates(entries, l.type))
                               EXCEPT SELECT unnest(unmatched) ORDER BY 1);
            IF ambiguous <> '{}' THEN
                SELECT string_agg(quote_literal(v), ', ') INTO shown FROM unnest(ambiguous[:10]) v;
                RETURN NEXT ROW('list', 'warning', l.name, 'a list has ambiguous dates',
                    format('Rules read the month first. Entries concerned: %s',
                           cardinality(ambiguous))
                        || CASE WHEN sees_values THEN format(' (%s).', shown) ELSE '.' END,
                    'Write them as 2027-03-04 in risk_alert.list_entries.'
                    )::risk_alert_internal._finding;
            END IF;
        END IF;
        CONTINUE WHEN unmatched = '{}';

        SELECT string_agg(quote_literal(f.value), ', ' ORDER BY f.value) INTO shown
          FROM (SELECT u.value FROM unnest(unmatched) u (value) ORDER BY 1 LIMIT 10) f;
        RETURN NEXT ROW('list', 'warning', l.name,
            CASE WHEN l.is_string THEN 'a list has networks, but rules compare it with text'
                 ELSE 'a list has entries that can never match' END,
            format('%s "%s" has type %s. Entries concerned: %s',
                   CASE WHEN starts_with(l.column_name, '(') THEN 'Expression' ELSE 'Column' END, l.column_name,
                   format_type(l.type, NULL), cardinality(unmatched))
                || CASE WHEN sees_values THEN format(' (%s).', shown) ELSE '.' END,
            CASE WHEN l.is_string AND starts_with(l.column_name, '(')
                 THEN 'Cast the value to inet in the rules.'
                 WHEN l.is_string
                 THEN format('Write in_list(%L, %I::inet) in the rules.', l.name, l.column_name)
                 WHEN sees_values
                 THEN format('DELETE FROM risk_alert.list_entries WHERE list = %L AND value IN (%s)'
                             ' -- and add them again, corrected', l.name, shown)
                 ELSE 'Correct the entries in risk_alert.list_entries.' END
            )::risk_alert_internal._finding;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_lists(name) IS 'internal: see check_setup()';

-- The checks are listed in _checks().  The script of the finding "tuning" is made from their remedies.
CREATE FUNCTION risk_alert_internal._check_setup(ticket bigint)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    reader name := pg_catalog.pg_get_userbyid(risk_alert_internal._caller(ticket));
BEGIN
    RETURN QUERY
        WITH checked AS MATERIALIZED (
            SELECT ROW(p.name, CASE WHEN p.accepted_by IS NULL THEN p.level ELSE 'info' END,
                       concat_ws('.', s.name, p.object), p.description,
                       NULLIF(concat_ws(' ', p.detail, 'Accepted by ' || p.accepted_by || '.'), ''),
                       CASE WHEN p.accepted_by IS NULL THEN p.remedy END)::risk_alert_internal._finding AS finding,
                   -- the causes of protection stay together, sorted by stream
                   CASE WHEN s.name IS NULL THEN p.ordinality
                        ELSE min(p.ordinality) OVER (PARTITION BY s.name IS NULL) END AS part, s.name, p.ordinality
              FROM risk_alert_internal._problems(reader, thorough => true) WITH ORDINALITY p
              LEFT JOIN risk_alert.stream s USING (stream_id))
        SELECT (f.finding).*
          FROM (TABLE checked
                 UNION ALL
                SELECT t, NULL, t.object, NULL
                  FROM risk_alert_internal._check_tuning(ARRAY(SELECT c.finding FROM checked c)) t) f
         ORDER BY array_position('{error,warning,info,ok}'::text[], (f.finding).level), f.part, f.name, f.ordinality;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_setup(bigint) IS 'internal: see check_setup()';

CREATE FUNCTION risk_alert.check_setup(
        OUT name text, OUT level text, OUT object text, OUT description text, OUT detail text,
        OUT remediation text)
    RETURNS SETOF record
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._check_setup(risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.check_setup() IS
    'diagnoses the installation and returns findings and their remedies, worst first; run it first when something '
    'does not work';
REVOKE ALL ON FUNCTION risk_alert.check_setup() FROM PUBLIC;
