-- What has become of each payment, and the figures that are summed from that.
--
-- One query on the user's table gives the fates.  It runs with the caller's privileges, and calls only trusted code.
-- What our own tables know comes from _judged_events() and _refused_payments(), which return few rows.

-- Returns SQL for the currency of a stream's amount: the table's currency column, or else that of its first reference
-- that has one.  Returns NULL if the stream has one currency.  That is assumed if the amount seems to be converted, because
-- it reads a currency, or a reference that is matched by one.  major_units() converts nothing.
CREATE FUNCTION risk_alert_internal._currency_sql(s risk_alert.stream, o risk_alert.stream_option) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(quote_ident(risk_alert_internal._currency_of(s.relation)), (
               SELECT format('%I.%I', r.name, c) FROM risk_alert.reference r, risk_alert_internal._currency_of(r.relation) c
                WHERE r.stream_id = s.stream_id AND c IS NOT NULL AND NOT risk_alert_internal._mentions_reference(r.name, amount)
                ORDER BY r.reference_id LIMIT 1))
      FROM COALESCE(CASE WHEN NOT o.amount_sql ^@ 'risk_alert.major_units(' AND o.currency IS NULL THEN o.amount_sql END, '') amount
     WHERE o.currency_code IS NULL
       AND concat(amount, (SELECT string_agg(r.match, ' ') FROM risk_alert.reference r WHERE r.stream_id = s.stream_id
                              AND risk_alert_internal._mentions_reference(r.name, amount))) !~* 'currency|ccy|asset'
$$;
COMMENT ON FUNCTION risk_alert_internal._currency_sql(risk_alert.stream, risk_alert.stream_option) IS
    'internal: the column with the currency of the amount, as SQL';

