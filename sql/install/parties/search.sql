-- Finding a payment or a party in all streams, and what there is to know about a party.
--
-- Users' tables are read with the caller's privileges, and a large one only through an index.

-- Returns the columns by which each reference is joined, as read from its match condition.  The match is not executed,
-- since it may call its author's functions, so only equalities of two columns are recognized.  Of several that are
-- joined by AND, as with a tenant's id, this takes the one on the stream's entity, or else the first.
CREATE FUNCTION risk_alert_internal._equality_links(stream_name text)
    RETURNS TABLE (reference name, relation regclass, own_column name, parent name, parent_column name)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT DISTINCT ON (r.name) r.name, r.relation, p.own[2]::name, NULLIF(p.other[1], 'event')::name, p.other[2]::name
          FROM risk_alert.stream s JOIN risk_alert.reference r USING (stream_id) LEFT JOIN risk_alert.stream_option o USING (stream_id),
               regexp_split_to_array(array_to_string(risk_alert_internal._expression_tokens(r.match), ' '), ' and ', 'i') terms,
               unnest(terms) WITH ORDINALITY t (term, n),
               regexp_match(t.term, '^((?:"[^"]+"|\w+)[.](?:"[^"]+"|\w+)) = ((?:"[^"]+"|\w+)[.](?:"[^"]+"|\w+))$') side,
               LATERAL (VALUES (parse_ident(side[1]), parse_ident(side[2])), (parse_ident(side[2]), parse_ident(side[1]))) p (own, other)
         WHERE s.name = stream_name AND p.own[1] = r.name AND p.other[1] <> r.name AND r.match !~* '\mor\M'
         ORDER BY r.name, p.other[2] = o.entity[1] DESC NULLS LAST, p.other[2] ~* 'tenant|merchant|org|currency', t.n;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._equality_links(text) IS
    'internal: the references that one column links to the event, or to a parent reference';

