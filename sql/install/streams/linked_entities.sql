-- linked_entities(): a breadth-first search through the values that occur together in events.
--
-- Columns that hold the same entities, such as payer and payee, are one "kind", named after its first column.  Each
-- step reads the events of all its entities with one query, and stops reading an entity that turns out to be a hub.
-- The table is read with the caller's privileges and search_path, as in entities.sql.

CREATE TYPE risk_alert_internal._linked_entity AS (
    entity text, value text, step int, is_hub bool, events bigint, alerts bigint, frauds bigint, alert_ids bigint[],
    links jsonb, has_more bool);
COMMENT ON TYPE risk_alert_internal._linked_entity IS 'internal: a row of linked_entities()';

-- Returns the columns to follow, as JSON objects with the name and the kind of each.
CREATE FUNCTION risk_alert_internal._link_columns(s risk_alert.streams, start name, via text) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    linking CONSTANT text := 'card|device|addr|payee|payer|acc(oun)?t|customer|merchant|e_?mail|phone|iban|beneficiary|sender'
                             '|receiver|recipient|debtor|creditor|counterpart|(^|_)(ip|user)($|_)';
    describing CONSTANT text := '(^|_)(country|currency|status|state|type|kind|category|code|mcc|channel|brand|score|decision'
                                '|amount|age|count)$';
    roles CONSTANT text := 'payer|payee|sender|receiver|recipient|beneficiary|originator|destination|debtor|creditor|source|target'
                           '|(?<![a-z])(from|to|src|dst|bene)(?![a-z])|orig(in)?|dest';
    relation CONSTANT regclass := s.table_name;
    columns jsonb := '[]';
    c record;
BEGIN
    FOR c IN
        WITH paired AS (
            SELECT p.* FROM risk_alert.features f, unnest(f.entity, f.lookup) p (entity, lookup)
             WHERE f.stream = s.stream AND f.source IS NULL
        ), chosen (name, same) AS (
            SELECT (risk_alert_internal._entity_column(s.stream, btrim(n))).column_name, g.place::text
              FROM string_to_table(via, ',') WITH ORDINALITY g (names, place), string_to_table(g.names, '=') n
            UNION ALL
            SELECT a.attname, COALESCE('party ' || (s.parties ->> quote_ident(o.name)), regexp_replace(lower(o.name), roles, ''))
              FROM pg_attribute a JOIN pg_type t ON t.oid = risk_alert_internal._column_base_type(relation, a.attname),
                   jsonb_exists(COALESCE(s.parties, '{}'), quote_ident(a.attname)) is_party,
                   LATERAL (SELECT COALESCE(     -- the column whose entities it holds
                       CASE WHEN is_party THEN a.attname::text END,
                       (SELECT min(p.entity::text) FROM paired p WHERE p.lookup = a.attname AND p.entity <> p.lookup),
                       CASE WHEN a.attname::text ~* 'counter_?part' THEN s.entity[1] END, a.attname)) o (name)
             WHERE via IS NULL AND a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped AND s.key <> ARRAY[a.attname]
               AND (is_party OR (t.typcategory IN ('S', 'I') OR t.typname IN ('int4', 'int8', 'uuid')) AND a.attname::text !~* describing)
               AND has_column_privilege(relation, a.attnum, 'SELECT')
               AND (is_party OR a.attname::text ~* linking
                    OR regexp_replace(lower(a.attname), roles, '') = regexp_replace(lower(start), roles, '')
                    OR a.attname = ANY (s.entity)
                    OR EXISTS (SELECT FROM paired p WHERE a.attname IN (p.entity, p.lookup))
                    OR EXISTS (SELECT FROM pg_index i WHERE (i.indrelid, i.indkey[0]) = (relation, a.attnum) AND NOT i.indisunique))
        )
        SELECT DISTINCT ON (n.name) n.name,
               first_value(n.name) OVER (PARTITION BY n.same, risk_alert_internal._column_base_type(relation, n.name)
                                         ORDER BY n.name <> start, n.name) AS kind
          FROM (TABLE chosen UNION ALL SELECT start, NULL WHERE start NOT IN (SELECT name FROM chosen)) n
    LOOP
        IF c.name = start OR NOT risk_alert_internal._lacks_index(relation, c.name) THEN
            columns := columns || to_jsonb(c);
        ELSE
            RAISE WARNING 'links through column "%" are left out', c.name
                USING DETAIL = 'The whole table would have to be read.',
                      HINT = risk_alert_internal._index_statement(relation, ARRAY[c.name, s.event_time]);
        END IF;
    END LOOP;
    RETURN columns;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._link_columns(risk_alert.streams, name, text) IS
    'internal: the columns that linked_entities() follows';

