-- Compares stored customers with what has changed in the sanctions lists.
--
-- A reference asks for that with rescan_on_load() in its match, so the request is part of the rule set.  Table
-- sanctions_comparison has the edition and the definition that were last compared; if either is not the present one, a
-- comparison is due.  So it is for a new partition, which may have come with rows, and when the capture trigger
-- has been altered, since an import may have disabled it.  A background process (src/worker/jobs/customers.c) and
-- compare_customers() run those that are due.

CREATE VIEW risk_alert_internal._customer_references AS
    SELECT r.stream_id, r.name AS reference, u.rules, d.definition, d.edition, c.failure, c.tried_at,
           CASE WHEN c.definition = d.definition THEN c.edition ELSE -1 END AS compared_edition,
           p.triggers, (p.triggers <@ c.triggers) IS FALSE AS has_new_trigger
      FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id)
     CROSS JOIN LATERAL (SELECT ARRAY(
            SELECT pg_catalog.concat(g.oid, '/', g.xmin)
              FROM risk_alert_internal._partitions(s.relation) t JOIN pg_catalog.pg_trigger g ON g.tgrelid = t.relid
             WHERE g.tgfoid = 'risk_alert.capture()'::regprocedure)) p (triggers)
     CROSS JOIN LATERAL (
            SELECT pg_catalog.array_agg(t.name ORDER BY t.name),
                   pg_catalog.string_agg(t.condition || t.rollout, ' ' ORDER BY t.name)
              FROM risk_alert.rule t
             WHERE t.stream_id = r.stream_id AND t.status = 'active'
               AND pg_catalog.strpos(t.condition, pg_catalog.quote_ident(r.name) || '.') > 0
               AND risk_alert_internal._mentions_reference(r.name, t.condition)) u (rules, conditions)
     CROSS JOIN LATERAL (
            SELECT pg_catalog.encode(pg_catalog.sha256(pg_catalog.textsend(
                       pg_catalog.concat(EXTRACT(epoch FROM r.created_at), r.match, u.conditions, (
                           -- include an embargo's countries in the digest, so that a change of that list starts a
                           -- new comparison
                           SELECT pg_catalog.string_agg(e.value, ' ' ORDER BY e.value COLLATE "C")
                             FROM risk_alert.list l JOIN risk_alert.list_entry e USING (list_id)
                            WHERE r.relation = 'risk_alert.sanctions_cause'::regclass
                              AND l.name IN (SELECT risk_alert_internal._lists_used(u.conditions)))))), 'hex'),
                   (SELECT pg_catalog.max(l.edition) FROM risk_alert.sanctions_list l)) d (definition, edition)
      LEFT JOIN risk_alert.sanctions_comparison c ON (c.stream_id, c.reference) = (r.stream_id, r.name)
     WHERE risk_alert_internal._calls(r.match, 'rescan_on_load') AND u.rules IS NOT NULL AND d.edition IS NOT NULL;
COMMENT ON VIEW risk_alert_internal._customer_references IS
    'internal: the references of active rules whose stored rows are compared after a load, and how far that has got';

-- Runs a query as a table's owner.  Reading customers needs this, because even planning a query can run functions
-- of the table's indexes, which must not get other privileges.
CREATE FUNCTION risk_alert_internal._query_as_owner(relation regclass, query text, as_feed bool DEFAULT false) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_query_as_owner';
COMMENT ON FUNCTION risk_alert_internal._query_as_owner(regclass, text, bool) IS 'internal: the one value of a query that a table''s owner runs';

CREATE FUNCTION risk_alert_internal._rescan_as_owner(stream text, filter text, as_of timestamptz, rules text[],
        OUT scored bigint, OUT raised bigint, OUT added bigint, OUT known bigint, OUT snoozed bigint)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_rescan_as_owner';
COMMENT ON FUNCTION risk_alert_internal._rescan_as_owner(text, text, timestamptz, text[]) IS
    'internal: like rescan(), but the table''s owner applies the filter';

CREATE FUNCTION risk_alert_internal._await_writers(relation regclass) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_await_writers';
COMMENT ON FUNCTION risk_alert_internal._await_writers(regclass) IS
    'internal: waits for the transactions that are writing a table, without holding up others';