-- Follows a reference backwards: finds its rows that meet "condition", which calls the table t, and returns the
-- values of the event's column that match those rows.
CREATE FUNCTION risk_alert_internal._values_leading_to(stream text, of_reference name, condition text, shown name, caller_path text)
    RETURNS TABLE (column_name name, value text, label text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 5
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    link record;
    parent regclass;
    found_row jsonb;
BEGIN
    SELECT * INTO link FROM risk_alert_internal._equality_links(stream) l WHERE l.reference = of_reference;
    SELECT l.relation INTO parent FROM risk_alert_internal._equality_links(stream) l WHERE l.reference = link.parent;
    IF link.relation IS NULL OR (link.parent IS NOT NULL AND parent IS NULL) THEN
        RETURN;
    ELSIF risk_alert_internal._lacks_index(parent, link.parent_column) THEN
        RAISE WARNING 'table % has no index on %', parent, quote_ident(link.parent_column)
            USING DETAIL = 'The payments that lead through it are left out.',
                  HINT = risk_alert_internal._index_statement(parent, ARRAY[link.parent_column]);
        RETURN;
    END IF;
    FOR found_row IN SELECT DISTINCT * FROM risk_alert_internal._run_query(format(
        'SELECT %s AS value, t.%I::text AS label FROM %s t WHERE %s LIMIT 20',
        risk_alert_internal._column_text(link.relation, link.own_column), shown, link.relation, condition), caller_path)
    LOOP
        IF link.parent IS NULL THEN
            RETURN QUERY SELECT link.parent_column, found_row ->> 'value', found_row ->> 'label';
        ELSE
            RETURN QUERY SELECT v.column_name, v.value, found_row ->> 'label' FROM risk_alert_internal._values_leading_to(
                stream, link.parent, risk_alert_internal._equals_text(parent, link.parent_column, quote_nullable(found_row ->> 'value')),
                link.parent_column, caller_path) v;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._values_leading_to(text, name, text, name, text) IS
    'internal: follows references backwards, from up to 20 of their rows';

-- Returns a condition that searches a column for a name.  It takes the most lenient comparison for which the
-- planner finds an index.
CREATE FUNCTION risk_alert_internal._name_condition(relation regclass, column_name name, words text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET jit = off
AS $$
DECLARE
    pattern CONSTANT text := regexp_replace(words, E'[%_\\\\]', E'\\\\\\&', 'g');
    conditions CONSTANT text[] := ARRAY[
        format('t.%I ILIKE %L', column_name, '%' || pattern || '%'), format('lower(t.%I) LIKE lower(%L)', column_name, pattern || '%'),
        format('lower(t.%I) = lower(%L)', column_name, words), risk_alert_internal._equals_text(relation, column_name, quote_literal(words))];
    condition text;
    plan jsonb;
BEGIN
    IF NOT risk_alert_internal._lacks_index(relation, '') THEN      -- a small table
        RETURN replace(conditions[1], ' ILIKE ', '::text COLLATE "default" ILIKE ');
    END IF;
    FOREACH condition IN ARRAY conditions LOOP
        EXECUTE format('EXPLAIN (FORMAT json) SELECT FROM %s t WHERE %s', relation, condition) INTO plan;
        IF plan @? '$.**."Index Cond"' AND NOT plan @? '$.** ? (@."Node Type" == "Seq Scan")' THEN
            RETURN condition;
        END IF;
    END LOOP;
    RAISE NOTICE 'column % of table % is not searched, since it has no index', quote_ident(column_name), relation
        USING HINT = format('CREATE INDEX ON %s (lower(%I) text_pattern_ops)', relation, column_name);
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._name_condition(regclass, name, text) IS
    'internal: a condition on t that finds a name without reading a large table; NULL if there is none';

CREATE FUNCTION risk_alert_internal._events_of(stream text, column_name name, value text, key text, before timestamptz, max_rows int,
                                               caller_path text) RETURNS SETOF risk_alert_internal._event_row
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE ROWS 5
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY SELECT * FROM risk_alert_internal._find_events(
        ROW(stream, column_name, value, key, NULL, NULL, '-infinity', COALESCE(before, 'infinity'), NULL, NULL, max_rows, 5000),
        NULL, caller_path) e WHERE e.source <> 'unsearched';
EXCEPTION WHEN data_exception THEN
    RETURN;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._events_of(text, name, text, text, timestamptz, int, text) IS
    'internal: find_events() by a value or a key; no rows if the column''s type cannot read that';

CREATE FUNCTION risk_alert_internal._unique_columns(stream_name text) RETURNS SETOF name
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT a.attname FROM risk_alert.stream s JOIN pg_index i ON i.indrelid = s.relation AND i.indisunique AND i.indpred IS NULL
      JOIN pg_attribute a ON (a.attrelid, a.attnum) = (s.relation, i.indkey[0]) JOIN pg_type t ON t.oid = a.atttypid
     WHERE s.name = stream_name AND s.key <> ARRAY[a.attname] AND (t.typcategory = 'S' OR t.typname = 'uuid')
$$;
COMMENT ON FUNCTION risk_alert_internal._unique_columns(text) IS 'internal: the text and uuid columns that begin a unique index, except the key';

CREATE FUNCTION risk_alert_internal._search_all(words text, caller_path text, labelled bool DEFAULT true)
    RETURNS TABLE (found text, stream text, kind text, column_name name, value text, name text, event_time timestamptz)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 5
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    named CONSTANT text[] := regexp_match(words, '^([^ =:]+)[ =:]+#?(.+)$');
    noun CONSTANT text := lower(named[1]);
BEGIN
    PERFORM risk_alert_internal._not_null('words', words), risk_alert_internal._check_length('name', words);

    -- "Payment 17" and "card_id 4242" say what to look for.  They may also be a name, so all words are searched too.
    IF labelled AND (noun IN ('payment', 'event')
                     OR EXISTS (SELECT FROM risk_alert_internal._party_columns(NULL) c WHERE noun IN (lower(c.kind), lower(c.attname)))) THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._search_all(named[2], caller_path, false) f
                      WHERE CASE f.found WHEN 'payment' THEN noun IN ('payment', 'event') ELSE noun IN (lower(f.kind), lower(f.column_name)) END;
    END IF;
    RETURN QUERY
        WITH party AS MATERIALIZED (
            SELECT DISTINCT ON (c.stream, c.column_name) c.* FROM risk_alert_internal._party_columns(NULL) c
             ORDER BY c.stream, c.column_name, c.kind = c.attname
        ), hit AS (
            SELECT c.stream, c.attname, spelling AS value, NULL AS label
              FROM party c, risk_alert_internal._as_type(words, c.type) spelling WHERE c.reference IS NULL AND spelling IS NOT NULL
             UNION
            SELECT s.stream, v.*
              FROM risk_alert.streams s, risk_alert_internal._equality_links(s.stream) l
              JOIN pg_attribute a ON a.attrelid = l.relation AND a.attnum > 0 AND NOT a.attisdropped JOIN pg_type t ON t.oid = a.atttypid,
                   LATERAL (SELECT CASE
                       WHEN NOT has_column_privilege(l.relation, a.attnum, 'SELECT') OR NOT has_column_privilege(l.relation, l.own_column, 'SELECT')
                       THEN NULL
                       WHEN (s.stream, l.reference, a.attname) IN (SELECT c.stream, c.reference, c.attname FROM party c)
                       THEN risk_alert_internal._equals_text(l.relation, a.attname, quote_literal(risk_alert_internal._as_type(words, t.oid)))
                       WHEN t.typcategory = 'S' AND length(words) > 2 AND a.attname ~* 'name|mail|phone|holder|iban'
                       THEN risk_alert_internal._name_condition(l.relation, a.attname, words) END OFFSET 0) n (condition),
                   risk_alert_internal._values_leading_to(s.stream, l.reference, COALESCE(n.condition, 'false'), a.attname, caller_path) v
             WHERE n.condition IS NOT NULL
        )
        SELECT * FROM (
            SELECT 'payment', s.stream, NULL, NULL::name, e.event_key, NULL, e.event_time
              FROM risk_alert.streams s, risk_alert_internal._events_of(s.stream, NULL, NULL, words, NULL, 1, caller_path) e
             WHERE cardinality(s.key) = 1 OR words LIKE '(%)'
            UNION
            -- also search the other unique columns, since a payment's public id is often not the stream's key
            SELECT 'payment', s.stream, NULL, NULL, e.event_key, NULL, e.event_time
              FROM risk_alert.streams s, risk_alert_internal._unique_columns(s.stream) u,
                   risk_alert_internal._events_of(s.stream, u, words, NULL, NULL, 1, caller_path) e
             WHERE (s.stream, u) NOT IN (SELECT c.stream, c.attname FROM party c)
            UNION ALL
            (SELECT DISTINCT ON (k.name, h.value) 'party', h.stream, k.name, h.attname, h.value, h.label, e.event_time
               FROM hit h LEFT JOIN party c ON (c.stream, c.attname) = (h.stream, h.attname) AND c.reference IS NULL
              CROSS JOIN COALESCE(c.kind, h.attname::text COLLATE "default") k (name)
               LEFT JOIN risk_alert_internal._events_of(h.stream, h.attname, h.value, NULL, NULL, 1, caller_path) e ON true
              WHERE e.source IS NOT NULL OR h.label IS NOT NULL
                 OR EXISTS (SELECT FROM risk_alert.party_actions a WHERE a.key = risk_alert_internal._action_key(k.name, ARRAY[h.value]))
              ORDER BY k.name, h.value, h.label IS NULL, e.event_time DESC NULLS LAST)) f
         ORDER BY 1, 7 DESC NULLS LAST, 2, 3, 5 LIMIT 50;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._search_all(text, text, bool) IS 'internal: see search()';

CREATE TYPE risk_alert_internal._found AS (found text, stream text, kind text, column_name name, value text, name text, event_time timestamptz);
COMMENT ON TYPE risk_alert_internal._found IS 'internal: a row of search()';

CREATE FUNCTION risk_alert.search(words text)
    RETURNS TABLE (found text, stream text, kind text, column_name name, value text, name text, event_time timestamptz)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 5
BEGIN ATOMIC
    SELECT * FROM (
        SELECT DISTINCT ON (f.found, CASE f.found WHEN 'party' THEN f.kind ELSE f.stream END, f.value) f.*
          FROM risk_alert_internal._on_plain_nodes(
                   pg_catalog.format('SELECT * FROM risk_alert_internal._search_all(%L, %L)', pg_catalog.btrim(words),
                                     pg_catalog.current_setting('search_path')), NULL::risk_alert_internal._found) f
         ORDER BY f.found, CASE f.found WHEN 'party' THEN f.kind ELSE f.stream END, f.value, f.event_time DESC NULLS LAST) u
     ORDER BY 1, 7 DESC NULLS LAST, 2, 3, 5 LIMIT 50;
END;
COMMENT ON FUNCTION risk_alert.search(text) IS
    'returns up to 50 payments and parties of all streams: the payments with this key, also refused ones, and '
    'the parties with this value, or with this name in a referenced table. The words can begin with payment, a column or a '
    'kind, as in card_id 4242. `event_time` is that of the latest payment';
REVOKE ALL ON FUNCTION risk_alert.search(text) FROM PUBLIC;

-- Returns the columns and values that identify a party's payments.  If the party is a column of a reference, such
-- as the owner of an account, these are the event values that match its rows, such as the account numbers.
CREATE FUNCTION risk_alert_internal._party_values(of_kind text, of_value text, caller_path text)
    RETURNS TABLE (stream text, column_name name, value text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT c.stream, c.attname, of_value FROM risk_alert_internal._party_columns(of_kind) c WHERE c.reference IS NULL
     UNION
    SELECT c.stream, v.column_name, v.value
      FROM risk_alert_internal._party_columns(of_kind) c JOIN risk_alert_internal._equality_links(c.stream) l USING (reference),
           risk_alert_internal._values_leading_to(c.stream, c.reference, risk_alert_internal._equals_text(
               l.relation, c.attname, quote_nullable(risk_alert_internal._as_type(of_value, c.type))), c.attname, caller_path) v
     WHERE NOT risk_alert_internal._lacks_index(l.relation, c.attname)
$$;
COMMENT ON FUNCTION risk_alert_internal._party_values(text, text, text) IS 'internal: the columns and values that the payments of a party have';

CREATE TYPE risk_alert_internal._payment AS (
    stream text, event_key text, event_time timestamptz, amount numeric, currency text, fate text, is_fraud bool, rules text[],
    reasons jsonb, alert_id bigint, refused_id bigint, event jsonb, verdict jsonb);
COMMENT ON TYPE risk_alert_internal._payment IS 'internal: a row of party_payments()';

-- Adds to each event the fate of its payment, and its verdict.  An earlier attempt of a payment has no row in
-- payment_fates(), and counts as refused.
CREATE FUNCTION risk_alert_internal._with_fates(stream text, events risk_alert_internal._event_row[], caller_path text)
    RETURNS SETOF risk_alert_internal._payment
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fates risk_alert_internal._fate[];
BEGIN
    BEGIN
        fates := ARRAY(SELECT f FROM (SELECT min(e.event_time), max(e.event_time), array_agg(DISTINCT e.event_key) FROM unnest(events) e
                                       WHERE e.event_key IS NOT NULL HAVING count(*) > 0) p (first, last, keys),
                                     risk_alert_internal._payment_fates(stream, p.first, p.last + '1 microsecond', p.keys, caller_path) f);
    EXCEPTION WHEN insufficient_privilege THEN
        RAISE WARNING 'the fates of stream "%" are not known: %', stream, SQLERRM;
    END;
    RETURN QUERY
        SELECT s.stream, e.event_key, e.event_time,
               COALESCE(f.amount, risk_alert_internal._event_amount(e.event, m.column_name, m.factor, own.currency)),
               COALESCE(NULLIF(f.currency, 'unknown'), own.currency),
               COALESCE(f.fate, CASE WHEN e.source = 'refused' THEN 'refused' WHEN fates IS NOT NULL THEN 'draft' END),
               f.is_fraud IS TRUE, e.rules, e.reasons, e.alert_id, e.refused_id, e.event,
               CASE WHEN v.event_key IS NOT NULL
                    THEN jsonb_build_object('state', v.state, 'decided_by', v.decided_by, 'decided_at', v.decided_at, 'note', v.note) END
          FROM risk_alert.streams s CROSS JOIN risk_alert_internal._amount_column(s.amount, s.amount_sql) m CROSS JOIN unnest(events) e
         CROSS JOIN COALESCE(s.currency_code, risk_alert_internal._currency_text(e.event ->> s.currency::text)) own (currency)
          LEFT JOIN unnest(fates) f ON f.event_key = e.event_key AND f.refused_id IS NOT DISTINCT FROM e.refused_id
          LEFT JOIN (SELECT DISTINCT ON (r.event_key) r.* FROM risk_alert.reviews r
                      WHERE r.stream = _with_fates.stream AND r.event_key = ANY (ARRAY(SELECT u.event_key FROM unnest(events) u))
                        AND r.state IN ('approved', 'denied')
                      ORDER BY r.event_key, r.decided_at DESC) v ON v.event_key = e.event_key AND (v.refused OR e.refused_id IS NULL)
         WHERE s.stream = _with_fates.stream;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_fates(text, risk_alert_internal._event_row[], text) IS
    'internal: rows of find_events() as payments';

CREATE FUNCTION risk_alert_internal._party_payments(kind text, value text, before timestamptz, max_rows int, caller_path text)
    RETURNS SETOF risk_alert_internal._payment
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
    SELECT risk_alert_internal._check_page_size(max_rows);
    SELECT p.*
      FROM (SELECT l.stream, array_agg(l.e) AS events
              FROM (SELECT DISTINCT e.event_time, v.stream, e
                      FROM risk_alert_internal._party_values($1, risk_alert_internal._party_value($1, $2), caller_path) v,
                           risk_alert_internal._events_of(v.stream, v.column_name, v.value, NULL, before, max_rows, caller_path) e
                     ORDER BY 1 DESC LIMIT max_rows) l GROUP BY l.stream) s,
           risk_alert_internal._with_fates(s.stream, s.events, caller_path) p
     ORDER BY p.event_time DESC, p.stream, p.refused_id, p.event_key DESC
$$;
COMMENT ON FUNCTION risk_alert_internal._party_payments(text, text, timestamptz, int, text) IS 'internal: see party_payments()';

CREATE FUNCTION risk_alert.party_payments(kind text, value text, before timestamptz DEFAULT NULL, max_rows int DEFAULT 50)
    RETURNS SETOF risk_alert_internal._payment
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 50
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._on_plain_nodes(
               pg_catalog.format('SELECT * FROM risk_alert_internal._party_payments(%L, %L, %L, %L, %L)', kind, value,
                                 pg_catalog.to_json(before) OPERATOR(pg_catalog.#>>) '{}', max_rows, pg_catalog.current_setting('search_path')),
               NULL::risk_alert_internal._payment) p
     ORDER BY p.event_time DESC, p.stream, p.refused_id, p.event_key DESC LIMIT max_rows;
END;
COMMENT ON FUNCTION risk_alert.party_payments(text, text, timestamptz, int) IS
    'returns the latest payments of a party in all streams, also refused ones, with their fates, reasons and verdicts';
REVOKE ALL ON FUNCTION risk_alert.party_payments(text, text, timestamptz, int) FROM PUBLIC;

-- Returns the values of a limit's entity and maximum for a row, under the names that limit_status() takes
CREATE FUNCTION risk_alert_internal._limit_parts_of(stream text, name text, event jsonb, caller_path text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    parts jsonb := '{}';
    part text;
    type regtype;
    link record;
    value text;
BEGIN
    FOR part, type IN SELECT * FROM risk_alert_internal._limit_entity(stream, name) LOOP
        value := CASE WHEN type IS NULL THEN risk_alert_internal._limit_part(stream, name, event, part) ELSE event ->> part END;
        FOR link IN
            WITH RECURSIVE chain AS (
                SELECT l.*, split_part(part, '.', 2)::name COLLATE "C" AS wanted, 1 AS n FROM risk_alert_internal._equality_links(stream) l
                 WHERE l.reference = split_part(part, '.', 1) AND part ~ '^\w+[.]\w+$'
                UNION ALL
                SELECT l.*, c.parent_column, c.n + 1 FROM chain c JOIN risk_alert_internal._equality_links(stream) l ON l.reference = c.parent)
            SELECT * FROM chain ORDER BY n DESC
        LOOP
            value := (SELECT min(r ->> 'value') FROM risk_alert_internal._run_query(format(
                'SELECT DISTINCT %s AS value FROM %s t WHERE %s LIMIT 2', risk_alert_internal._column_text(link.relation, link.wanted), link.relation,
                risk_alert_internal._equals_text(link.relation, link.own_column, quote_nullable(
                    CASE WHEN link.parent IS NULL THEN event ->> link.parent_column::text ELSE value END))), caller_path) r
                 HAVING count(*) = 1);       -- a part of a match can find several rows
        END LOOP;
        parts := parts || jsonb_build_object(part, value);
    END LOOP;
    RETURN parts;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_parts_of(text, text, jsonb, text) IS
    'internal: the entity of a row under a limit, as override_limit() takes it';

-- Returns the state of the limits that concern a party: those whose entity includes the party's column, or a column
-- that is reached from it through a reference.  The entity's other parts, such as the currency, are taken from the
-- party's latest payments.
CREATE FUNCTION risk_alert_internal._party_limits(of_kind text, of_value text, caller_path text)
    RETURNS TABLE (stream text, name text, entity jsonb, maximum numeric, used numeric, "left" numeric, frees_at timestamptz,
                   overridden bool, until timestamptz)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 3
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    l record;
BEGIN
    FOR l IN
        SELECT DISTINCT ON (t.stream, t.name, x.entity) t.stream, t.name, x.entity, t.event
          FROM (SELECT DISTINCT ON (m.stream, m.name, v.value, p.parts) m.stream, m.name, r.event, e.event_time
                  FROM risk_alert_internal._party_values(of_kind, risk_alert_internal._party_value(of_kind, of_value), caller_path) v
                  JOIN risk_alert.streams s USING (stream)
                  JOIN risk_alert.limits m ON m.stream = v.stream AND m.status = 'active'
                  LEFT JOIN risk_alert_internal._events_of(v.stream, v.column_name, v.value, NULL, NULL, 10, caller_path) e ON true,
                       LATERAL (SELECT COALESCE(e.event, '{}') - s.event_time::text || jsonb_build_object(v.column_name, v.value)) r (event),
                       LATERAL (SELECT array_agg(r.event ->> n) FROM unnest(risk_alert_internal._expression_names(m.entity)) n) p (parts)
                 WHERE m.entity <> '' AND (quote_ident(v.column_name) = ANY (risk_alert_internal._expression_names(m.entity))
                       OR m.entity ~ '[.]' AND v.column_name IN (
                           WITH RECURSIVE link AS MATERIALIZED (SELECT * FROM risk_alert_internal._equality_links(v.stream)), chain AS (
                               SELECT k.* FROM link k WHERE k.reference::text IN (
                                   SELECT split_part(unnest(risk_alert_internal._expression_names(m.entity)), '.', 1))
                                UNION
                               SELECT k.* FROM chain c JOIN link k ON k.reference = c.parent)
                           SELECT c.parent_column FROM chain c WHERE c.parent IS NULL))
                 ORDER BY m.stream, m.name, v.value, p.parts, e.event_time DESC) t,
               risk_alert_internal._limit_parts_of(t.stream, t.name, t.event, caller_path) x (entity)
         ORDER BY t.stream, t.name, x.entity, t.event_time DESC
    LOOP
        BEGIN
            RETURN QUERY
                -- without payments in the window, override_limit() needs the inputs of an expression
                SELECT l.stream, l.name, l.entity || (
                           SELECT COALESCE(jsonb_object_agg(i.key, i.value), '{}')
                             FROM risk_alert_internal._limit_entity(l.stream, l.name) e,
                                  jsonb_each(risk_alert_internal._part_inputs(l.stream, l.name, e.part, l.event)) i
                            WHERE e.type IS NULL AND s.used = 0),
                       s.*, a.maximum IS NOT NULL, CASE WHEN a.maximum IS NOT NULL THEN a.until END
                  FROM risk_alert.limit_status(l.stream, l.name, l.event) s
                  LEFT JOIN risk_alert.party_actions a
                    ON (a.action, a.stream, a.name, a.state) = ('limit', l.stream, l.name, 'active')
                   AND a.key = risk_alert_internal._action_key(l.name, ARRAY(
                           SELECT COALESCE(l.entity ->> e.part, '') FROM risk_alert_internal._limit_entity(l.stream, l.name) e));
        EXCEPTION WHEN null_value_not_allowed THEN
            NULL;       -- no payment says what the other parts of the entity are
        END;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._party_limits(text, text, text) IS 'internal: see party_limits()';

CREATE FUNCTION risk_alert.party_limits(kind text, value text)
    RETURNS TABLE (stream text, name text, entity jsonb, maximum numeric, used numeric, "left" numeric, frees_at timestamptz,
                   overridden bool, until timestamptz)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 3
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._party_limits(kind, value, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.party_limits(text, text) IS
    'returns limit_status() for each active limit that concerns a party, with the `entity` for override_limit(), and '
    'whether and until when it is overridden';
REVOKE ALL ON FUNCTION risk_alert.party_limits(text, text) FROM PUBLIC;