-- Returns SQL that prints a column of t as alerts do.  Common types use format(), which is much faster than
-- _fixed_text(), since their text depends on no setting.
CREATE FUNCTION risk_alert_internal._column_text(relation regclass, column_name name) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    type CONSTANT regtype := risk_alert_internal._column_base_type(relation, column_name);
BEGIN
    RETURN format(CASE WHEN type = ANY ('{int4,int8,uuid}'::regtype[]) THEN 't.%I::pg_catalog.text'
                       WHEN type = ANY ('{text,varchar,inet}'::regtype[]) THEN 'NULLIF(pg_catalog.format(''%%s'', t.%I), '''')'
                       ELSE 'risk_alert_internal._fixed_text(t.%I)' END || ' COLLATE pg_catalog."default"', column_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._column_text(regclass, name) IS
    'internal: SQL for a column of t as alerts show it; NULL if that is empty';

-- Builds the query that reads the events of many entities.  In it, $1 and $2 have the entities' kinds and values, $3
-- and $4 the period, and $5 the most events to read.  Citus cannot plan the lateral join, so there the query reads
-- only the first entity.
CREATE FUNCTION risk_alert_internal._link_query(s risk_alert.streams, columns jsonb) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(format(
               CASE WHEN on_citus
                    THEN '(SELECT 1::bigint, %2$s, %3$s, %4$s::numeric, ARRAY[%5$s] FROM %6$s t'
                         ' WHERE ($1)[1] OPERATOR(pg_catalog.=) %1$L AND %7$s AND %8$s AND %9$s LIMIT $5)'
                    ELSE 'SELECT f.n, t.* FROM (SELECT * FROM ROWS FROM (pg_catalog.unnest($1), pg_catalog.unnest($2))'
                         ' WITH ORDINALITY u (kind, value, n) WHERE u.kind OPERATOR(pg_catalog.=) %L OFFSET 0) f,'
                         ' LATERAL (SELECT %s, %s, %s::numeric, ARRAY[%s] FROM %s t WHERE %s AND %s AND %s LIMIT $5) t' END, c.kind,
               CASE cardinality(s.key) WHEN 1 THEN risk_alert_internal._column_text(relation, s.key[1])
                    ELSE format('risk_alert_internal._fixed_text(ROW(%s))',
                                (SELECT string_agg(format('t.%I', k), ', ') FROM unnest(s.key) k)) END,
               format(CASE risk_alert_internal._column_base_type(relation, s.event_time) WHEN 'timestamptz'::regtype
                           THEN 't.%I::timestamptz' ELSE 'pg_catalog.timezone(''UTC'', t.%I::timestamp)' END, s.event_time),
               CASE WHEN has_column_privilege(relation, s.amount, 'SELECT') THEN format('t.%I', s.amount) ELSE 'NULL' END,
               (SELECT string_agg(risk_alert_internal._column_text(relation, o ->> 'name'), ', ') FROM jsonb_array_elements(columns) o),
               relation, risk_alert_internal._equals_text(relation, c.name, CASE WHEN on_citus
                   THEN format('CASE WHEN ($1)[1] OPERATOR(pg_catalog.=) %L THEN ($2)[1] END', c.kind) ELSE 'f.value' END),
               risk_alert_internal._compares_time(relation, s.event_time, '>=', '$3'),
               risk_alert_internal._compares_time(relation, s.event_time, '<=', '$4')), ' UNION ALL ')
      FROM CAST(s.table_name AS regclass) relation, risk_alert_internal._is_distributed(s.stream) on_citus,
           jsonb_to_recordset(columns) c (name name, kind text)
$$;
COMMENT ON FUNCTION risk_alert_internal._link_query(risk_alert.streams, jsonb) IS
    'internal: the query that reads the events of some entities';

CREATE FUNCTION risk_alert_internal._link_events(query text, kinds text[], entity_values text[], from_time timestamptz,
                                                 to_time timestamptz, most int, caller_path text)
    RETURNS TABLE (n bigint, event_key text, event_time timestamptz, amount numeric, parts text[])
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_bitmapscan = off
AS $$
BEGIN
    PERFORM set_config('search_path', caller_path, true);
    RETURN QUERY EXECUTE query USING kinds, entity_values, from_time, to_time, most;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._link_events(text, text[], text[], timestamptz, timestamptz, int, text) IS
    'internal: runs the query of _link_query()';

CREATE FUNCTION risk_alert_internal._link_events_on_nodes(stream text, query text, kinds text[], entity_values text[], from_time timestamptz,
                                                          to_time timestamptz, most int, caller_path text)
    RETURNS TABLE (n bigint, event_key text, event_time timestamptz, amount numeric, parts text[])
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
BEGIN
    IF risk_alert_internal._is_distributed(stream) THEN
        RETURN QUERY SELECT u.n, e.event_key, e.event_time, e.amount, e.parts FROM unnest(kinds, entity_values) WITH ORDINALITY u (kind, value, n),
                            risk_alert_internal._link_events(query, ARRAY[u.kind], ARRAY[u.value], from_time, to_time, most, caller_path) e;
        RETURN;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._link_events(query, kinds, entity_values, from_time, to_time, most, caller_path);
    RETURN QUERY
        SELECT e.* FROM risk_alert_internal._gather(risk_alert_internal._nodes_to_read(stream), format(
                   'SELECT * FROM risk_alert_internal._link_events(%L, %L, %L, %L, %L, %s, %L)', query, kinds, entity_values, from_time, to_time,
                   most, caller_path), 'linked_entities() lacks the rows of node "%s"') g,
               jsonb_to_record(g.result) e (n bigint, event_key text, event_time timestamptz, amount numeric, parts text[]);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._link_events_on_nodes(text, text, text[], text[], timestamptz, timestamptz, int, text) IS
    'internal: _link_events() on all nodes of a stream';

CREATE FUNCTION risk_alert_internal._marked_events(stream text, keys text[], times timestamptz[])
    RETURNS TABLE (event_key text, event_time timestamptz, alert_id bigint, is_fraud bool)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT * FROM (
        SELECT k.key, k.at,
               (SELECT e.alert_id FROM risk_alert.alert_event e
                 WHERE (e.stream_id, e.event_id, e.event_time) = (s.stream_id, risk_alert_internal._event_id(k.key), k.at)
                   AND NOT risk_alert_internal._is_refused(e.wait) AND e.decision IS DISTINCT FROM 'approve'
                 ORDER BY e.wait LIMIT 1),
               (SELECT true FROM risk_alert.confirmed_event c
                 WHERE (c.stream_id, c.event_time) = (s.stream_id, k.at) AND c.withdrawn_at IS NULL
                   AND c.key_digest = risk_alert_internal._key_digest(k.key) LIMIT 1)
          FROM risk_alert.stream s, (SELECT DISTINCT * FROM unnest(keys, times)) k (key, at)
         WHERE s.name = $1 OFFSET 0) m (key, at, alert_id, is_fraud)
     WHERE m.alert_id IS NOT NULL OR m.is_fraud
$$;
COMMENT ON FUNCTION risk_alert_internal._marked_events(text, text[], timestamptz[]) IS
    'internal: those of the events that have an alert, or are confirmed frauds';

CREATE FUNCTION risk_alert_internal._marked_on_nodes(stream text, keys text[], times timestamptz[])
    RETURNS TABLE (event_key text, event_time timestamptz, alert_id bigint, is_fraud bool)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
    SELECT m.event_key, m.event_time, min(m.alert_id), bool_or(m.is_fraud) FROM (
        SELECT * FROM risk_alert_internal._marked_events(stream, keys, times)
        UNION ALL
        SELECT e.* FROM risk_alert_internal._nodes_to_read(stream) nodes, risk_alert_internal._gather(
                   nodes, CASE WHEN nodes <> '{}' THEN format('SELECT * FROM risk_alert_internal._marked_events(%L, %L, %L)', stream, keys, times) END,
                   'linked_entities() lacks the alerts of node "%s"') g,
               jsonb_to_record(g.result) e (event_key text, event_time timestamptz, alert_id bigint, is_fraud bool)) m GROUP BY 1, 2
$$;
COMMENT ON FUNCTION risk_alert_internal._marked_on_nodes(text, text[], timestamptz[]) IS 'internal: _marked_events() on all nodes of a stream';

-- Runs one step of the search, and returns its entities with all their links.  A hub, which has too many links to
-- mean anything, is returned without links and counts.
CREATE FUNCTION risk_alert_internal._link_step(stream text, query text, columns jsonb, kinds text[], entity_values text[],
                                               of_step int, from_time timestamptz, to_time timestamptz, hub_size int,
                                               caller_path text)
    RETURNS SETOF risk_alert_internal._linked_entity
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_nestloop = off
AS $$
    WITH read AS MATERIALIZED (
        SELECT *, count(*) OVER (PARTITION BY n) AS events
          FROM risk_alert_internal._link_events_on_nodes(stream, query, kinds, entity_values, from_time, to_time,
                                                         hub_size * CASE of_step WHEN 0 THEN 100 ELSE 4 END + 1, caller_path)
    ), small AS MATERIALIZED (
        SELECT DISTINCT n, event_key, event_time, amount, parts FROM read WHERE of_step = 0 OR events <= 4 * hub_size
    ), event AS MATERIALIZED (
        SELECT e.*, m.alert_id, m.is_fraud FROM small e
          LEFT JOIN risk_alert_internal._marked_on_nodes(stream, ARRAY(SELECT event_key FROM small), ARRAY(SELECT event_time FROM small)) m
               USING (event_key, event_time)
    ), link AS (
        SELECT e.n, columns -> (p.place::int - 1) ->> 'kind' AS entity, p.value, columns -> (p.place::int - 1) ->> 'name' AS column_name,
               count(*) AS events,
               risk_alert_internal._alert_amount(sum(abs(e.amount)), count(*), stream, NULL,
                                                 (SELECT risk_alert_internal._currencies()))::text AS amount,
               count(e.alert_id) AS alerts, count(e.is_fraud) AS frauds
          FROM event e, unnest(e.parts) WITH ORDINALITY p (value, place) WHERE p.value IS NOT NULL GROUP BY e.n, p.place, p.value
    ), links AS (
        SELECT l.n, jsonb_agg(to_jsonb(l) - 'n') AS links FROM link l
         WHERE (l.entity, l.value) <> (kinds[l.n], entity_values[l.n]) GROUP BY 1
    ), hub AS (
        SELECT r.n FROM read r WHERE of_step > 0 AND r.events > 4 * hub_size
         UNION
        SELECT l.n FROM link l WHERE of_step > 0 GROUP BY l.n, l.entity HAVING count(DISTINCT l.value) > hub_size
    ), total AS (
        SELECT e.n, count(*) AS events, count(DISTINCT e.alert_id) AS alerts, count(e.is_fraud) AS frauds,
               array_agg(DISTINCT e.alert_id) FILTER (WHERE e.alert_id IS NOT NULL) AS alert_ids
          FROM event e WHERE e.n NOT IN (TABLE hub) GROUP BY 1
    )
    SELECT f.kind, f.value, of_step, h.n IS NOT NULL, t.events, t.alerts, t.frauds, COALESCE(t.alert_ids, '{}'),
           CASE WHEN h.n IS NULL AND l.links IS NOT NULL THEN l.links ELSE '[]' END, false
      FROM unnest(kinds, entity_values) WITH ORDINALITY f (kind, value, n)
      LEFT JOIN hub h USING (n) LEFT JOIN total t USING (n) LEFT JOIN links l USING (n)
     WHERE h.n IS NOT NULL OR t.n IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._link_step(text, text, jsonb, text[], text[], int, timestamptz, timestamptz, int, text) IS
    'internal: one step of linked_entities()';

-- Runs the search.  Each step but the last may use only half of what is left of max_entities, so that near entities do
-- not crowd out all distant ones.  A link weighs less the more links its entity has: three cards on one device say more
-- than forty at one merchant.
CREATE FUNCTION risk_alert_internal._linked_entities(stream_name text, start_column text, start_value text, steps int,
                                                     within interval, around timestamptz, max_entities int, hub_size int,
                                                     via text, caller_path text)
    RETURNS SETOF risk_alert_internal._linked_entity
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    start CONSTANT record := risk_alert_internal._entity_column(stream_name, start_column);
    s CONSTANT risk_alert.streams := (SELECT v FROM risk_alert.streams v WHERE v.stream = stream_name);
    columns jsonb;
    query text;
    known risk_alert_internal._linked_entity[] := '{}';
    kinds text[] := ARRAY[start.column_name];
    entity_values text[];
BEGIN
    PERFORM risk_alert_internal._not_null('value', start_value), risk_alert_internal._check_length('via', via);
    IF (steps BETWEEN 0 AND 10 AND max_entities BETWEEN 1 AND 1000 AND hub_size BETWEEN 1 AND 1000 AND within > '0') IS NOT TRUE THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'steps must be from 0 to 10, max_entities and hub_size from 1 to 1000, and within must be positive';
    END IF;
    PERFORM risk_alert_internal._require_index(stream_name, start_column);
    IF risk_alert_internal._nodes_to_read(stream_name) = '{}' THEN
        PERFORM risk_alert_internal._warn_one_node('linked_entities', stream_name, NULL, 'Search on each node.');
    END IF;
    columns := risk_alert_internal._link_columns(s, start.column_name, via);
    query := risk_alert_internal._link_query(s, columns);
    EXECUTE format('SELECT ARRAY[risk_alert_internal._fixed_text(risk_alert_internal._fixed_input($1, NULL::%s))]',
                   format_type(start.type, -1)) INTO entity_values USING start_value;
    around := COALESCE(around, (
        SELECT max(e.event_time) FROM jsonb_to_recordset(columns) c (name text, kind text),
               LATERAL (SELECT o.event_time FROM risk_alert_internal._entity_events(stream_name, c.name, start_value, NULL, caller_path, 1, NULL) o
                        UNION ALL
                        SELECT (g.result ->> 'event_time')::timestamptz FROM risk_alert_internal._gather(
                            risk_alert_internal._nodes_to_read(stream_name),
                            format('SELECT event_time FROM risk_alert_internal._entity_events(%L, %L, %L, NULL, %L, 1, NULL)',
                                   stream_name, c.name, start_value, caller_path), NULL) g) e
         WHERE c.kind = start.column_name));

    FOR n IN 0..steps LOOP
        known := known || ARRAY(SELECT risk_alert_internal._link_step(stream_name, query, columns, kinds, entity_values, n,
                                                                      around - within, around + within, hub_size, caller_path));
        EXIT WHEN n = steps;
        SELECT array_agg(c.entity), array_agg(c.value) INTO kinds, entity_values
          FROM (SELECT l.entity, l.value
                  FROM unnest(known) k,
                       LATERAL (SELECT *, count(*) OVER (PARTITION BY x.entity) AS siblings
                                  FROM jsonb_to_recordset(k.links) x (entity text, value text, events int, alerts int, frauds int)) l
                 WHERE k.step = n AND (l.entity, l.value) NOT IN (SELECT o.entity, o.value FROM unnest(known) o)
                 GROUP BY 1, 2 ORDER BY sum(l.frauds) DESC, sum(l.alerts) DESC, sum(1.0 / l.siblings) DESC, sum(l.events) DESC, 1, 2
                 LIMIT ceil((max_entities - cardinality(known))::float8 / LEAST(steps - n, 2))) c;
        EXIT WHEN kinds IS NULL;
    END LOOP;
    RETURN QUERY
        SELECT k.entity, k.value, k.step, k.is_hub, k.events, k.alerts, k.frauds, k.alert_ids, l.links,
               jsonb_array_length(l.links) < jsonb_array_length(k.links)
          FROM unnest(known) k,
               LATERAL (SELECT COALESCE(jsonb_agg(x ORDER BY x ->> 'entity', x ->> 'value', x ->> 'column_name'), '[]')
                          FROM jsonb_array_elements(k.links) x
                         WHERE (x ->> 'entity', x ->> 'value') IN (SELECT o.entity, o.value FROM unnest(known) o)) l (links)
         ORDER BY k.step, k.entity, k.value;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._linked_entities(text, text, text, int, interval, timestamptz, int, int, text, text) IS
    'internal: see linked_entities()';

CREATE FUNCTION risk_alert.linked_entities(stream text, entity text, value text, steps int DEFAULT 4,
                                           within interval DEFAULT '30 days', around timestamptz DEFAULT NULL,
                                           max_entities int DEFAULT 100, hub_size int DEFAULT 50, via text DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._linked_entity
    LANGUAGE sql STABLE PARALLEL UNSAFE ROWS 50
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._linked_entities(stream, entity, value, steps, within, around, max_entities, hub_size, via,
                                                       pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.linked_entities(text, text, text, int, interval, timestamptz, int, int, text) IS
    'returns the entities that share events with a value of column `entity`, directly or in up to `steps` steps, with '
    'their alerts, confirmed frauds and links. It reads the events `within` that long of the time `around`, by '
    'default the entity''s latest event, and does not pass through hubs. `via` lists the columns to follow, as in '
    '''device, payer = payee''. See doc/exact/reviews.md';
REVOKE ALL ON FUNCTION risk_alert.linked_entities(text, text, text, int, interval, timestamptz, int, int, text) FROM PUBLIC;