-- Returns the columns that identify the customer: the stream's entity, or else one of its parties, preferably the
-- one that pays.
CREATE FUNCTION risk_alert_internal._customer_columns(o risk_alert.stream_option) RETURNS name[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(o.entity, (SELECT path::name[] FROM jsonb_object_keys(risk_alert_internal._parties(o.parties, o.party_kinds)) k, parse_ident(k) path
                                WHERE cardinality(path) = 1 ORDER BY k ~* 'payer|sender|debt|debit|from|source' DESC, k LIMIT 1))
$$;
COMMENT ON FUNCTION risk_alert_internal._customer_columns(risk_alert.stream_option) IS 'internal: the columns that identify a payment''s customer';

CREATE TYPE risk_alert_internal._judged_event AS (event_key text, event_time timestamptz, digest bytea, state text, decided_by name);
COMMENT ON TYPE risk_alert_internal._judged_event IS 'internal: a row of _judged_events()';

-- Returns the events that have a review, a fraud confirmation or a denial for a block.  The caller matches a review by
-- key, a confirmed fraud by time and digest, and such a denial by key and time.
CREATE FUNCTION risk_alert_internal._judged_events(stream_name text, from_time timestamptz, to_time timestamptz, keys text[])
    RETURNS SETOF risk_alert_internal._judged_event
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
AS $$
DECLARE
    of_stream CONSTANT int := (risk_alert_internal._find_stream(stream_name)).stream_id;
BEGIN
    -- With OFFSET, each key costs one index lookup, whatever the statistics say
    RETURN QUERY
        SELECT r.event_key, NULL::timestamptz, NULL::bytea, r.state, r.decided_by FROM (SELECT DISTINCT unnest(COALESCE(keys, '{NULL}'))) k (key),
               LATERAL (SELECT * FROM risk_alert.review v WHERE (v.stream_id, v.wait, v.generation) = (of_stream, 0, 0)
                           AND (keys IS NULL OR v.event_id = risk_alert_internal._event_id(k.key)) OFFSET 0) r
        UNION ALL
        SELECT DISTINCT NULL, c.event_time, c.key_digest, 'fraud', NULL::name FROM risk_alert.confirmed_event c
         WHERE c.stream_id = of_stream AND c.event_time >= from_time AND c.event_time <= to_time AND c.withdrawn_at IS NULL
        UNION ALL
        SELECT DISTINCT e.event_key, e.event_time, NULL::bytea, 'blocked', NULL::name FROM risk_alert.alert_event e
         WHERE keys IS NULL AND EXISTS (SELECT FROM risk_alert.party_action a WHERE a.action = 'block')
           AND e.stream_id = of_stream AND isfinite(e.event_time) AND e.event_time BETWEEN from_time AND to_time
           AND 'blocked_party' = ANY (e.rules);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judged_events(text, timestamptz, timestamptz, text[]) IS
    'internal: the reviews, confirmed frauds and blocks of stored events';

CREATE TYPE risk_alert_internal._fate AS (
    event_key text, event_time timestamptz, customer text, amount numeric, currency text, fate text, is_fraud bool,
    is_blocked bool, reviewed_by name, timed_out bool, refused_id bigint);
COMMENT ON TYPE risk_alert_internal._fate IS 'internal: a row of payment_fates()';

-- Returns the fates of refused payments.  All attempts with one key count as one payment, and so do a held payment and
-- its retries under other keys.  One that was held and then approved is counted only when it is retried.
CREATE FUNCTION risk_alert_internal._refused_payments(stream_name text, from_time timestamptz, to_time timestamptz, keys text[])
    RETURNS SETOF risk_alert_internal._fate
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
    SET enable_seqscan = off
    SET enable_sort = off
    SET jit = off
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    o CONSTANT risk_alert.stream_option := (SELECT t FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id);
    currency CONSTANT text := (parse_ident(risk_alert_internal._currency_sql(s, o)))[1];
    scaled CONSTANT record := risk_alert_internal._amount_column(o.amount, o.amount_sql);
    customer CONSTANT name[] := risk_alert_internal._customer_columns(o);
BEGIN
    -- With LIMIT, each attempt costs one index lookup in each table, whatever the statistics say
    RETURN QUERY
        SELECT DISTINCT ON (f.event_key, CASE WHEN f.event_key IS NULL THEN f.refused_id END)
               f.event_key, t.at, COALESCE((SELECT string_agg(f.event ->> c::text, ', ') FROM unnest(customer) c), f.entity),
               COALESCE(e.amount, risk_alert_internal._event_amount(f.event, scaled.column_name, scaled.factor,
                                                                    COALESCE(f.event ->> currency, o.currency_code))),
               CASE WHEN currency IS NULL THEN o.currency_code
                    ELSE COALESCE(risk_alert_internal._currency_text(f.event ->> currency), 'unknown') END,
               CASE WHEN r.state = 'waiting' THEN 'waiting' WHEN r.state = 'approved' THEN 'approved'
                    WHEN r.state IS NULL AND count(r.state) OVER (PARTITION BY f.rules, f.event - (s.key || s.event_time)::text[]) > 0
                    THEN 'repeated'
                    WHEN r.decided_by IS NOT NULL THEN 'denied' WHEN r.state = 'denied' THEN 'expired' ELSE 'refused' END,
               COALESCE(r.state = 'denied' AND r.decided_by IS NOT NULL, false) AND (e.events > 1 OR e.outcome IS DISTINCT FROM 'false_positive')
                   OR (e.outcome = 'true_positive' AND r.state IS DISTINCT FROM 'approved') IS TRUE,
               ('blocked_party' = ANY (f.rules)) IS TRUE, r.decided_by, (r.state <> 'waiting' AND r.decided_by IS NULL) IS TRUE, f.refused_id
          FROM risk_alert.refused_event f
         CROSS JOIN LATERAL (SELECT COALESCE(f.event_time, f.refused_at), risk_alert_internal._event_id(f.event_key)) t (at, id)
          LEFT JOIN LATERAL (SELECT v.state, v.decided_by FROM risk_alert.review v
                              WHERE (v.stream_id, v.event_id) = (s.stream_id, t.id)
                                AND risk_alert_internal._is_refused(v.wait) ORDER BY v.generation LIMIT 1) r ON true
          LEFT JOIN LATERAL (SELECT v.amount, a.events, a.outcome FROM risk_alert.alert_event v JOIN risk_alert.alert a USING (alert_id)
                              WHERE (v.stream_id, v.event_id) = (s.stream_id, t.id)
                                AND risk_alert_internal._is_refused(v.wait)
                              ORDER BY v.event_time DESC LIMIT 1) e ON true
         WHERE f.stream = s.name AND t.at >= from_time AND t.at < to_time
           AND (keys IS NULL OR hashtextextended(f.event_key, 0) = ANY (ARRAY(SELECT hashtextextended(unnest(keys), 0))))
         ORDER BY f.event_key, CASE WHEN f.event_key IS NULL THEN f.refused_id END, f.refused_id DESC;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refused_payments(text, timestamptz, timestamptz, text[]) IS
    'internal: the fates of the payments that were not stored';

CREATE FUNCTION risk_alert_internal._row_by_key(s risk_alert.stream, key text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(risk_alert_internal._equals_text(s.relation, k.name, format(
               '(risk_alert_internal._key_values(%s, %s))[%s]', $2, cardinality(s.key), k.n)), ' AND ')
      FROM unnest(s.key) WITH ORDINALITY k (name, n)
$$;
COMMENT ON FUNCTION risk_alert_internal._row_by_key(risk_alert.stream, text) IS 'internal: a condition that finds the row of a key in t';

-- Returns the select list that reads a payment's amount, currency, decision and state from the stream's table, and
-- the joins that it needs.
CREATE FUNCTION risk_alert_internal._fate_columns(s risk_alert.stream, OUT items text, OUT joins text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o CONSTANT risk_alert.stream_option := (SELECT t FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id);
    state CONSTANT record := risk_alert_internal._state_conditions(s.stream_id);
BEGIN
    items := format(
        '(%s)::numeric AS amount, risk_alert_internal._currency_text((%s)::text) AS currency, (%s)::text AS decision, '
        '(%s) IS TRUE AS is_labelled, %s AS is_draft, %s AS is_void, (%s) IS TRUE OR (%s) IS TRUE AS is_paid, %L::text AS otherwise',
        COALESCE(o.amount_sql, quote_ident(o.amount), 'NULL'), COALESCE(risk_alert_internal._currency_sql(s, o), quote_nullable(o.currency_code)),
        COALESCE((risk_alert_internal._denial_marks(s)).decision, 'NULL'), replace(COALESCE(o.label, 'false'), 'risk_alert.confirmed()', 'false'),
        COALESCE(state.is_draft, 'false'), COALESCE(state.takes_no_room, 'false'), COALESCE(o.paid, 'false'), COALESCE(o.forced, 'false'),
        CASE WHEN o.paid IS NULL THEN 'paid' ELSE 'open' END);
    IF EXISTS (SELECT FROM risk_alert.reference r WHERE r.stream_id = s.stream_id AND risk_alert_internal._mentions_reference(r.name, items)) THEN
        joins := format(', LATERAL %s joined', risk_alert_internal._with_references(s, 't', items, NULL));
        items := 'joined.*';
    END IF;

    -- Refuse joins that call functions of ordinary roles, since these would run with the caller's privileges
    IF EXISTS (SELECT FROM risk_alert_internal._expression_terms(joins) t JOIN pg_namespace n ON n.nspname = t.qualifier
                 JOIN pg_proc p ON p.pronamespace = n.oid JOIN pg_roles r ON r.oid = p.proowner
                WHERE t.kind IN ('call', 'cast', 'operator') AND NOT r.rolsuper) THEN
        RAISE insufficient_privilege USING MESSAGE = format('cannot compute the fates of stream "%s"', s.name),
            DETAIL = 'Its amount or label reads a reference that calls functions, and these would run with your privileges.';
    END IF;
    items := format('%s AS event_key, %s AS event_time, NULLIF(concat_ws('', '', %s), '''') AS customer, %s',
        CASE cardinality(s.key) WHEN 1 THEN risk_alert_internal._column_text(s.relation, s.key[1])
             ELSE format('risk_alert_internal._fixed_text(ROW(%s))', (SELECT string_agg(format('t.%I', k), ', ') FROM unnest(s.key) k)) END,
        format(CASE risk_alert_internal._column_base_type(s.relation, s.event_time) WHEN 'timestamptz'::regtype
                    THEN 't.%I::timestamptz' ELSE 'timezone(''UTC'', t.%I::timestamp)' END, s.event_time),
        COALESCE((SELECT string_agg(format('t.%I', c), ', ') FROM unnest(risk_alert_internal._customer_columns(o)) c), 'NULL'), items);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fate_columns(risk_alert.stream) IS 'internal: the select list of _fate_query() on the table';

CREATE FUNCTION risk_alert_internal._judged_anywhere(stream text, from_time timestamptz, to_time timestamptz, keys text[])
    RETURNS SETOF risk_alert_internal._judged_event
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
    SELECT * FROM risk_alert_internal._judged_events($1, $2, $3, $4)
    UNION ALL
    SELECT * FROM risk_alert_internal._from_citus_nodes(
        $1, format('SELECT * FROM risk_alert_internal._judged_events(%L, %L, %L, %L)', $1, $2, $3, $4), NULL::risk_alert_internal._judged_event)
$$;
COMMENT ON FUNCTION risk_alert_internal._judged_anywhere(text, timestamptz, timestamptz, text[]) IS
    'internal: _judged_events() of all nodes whose rows the table shows here';

CREATE FUNCTION risk_alert_internal._refused_anywhere(stream text, from_time timestamptz, to_time timestamptz, keys text[])
    RETURNS SETOF risk_alert_internal._fate
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
    SELECT * FROM risk_alert_internal._refused_payments($1, $2, $3, $4)
    UNION ALL
    SELECT * FROM risk_alert_internal._from_citus_nodes(
        $1, format('SELECT * FROM risk_alert_internal._refused_payments(%L, %L, %L, %L)', $1, $2, $3, $4), NULL::risk_alert_internal._fate)
$$;
COMMENT ON FUNCTION risk_alert_internal._refused_anywhere(text, timestamptz, timestamptz, text[]) IS
    'internal: _refused_payments() of all nodes whose rows the table shows here';

-- Builds a query that returns rows of type _fate.  It leaves out a refused attempt if a payment with the same key
-- is stored.  A stored draft does not count for that, even if it was voided.  With "for_sums", only the payments that may
-- have been stopped get their key and customer.
CREATE FUNCTION risk_alert_internal._fate_query(stream_name text, from_time timestamptz, to_time timestamptz, keys text[],
                                                for_sums bool DEFAULT false) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    since CONSTANT text := format('%L::timestamptz', COALESCE(from_time, '-infinity'));
    before CONSTANT text := format('%L::timestamptz', COALESCE(to_time, 'infinity'));
    own record;
    stored text;
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    own := risk_alert_internal._fate_columns(s);
    stored := format('SELECT %s FROM %s t%s WHERE %s AND %s', own.items, risk_alert_internal._qualified(s.relation), own.joins,
                     risk_alert_internal._compares_time(s.relation, s.event_time, '>=', since),
                     risk_alert_internal._compares_time(s.relation, s.event_time, '<', before));
    IF keys IS NOT NULL THEN
        stored := format('%s AND (%s)', stored, COALESCE(
            (SELECT string_agg(risk_alert_internal._row_by_key(s, quote_nullable(k)), ' OR ') FROM unnest(keys) k), 'false'));
    END IF;
    RETURN format($q$
        WITH judged AS MATERIALIZED (SELECT * FROM risk_alert_internal._judged_anywhere(%1$s)),
             refused AS MATERIALIZED (SELECT * FROM risk_alert_internal._refused_anywhere(%1$s))
        SELECT CASE WHEN %4$s THEN p.event_key END AS event_key, p.event_time, CASE WHEN %4$s THEN p.customer END AS customer, p.amount, p.currency,
               CASE WHEN p.is_paid THEN 'paid' WHEN r.state = 'waiting' THEN 'waiting'
                    WHEN r.state = 'denied' THEN CASE WHEN r.decided_by IS NULL THEN 'expired' ELSE 'denied' END
                    WHEN p.decision = 'deny' THEN 'refused' WHEN p.is_void THEN 'void' ELSE p.otherwise END AS fate,
               p.is_labelled OR c.state IS NOT NULL AS is_fraud, b.state IS NOT NULL AS is_blocked, r.decided_by AS reviewed_by,
               (r.state IN ('approved', 'denied') AND r.decided_by IS NULL) IS TRUE AS timed_out, NULL::bigint AS refused_id
          FROM (%2$s) p
          LEFT JOIN judged r ON r.event_time IS NULL AND r.event_key = p.event_key
          LEFT JOIN judged c ON c.state = 'fraud' AND c.event_time = p.event_time
                            AND (c.digest = risk_alert_internal._key_digest(p.event_key)) %5$s
          LEFT JOIN judged b ON b.state = 'blocked' AND (b.event_time, b.event_key) = (p.event_time, p.event_key)
         WHERE NOT p.is_draft
        UNION ALL
        SELECT * FROM refused f WHERE f.fate NOT IN ('approved', 'repeated') AND (%3$s) IS NOT TRUE$q$,
        format('%L, %s, %s, %L', s.name, since, before, keys), stored,
        -- Citus cannot look up a row for each attempt, so it searches the period once
        CASE WHEN risk_alert_internal._citus_kind(s.relation) IS NOT NULL
             THEN format('f.event_key IN (SELECT p.event_key FROM (%s) p WHERE NOT p.is_draft AND p.event_key IN (SELECT event_key FROM refused))', stored)
             ELSE format('EXISTS (SELECT 1 FROM %s t WHERE %s AND t.%I IS NOT NULL%s OFFSET 0)', risk_alert_internal._qualified(s.relation),
                         risk_alert_internal._row_by_key(s, 'f.event_key'), s.event_time,
                         ' AND NOT ' || (risk_alert_internal._state_conditions(s.stream_id)).is_draft) END,
        CASE WHEN for_sums THEN $c$p.decision = 'deny' OR r.state = 'denied'$c$ ELSE 'true' END,
        -- IS TRUE computes a digest only when the times match, which is cheaper unless they are dates
        CASE WHEN risk_alert_internal._column_base_type(s.relation, s.event_time) <> 'date'::regtype THEN 'IS TRUE' END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fate_query(text, timestamptz, timestamptz, text[], bool) IS
    'internal: the query for the fates of a period, or of some keys';

CREATE FUNCTION risk_alert_internal._payment_fates(stream text, from_time timestamptz, to_time timestamptz, keys text[], caller_path text)
    RETURNS SETOF risk_alert_internal._fate
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
    SELECT f.* FROM risk_alert_internal._run_query(risk_alert_internal._fate_query(stream, from_time, to_time, keys), caller_path) r,
                    jsonb_populate_record(NULL::risk_alert_internal._fate, r) f
$$;
COMMENT ON FUNCTION risk_alert_internal._payment_fates(text, timestamptz, timestamptz, text[], text) IS 'internal: see payment_fates()';

CREATE FUNCTION risk_alert.payment_fates(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL,
                                         event_keys text[] DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._fate
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT risk_alert_internal._warn_one_node('payment_fates', stream, NULL, 'Call it on every node.')
     WHERE NOT risk_alert_internal._is_distributed(stream);
    SELECT * FROM risk_alert_internal._payment_fates(stream, from_time, to_time, event_keys, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.payment_fates(text, timestamptz, timestamptz, text[]) IS
    'returns the stored and refused payments of a period, or those with `event_keys`. Each has its `fate` and '
    '`is_fraud`. See doc/exact/desk.md';
REVOKE ALL ON FUNCTION risk_alert.payment_fates(text, timestamptz, timestamptz, text[]) FROM PUBLIC;

CREATE TYPE risk_alert_internal._figures AS (
    day date, payments bigint, paid bigint, waiting bigint, refused bigint, denied bigint, expired bigint, frauds bigint,
    frauds_paid bigint, frauds_stopped bigint, honest_customers_stopped bigint, missed_deadlines bigint, decline_rate numeric,
    fraud_rate numeric, money_paid jsonb, money_lost jsonb, money_stopped jsonb);
COMMENT ON TYPE risk_alert_internal._figures IS 'internal: a row of figures()';

-- Runs _fate_groups() on the stream's other nodes, in this session's time zone.  There is no timeout, since a long
-- period takes long to sum.
CREATE FUNCTION risk_alert_internal._fate_groups_elsewhere(stream text, from_time timestamptz, to_time timestamptz, caller_path text)
    RETURNS SETOF jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
DECLARE
    nodes CONSTANT text[] := risk_alert_internal._nodes_to_read(stream);
    node text;
BEGIN
    PERFORM risk_alert_internal._warn_one_node('figures', stream, NULL, 'Call it on every node.') WHERE nodes = '{}';
    FOREACH node IN ARRAY nodes LOOP
        BEGIN
            RETURN QUERY SELECT * FROM risk_alert.on_node(node,
                'SELECT g FROM pg_catalog.set_config(''timezone'', $1, true) z,'
                ' risk_alert_internal._fate_groups(CASE WHEN z IS NOT NULL THEN $2 END, $3, $4, $5) g',
                ARRAY[current_setting('timezone'), stream, from_time::text, to_time::text, caller_path]) n (g jsonb);
        EXCEPTION WHEN connection_exception OR insufficient_privilege OR undefined_object THEN
            RAISE WARNING 'the figures of stream "%" lack node "%": %', stream, node, SQLERRM
                USING HINT = format('SELECT * FROM risk_alert.check_node(%L)', node);
        END;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fate_groups_elsewhere(text, timestamptz, timestamptz, text) IS
    'internal: _fate_groups() of a stream''s other plain nodes';

-- Groups payments by day, currency and fate.  Stopped ones are also grouped by customer, to count the distinct customers.
CREATE FUNCTION risk_alert_internal._fate_groups(of_stream text, from_time timestamptz, to_time timestamptz, caller_path text)
    RETURNS SETOF jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET work_mem = '64MB'
AS $$
DECLARE
    s risk_alert.streams;
BEGIN
    PERFORM risk_alert_internal._fate_query(of_stream, NULL, NULL, '{}') WHERE of_stream IS NOT NULL;      -- it must exist
    FOR s IN SELECT * FROM risk_alert.streams v WHERE (v.stream = of_stream) IS NOT FALSE ORDER BY v.stream LOOP
        -- When summing all streams, skip those without an amount, such as logins, unless no stream has one
        CONTINUE WHEN of_stream IS NULL AND num_nonnulls(s.amount, s.amount_sql) = 0
                      AND EXISTS (SELECT FROM risk_alert.streams v WHERE num_nonnulls(v.amount, v.amount_sql) > 0);
        IF NOT risk_alert_internal._is_distributed(s.stream) THEN
            RETURN QUERY SELECT * FROM risk_alert_internal._fate_groups_elsewhere(s.stream, from_time, to_time, caller_path);
        END IF;
        BEGIN
            RETURN QUERY SELECT * FROM risk_alert_internal._run_query(format($q$
                SELECT f.event_time::date AS day, COALESCE(f.currency, %1$L) AS unit, f.fate, f.is_fraud, f.timed_out,
                       CASE WHEN f.fate IN ('refused', 'denied', 'expired') AND NOT (f.is_fraud OR f.is_blocked)
                            THEN COALESCE(%2$L || f.customer, %1$L || ' ' || COALESCE(f.event_key, f.refused_id::text)) END AS honest,
                       count(*) AS payments, sum(abs(f.amount)) FILTER (WHERE abs(f.amount) < 'Infinity') AS amount
                  FROM (%3$s) f GROUP BY 1, 2, 3, 4, 5, 6$q$,
                s.stream, COALESCE(s.parties ->> quote_ident(s.entity[1]), s.entity[1], s.stream) || '=',
                risk_alert_internal._fate_query(s.stream, from_time, to_time, NULL, for_sums => true)), caller_path);
        EXCEPTION WHEN insufficient_privilege OR object_not_in_prerequisite_state OR undefined_table OR undefined_column THEN
            IF of_stream IS NOT NULL THEN
                RAISE;
            END IF;
            RAISE WARNING 'stream "%" is left out: %', s.stream, SQLERRM;
        END;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fate_groups(text, timestamptz, timestamptz, text) IS 'internal: the fates of one stream or all, counted';

CREATE FUNCTION risk_alert_internal._sum_fates(stream text, from_time timestamptz, to_time timestamptz, by_day bool, caller_path text)
    RETURNS SETOF risk_alert_internal._figures
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
    WITH fate AS MATERIALIZED (
        SELECT d.period, f.*, f.fate IN ('refused', 'denied', 'expired') AS stopped
          FROM risk_alert_internal._fate_groups(stream, from_time, to_time, caller_path) g,
               jsonb_to_record(g) f (day date, unit text, fate text, is_fraud bool, timed_out bool, honest text, payments bigint, amount numeric),
               LATERAL (SELECT NULL::date UNION ALL SELECT f.day WHERE by_day) d (period)
        UNION ALL       -- a period without payments has a row too
        SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL
    ), counted AS (
        SELECT period, sum(payments) AS payments, sum(payments * (fate = 'paid')::int) AS paid, sum(payments * (fate = 'waiting')::int) AS waiting,
               sum(payments * (fate = 'refused')::int) AS refused, sum(payments * (fate = 'denied')::int) AS denied,
               sum(payments * (fate = 'expired')::int) AS expired, sum(payments * is_fraud::int) AS frauds,
               sum(payments * (is_fraud AND fate = 'paid')::int) AS frauds_paid, sum(payments * (is_fraud AND stopped)::int) AS frauds_stopped,
               count(DISTINCT honest) AS honest, sum(payments * timed_out::int) AS missed
          FROM fate GROUP BY period
    ), money AS (
        SELECT period, jsonb_object_agg(unit, paid) AS paid, jsonb_object_agg(unit, lost) AS lost, jsonb_object_agg(unit, stopped) AS stopped
          FROM (SELECT period, unit, COALESCE(sum(amount) FILTER (WHERE fate = 'paid'), 0) AS paid,
                       COALESCE(sum(amount) FILTER (WHERE is_fraud AND fate = 'paid'), 0) AS lost,
                       COALESCE(sum(amount) FILTER (WHERE is_fraud AND stopped), 0) AS stopped
                  FROM fate WHERE amount IS NOT NULL AND (fate = 'paid' OR is_fraud) GROUP BY period, unit) u GROUP BY period
    )
    SELECT c.period, c.payments::bigint, COALESCE(c.paid, 0)::bigint, COALESCE(c.waiting, 0)::bigint, COALESCE(c.refused, 0)::bigint,
           COALESCE(c.denied, 0)::bigint, COALESCE(c.expired, 0)::bigint, COALESCE(c.frauds, 0)::bigint, COALESCE(c.frauds_paid, 0)::bigint,
           COALESCE(c.frauds_stopped, 0)::bigint, c.honest, COALESCE(c.missed, 0)::bigint,
           round((c.refused + c.denied + c.expired) / NULLIF(c.payments, 0), 6), round(c.frauds_paid / NULLIF(c.paid, 0), 6),
           COALESCE(m.paid, '{}'), COALESCE(m.lost, '{}'), COALESCE(m.stopped, '{}')
      FROM counted c LEFT JOIN money m ON COALESCE(m.period, 'infinity') = COALESCE(c.period, 'infinity') ORDER BY c.period NULLS FIRST
$$;
COMMENT ON FUNCTION risk_alert_internal._sum_fates(text, timestamptz, timestamptz, bool, text) IS 'internal: see figures()';

CREATE FUNCTION risk_alert.figures(stream text DEFAULT NULL, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL,
                                   by_day bool DEFAULT false)
    RETURNS SETOF risk_alert_internal._figures
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 1
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._sum_fates(stream, from_time, to_time, by_day, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.figures(text, timestamptz, timestamptz, bool) IS
    'sums payment_fates() over a period, for one stream or all: money lost and stopped by currency, honest customers '
    'stopped, and the decline and fraud rates. With `by_day`, a row for each day follows that of the whole period';
REVOKE ALL ON FUNCTION risk_alert.figures(text, timestamptz, timestamptz, bool) FROM PUBLIC;