-- Returns the keys of the rows that match an entry which has changed since an edition, and whether a name was too long.
-- Returns NULL if the match is not one that create_sanctions_rules() writes, or if its expression does more than join columns
-- of text, since the table's owner must not run other people's code.
CREATE FUNCTION risk_alert_internal._find_customers(s risk_alert.stream, r risk_alert.reference, after_edition bigint, key text)
    RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET row_security = off
AS $$
DECLARE
    comparison CONSTANT record := (SELECT c FROM jsonb_to_record(COALESCE(r.comparison, '{}')) c (function text, operand text, version text, threshold text));
    by_name CONSTANT bool := comparison.function = 'name_score';
    expression CONSTANT text := CASE WHEN by_name AND comparison.version IN ('2', '3', '4')
                                          AND comparison.threshold IS NOT NULL
                                          OR comparison.function IN ('identifier_forms', 'rare_words') THEN comparison.operand END;
    harmless text[] := ARRAY['(', ')', ',', '||', ''' ''']
        || ARRAY(SELECT 'event.' || quote_ident(a.attname) FROM pg_attribute a
                  WHERE a.attrelid = s.relation AND a.atttypid = ANY ('{text,varchar,bpchar}'::regtype[]));
    stored text[];      -- a row of keys and a row of values
BEGIN
    IF r.relation = 'risk_alert.sanctions_cause'::regclass AND after_edition >= 0 THEN
        RETURN '{"keys": [], "too_long": false}';   -- a load changes nothing for its rules
    ELSIF expression IS NULL OR EXISTS (
        SELECT FROM risk_alert_internal._expression_terms(expression) t
         WHERE CASE t.kind WHEN 'call' THEN NOT starts_with(t.written, 'concat_ws(')
                           WHEN 'cast' THEN t.written <> 'text'
                           ELSE t.written <> ALL (harmless) END) THEN
        RETURN NULL;
    END IF;
    stored := risk_alert_internal._query_as_owner(s.relation, format(
        'SELECT ARRAY[array_agg(%s), array_agg((%s)::text COLLATE "default")] FROM %s t, LATERAL (SELECT t.*) event',
        key, expression, risk_alert_internal._qualified(s.relation)));
    RETURN (
        WITH customer AS MATERIALIZED (
            SELECT c.id, c.value COLLATE "C" FROM unnest(stored[1:1], stored[2:2]) c (id, value)
        ), changed AS (
            SELECT n.name, CASE comparison.function WHEN 'rare_words' THEN n.rare_words ELSE n.identifier_keys END AS keys
              FROM risk_alert.sanctioned_names n
             WHERE n.delisted_at IS NULL
               AND (n.list, n.entry) IN (SELECT e.list, e.entry FROM risk_alert.sanctioned_names e WHERE e.edition > after_edition)
        ), given AS MATERIALIZED (
            SELECT c.value, NOT by_name OR c.value = risk_alert_internal._scorable_name(c.value) AS fits
              FROM customer c WHERE c.value IS NOT NULL GROUP BY 1
        ), matching (value) AS (
            SELECT m.name COLLATE "C"
              FROM risk_alert.match_names(ARRAY(SELECT g.value FROM given g WHERE g.fits),
                                          ARRAY(SELECT DISTINCT n.name FROM changed n),
                                          comparison.threshold::float8, comparison.version::int) m
             WHERE by_name
             UNION ALL
            SELECT g.value FROM given g, unnest(CASE comparison.function WHEN 'rare_words' THEN risk_alert.rare_words(g.value)
                                                     ELSE risk_alert.identifier_forms(g.value) END) k
             WHERE NOT by_name AND k IN (SELECT unnest(n.keys) COLLATE "C" FROM changed n))
        SELECT jsonb_build_object('too_long', EXISTS (SELECT FROM given g WHERE NOT g.fits),
                                  'keys', ARRAY(SELECT c.id FROM customer c WHERE c.value IN (TABLE matching))));
EXCEPTION WHEN OTHERS THEN
    RAISE LOG 'all rows of stream "%" are rescanned, since those that a load concerns could not be found: %', s.name, SQLERRM;
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_customers(risk_alert.stream, risk_alert.reference, bigint, text) IS
    'internal: the stored rows that changes of the sanctions lists concern';

-- Compares the stored customers of one reference with the lists.  A failure is recorded instead of raised, so that
-- view "protection" can show it.
CREATE FUNCTION risk_alert_internal._compare_reference(of_stream int, of_reference name, whole bool,
                                                       OUT matched bigint, OUT raised bigint, OUT failure text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = 0
    SET row_security = off
    SET TimeZone = 'UTC'
    SET DateStyle = ISO
AS $$
DECLARE
    s risk_alert.stream := (SELECT t FROM risk_alert.stream t WHERE t.stream_id = of_stream);
    key text := format('ROW(%s)::text', (SELECT string_agg('t.' || quote_ident(k), ', ') FROM unnest(s.key) k));
    due record;
    customers jsonb;
    filter text := 'true';
    untimed bool;
    latest timestamptz;
    code text;
BEGIN
    -- One comparison at a time.  Those of two references would deadlock over their rows and the lock of rescan().
    LOCK TABLE risk_alert.sanctions_comparison IN SHARE UPDATE EXCLUSIVE MODE;
    INSERT INTO risk_alert.sanctions_comparison AS c (stream_id, reference, tried_at) VALUES (of_stream, of_reference, now())
        ON CONFLICT (stream_id, reference) DO UPDATE SET tried_at = c.tried_at;
    SELECT * INTO due FROM risk_alert_internal._customer_references c
     WHERE (c.stream_id, c.reference) = (of_stream, of_reference)
       AND (whole OR c.has_new_trigger OR c.compared_edition < c.edition OR c.failure IS NOT NULL);
    IF NOT FOUND THEN
        RETURN;
    END IF;
    BEGIN
        PERFORM set_config('lock_timeout', '10s', true);

        -- wait for open transactions, whose rows a screen may have checked against the lists from before the load
        PERFORM risk_alert_internal._await_writers(s.relation);

        -- Are there rows without an event time?  They cannot get an alert, so once there are none, all customers
        -- are compared again.
        untimed := risk_alert_internal._query_as_owner(s.relation, format(
            'SELECT EXISTS (SELECT FROM %s t WHERE isfinite(t.%I) IS NOT TRUE)', risk_alert_internal._qualified(s.relation), s.event_time));
        IF whole OR due.has_new_trigger OR (due.failure = '22004' AND NOT untimed) THEN
            due.compared_edition := -1;
        END IF;
        SELECT risk_alert_internal._find_customers(s, r, due.compared_edition, key) INTO customers
          FROM risk_alert.reference r WHERE (r.stream_id, r.name) = (of_stream, of_reference);
        IF customers IS NOT NULL THEN
            filter := format('%s = ANY (%L::text[])', key, ARRAY(SELECT jsonb_array_elements_text(customers -> 'keys')));
        END IF;
        IF customers -> 'keys' = '[]' THEN
            SELECT 0, 0 INTO matched, raised;
        ELSE
            -- Rescan as of the latest event time, since a rescan leaves out later rows, and local times can lie in
            -- the future
            latest := risk_alert_internal._query_as_owner(s.relation, format(
                'SELECT COALESCE(max(t.%1$I), now()) FROM %2$s t WHERE isfinite(t.%1$I) AND %3$s', s.event_time,
                risk_alert_internal._qualified(s.relation), filter));
            SELECT x.scored, x.raised INTO matched, raised
              FROM risk_alert_internal._rescan_as_owner(s.name, filter, GREATEST(clock_timestamp(), latest), due.rules) x;
        END IF;
        IF untimed THEN
            code := '22004';
            failure := format('column "%s" is NULL or infinite in some rows', s.event_time);
        ELSIF customers -> 'too_long' = 'true' THEN
            code := '54000';
            failure := 'a name is too long to be compared';
        END IF;
        UPDATE risk_alert.sanctions_comparison c SET definition = due.definition, edition = due.edition, triggers = due.triggers
         WHERE (c.stream_id, c.reference) = (of_stream, of_reference);
    EXCEPTION WHEN OTHERS THEN
        code := SQLSTATE;
        failure := SQLERRM;
        UPDATE risk_alert.sanctions_comparison c SET edition = -1
         WHERE (c.stream_id, c.reference) = (of_stream, of_reference) AND (whole OR due.has_new_trigger OR due.failure = '22004');
    END;
    UPDATE risk_alert.sanctions_comparison c SET failure = code, tried_at = clock_timestamp()
     WHERE (c.stream_id, c.reference) = (of_stream, of_reference);
    IF failure IS NOT NULL THEN
        RAISE WARNING 'could not compare all rows of stream "%" with the sanctions lists: %', s.name, failure;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._compare_reference(int, name, bool) IS
    'internal: runs the comparison of a reference if it is due, or with "whole" compares with all entries';

CREATE FUNCTION risk_alert.compare_customers(whole_lists bool DEFAULT false)
    RETURNS TABLE (stream text, reference name, scored bigint, raised bigint, failure text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_sanctions_call(NULL);
    IF EXISTS (SELECT FROM pg_locks l WHERE l.pid = pg_backend_pid() AND l.relation = 'risk_alert.sanctions_list'::regclass
                                        AND l.mode = 'ShareRowExclusiveLock') THEN
        RAISE active_sql_transaction USING MESSAGE = 'customers cannot be compared in the transaction of a load',
            DETAIL = 'Customers that arrive before its commit would be missed.', HINT = 'Commit first.';
    END IF;
    RETURN QUERY
        SELECT s.name, c.reference, x.*
          FROM (SELECT * FROM risk_alert_internal._customer_references r
                 WHERE whole_lists OR r.has_new_trigger OR r.compared_edition < r.edition OR r.failure IS NOT NULL
                 ORDER BY r.stream_id, r.reference) c
          JOIN risk_alert.stream s USING (stream_id),
               risk_alert_internal._compare_reference(c.stream_id, c.reference, whole_lists IS TRUE) x
         WHERE num_nonnulls(x.matched, x.failure) > 0;
END
$$;
COMMENT ON FUNCTION risk_alert.compare_customers(bool) IS
    'compares stored customers with what has changed in the sanctions lists, without waiting for the background '
    'process that does so. With `whole_lists`, it compares them with all entries. Returns for each comparison that '
    'was due how many rows it scored, how many alerts it raised, and any failure';
REVOKE ALL ON FUNCTION risk_alert.compare_customers(bool) FROM PUBLIC;

-- Chooses the comparison that has waited longest.  A failed one is due again after a minute, and one that has only left
-- out some rows after an hour.  The records of inactive rules are deleted, so that the customers who arrive meanwhile
-- are compared when the rules are active again.
CREATE FUNCTION risk_alert_internal._next_comparison(run bool) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    due record;
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.sanctions_list) THEN
        RETURN false;
    END IF;
    DELETE FROM risk_alert.sanctions_comparison d WHERE (d.stream_id, d.reference) IN (
        SELECT c.stream_id, c.reference FROM risk_alert.sanctions_comparison c
         WHERE (c.stream_id, c.reference) NOT IN (SELECT r.stream_id, r.reference FROM risk_alert_internal._customer_references r)
           AND c.stream_id = ANY (risk_alert_internal._judged_streams()) FOR UPDATE SKIP LOCKED);
    SELECT * INTO due FROM risk_alert_internal._customer_references r
     WHERE CASE WHEN r.failure IS NULL THEN r.compared_edition < r.edition OR r.has_new_trigger
                ELSE r.tried_at NOT BETWEEN clock_timestamp() - CASE WHEN r.compared_edition < r.edition THEN interval '1 minute'
                                                                     ELSE interval '1 hour' END AND clock_timestamp() END
       AND r.stream_id = ANY (risk_alert_internal._judged_streams())
     ORDER BY r.tried_at NULLS FIRST LIMIT 1;
    IF FOUND AND run THEN
        PERFORM risk_alert_internal._compare_reference(due.stream_id, due.reference, false);
    END IF;
    RETURN due.stream_id IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._next_comparison(bool) IS
    'internal: is a comparison of customers due?  With "run", runs one';
