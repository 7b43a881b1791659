-- For forget(): finds the person's events, alerts, entities and refused rows.

-- Returns the rows of alert_event with these event keys, in the streams "ids".
CREATE FUNCTION risk_alert_internal._events_with(keys text[], ids int[]) RETURNS SETOF risk_alert.alert_event
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.* FROM (SELECT DISTINCT risk_alert_internal._event_id(unnest(keys))) k (id), unnest(ids) s (id),
                    LATERAL (SELECT * FROM risk_alert.alert_event e
                              WHERE e.stream_id = s.id AND e.event_id = k.id OFFSET 0) e
$$;
COMMENT ON FUNCTION risk_alert_internal._events_with(text[], int[]) IS 'internal: finds events by their keys';

-- Returns the event keys that contain all search keys of one of the queries.  Event keys that are plain integers
-- are not indexed, and so not found.
CREATE FUNCTION risk_alert_internal._search_event_keys(queries text[]) RETURNS SETOF text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT e.event_key FROM unnest(queries) q, LATERAL (
        SELECT e.event_key FROM risk_alert.alert_event e
         WHERE risk_alert_internal._search_keys(e.event_key) @> q::int[] AND ltrim(e.event_key, '0123456789') <> ''
        OFFSET 0) e
$$;
COMMENT ON FUNCTION risk_alert_internal._search_event_keys(text[]) IS 'internal: finds the keys of events by their words';

-- Returns the events that have the key of one of the person's rows, but another time.  Such an event is
-- either that row before an update, or an earlier row with the same key.  It is taken as the person's
-- own if table row_change shows that event times of its day were updated.
CREATE FUNCTION risk_alert_internal._moved_events(who risk_alert_internal._subject, keys text[], times timestamptz[],
                                                  own_keys text[])
    RETURNS TABLE (event_key text, event_time timestamptz, is_own bool)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := who.stream;
    -- matches a composite key up to and including its event time; NULL if the event time is not part of the key
    up_to_time CONSTANT text := '^([(](?:(?:"(?:[^"]|"")*"|[^",)]*),){'
                                || array_position(s.key, s.event_time) - 1 || '})(?:"[^"]*"|[^,)]*)';
BEGIN
    IF up_to_time IS NOT NULL THEN
        own_keys := ARRAY(SELECT DISTINCT regexp_replace(unnest(own_keys), up_to_time, E'\\1'));
        own_keys := ARRAY(
            SELECT k FROM risk_alert_internal._search_event_keys(
                              ARRAY(SELECT risk_alert_internal._word_keys(unnest(own_keys))::text)) k
             WHERE regexp_replace(k, up_to_time, E'\\1') IN (SELECT unnest(own_keys)));
    END IF;
    RETURN QUERY
        SELECT o.event_key, o.event_time,
               (who.column_name = ANY (s.key) AND who.column_name <> s.event_time) OR EXISTS (
                   SELECT FROM risk_alert.row_change c JOIN pg_attribute a USING (attnum)
                    WHERE c.stream_id = ANY (who.ids) AND c.kind = 'U'
                      AND a.attrelid = s.relation AND a.attname = s.event_time
                      AND (o.event_time AT TIME ZONE 'UTC')::date BETWEEN c.first_day AND c.last_day)
          FROM (SELECT e.event_key, e.event_time FROM risk_alert_internal._events_with(own_keys, who.ids) e
                EXCEPT SELECT * FROM unnest(keys, times)) o;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._moved_events(risk_alert_internal._subject, text[], timestamptz[], text[]) IS
    'internal: events whose rows may have got another time';

-- Returns the alerts that contain one of these events ("touched"), and those that begin with one or show its values
-- ("showing").
--
-- An alert has the key of its first event, and shows the values of its worst one (see add_event() in
-- src/alerts/alert.c).  That is taken to be an event with the alert's rules: the last that escalated the alert, or
-- else the first.  If several events qualify, all count.
CREATE FUNCTION risk_alert_internal._alerts_of_events(ids int[], keys text[], times timestamptz[],
                                                      OUT touched bigint[], OUT showing bigint[])
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(array_agg(DISTINCT o.alert_id), '{}'),
           array_agg(DISTINCT o.alert_id) FILTER (WHERE (r.is_first OR r.rank = 1)
                                                    AND (r.event_key, r.event_time) IN (SELECT * FROM unnest(keys, times)))
      FROM (SELECT DISTINCT e.alert_id FROM risk_alert_internal._events_with(keys, ids) e
             WHERE ((e.event_key, e.event_time) IN (SELECT * FROM unnest(keys, times))) IS TRUE) o,
           LATERAL (
               SELECT e.event_key, e.event_time, e.event_key = a.event_key AS is_first,
                      rank() OVER (ORDER BY e.decision = a.decision IS NOT FALSE DESC,
                                            e.decision IS NOT NULL AND e.rules = a.rules DESC,
                                            e.score DESC, e.rules = a.rules DESC, c.change_id DESC NULLS LAST,
                                            e.event_key = a.event_key AND a.first_rules IS NULL DESC)
                 FROM risk_alert.alert a JOIN risk_alert.alert_event e USING (alert_id)
                 LEFT JOIN (SELECT c.event_key, c.new_score, max(c.change_id) FILTER (WHERE c.action = 'escalated')
                              FROM risk_alert.alert_change c WHERE c.alert_id = o.alert_id GROUP BY 1, 2
                           ) c (event_key, score, change_id) ON (c.event_key, c.score) = (e.event_key, e.score)
                WHERE a.alert_id = o.alert_id) r
$$;
COMMENT ON FUNCTION risk_alert_internal._alerts_of_events(int[], text[], timestamptz[]) IS
    'internal: the alerts that have or show some events';

-- Returns the stored entities that contain the value ("own"), and those whose text can be split both with and
-- without it ("ambiguous").  An ambiguous entity counts as own if one of the "touched" alerts, or a refused row
-- with the value, has it.
CREATE FUNCTION risk_alert_internal._find_entities(who risk_alert_internal._subject, touched bigint[],
                                                   OUT own text[], OUT ambiguous text[])
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH verdict AS MATERIALIZED (
        SELECT s.entity, risk_alert_internal._has_value(s.entity, who) AS has_value,
               bool_or(s.alert_id = ANY (touched) OR ARRAY(SELECT s.event ->> unnest(who.names)) && who.spellings) AS confirmed
          FROM risk_alert_internal._stored_entities(who) s WHERE s.entity IS NOT NULL GROUP BY s.entity
    )
    SELECT COALESCE(array_agg(v.entity) FILTER (WHERE COALESCE(v.has_value, v.confirmed)), '{}'),
           array_agg(v.entity ORDER BY v.entity) FILTER (WHERE v.has_value IS NULL AND v.confirmed IS NOT TRUE)
      FROM verdict v
$$;
COMMENT ON FUNCTION risk_alert_internal._find_entities(risk_alert_internal._subject, bigint[]) IS
    'internal: the entities that have a value';

-- The stream's alerts, refused rows and snoozes that may mention the value
CREATE FUNCTION risk_alert_internal._stored_entities(who risk_alert_internal._subject)
    RETURNS TABLE (entity text, alert_id bigint, snooze_id bigint, event jsonb)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH stored (stream_id, entity, alert_id, snooze_id, event) AS MATERIALIZED (
        SELECT a.stream_id, a.entity, a.alert_id, NULL::bigint, NULL::jsonb FROM risk_alert.alert a
         WHERE a.alert_id = ANY ((SELECT risk_alert_internal._search('alert', who.queries))::bigint[])
        UNION ALL
        SELECT r.stream_id, r.entity, NULL, NULL, r.event FROM risk_alert.refused_event r
         WHERE r.refused_id = ANY ((SELECT risk_alert_internal._search('refused_event', who.queries))::bigint[])
        UNION ALL
        SELECT z.stream_id, z.entity, NULL, z.snooze_id, NULL FROM risk_alert.snooze z
         WHERE z.snooze_id = ANY ((SELECT risk_alert_internal._search('snooze', who.queries))::bigint[])
    )
    -- Recheck a short value with a pattern, since the index also finds it in many counts and amounts
    SELECT s.entity, s.alert_id, s.snooze_id, s.event FROM stored s
     WHERE s.stream_id = ANY (who.ids) AND (NOT who.is_short OR concat(s.entity, s.event) ~ who.possible)
$$;
COMMENT ON FUNCTION risk_alert_internal._stored_entities(risk_alert_internal._subject) IS
    'internal: the entities of the rows that may mention a value';

-- The person's refused rows.  One that does not record the column is matched by key and event time.
CREATE FUNCTION risk_alert_internal._refusals_of(who risk_alert_internal._subject, entities text[], keys text[],
                                                 times timestamptz[]) RETURNS bigint[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT r.refused_id
          FROM unnest(risk_alert_internal._search('refused_event', who.queries || ARRAY(
                   SELECT risk_alert_internal._word_keys(unnest(keys))::text
                    WHERE risk_alert_internal._count_unrecorded(who) > 0))) f (id),
               LATERAL (SELECT * FROM risk_alert.refused_event WHERE refused_id = f.id OFFSET 0) r
         WHERE r.stream_id = ANY (who.ids)
           AND (r.entity = ANY (entities)
                OR ((r.event ?| who.names) IS NOT TRUE AND (r.event_key, r.event_time) IN (SELECT * FROM unnest(keys, times)))
                OR EXISTS (SELECT FROM unnest(who.names) n
                            WHERE r.event ->> n = ANY (who.spellings)
                               -- a truncated value matches too, unless the entity has this column, which would show
                               -- that it is another value with the same start
                               OR (r.event ->> n = ANY (who.clipped)
                                   AND strpos(concat(', ', r.entity), ', ' || n || '=') = 0))))
$$;
COMMENT ON FUNCTION risk_alert_internal._refusals_of(risk_alert_internal._subject, text[], text[], timestamptz[]) IS
    'internal: the refused rows of a person';

-- Counts the refused rows that do not record the column, up to 1000.  A skip scan looks at only one row for each
-- distinct set of recorded columns.
CREATE FUNCTION risk_alert_internal._count_unrecorded(who risk_alert_internal._subject) RETURNS bigint
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH RECURSIVE sample (hash, event) AS (
        SELECT -2147483649, NULL::jsonb
        UNION ALL
        SELECT r.* FROM sample s, LATERAL (
            SELECT risk_alert_internal._recorded_columns(r.event)::bigint, r.event FROM risk_alert.refused_event r
             WHERE r.stream = (who.stream).name AND risk_alert_internal._recorded_columns(r.event) > s.hash
             ORDER BY risk_alert_internal._recorded_columns(r.event) LIMIT 1) r
    )
    SELECT LEAST(count(*), 1000) FROM sample s, LATERAL (
        SELECT FROM risk_alert.refused_event r
         WHERE r.stream = (who.stream).name AND risk_alert_internal._recorded_columns(r.event) = s.hash LIMIT 1000) r
     WHERE (s.event ?| who.names) IS NOT TRUE
$$;
COMMENT ON FUNCTION risk_alert_internal._count_unrecorded(risk_alert_internal._subject) IS
    'internal: the number of refused rows without a column';

-- Under REPEATABLE READ and SERIALIZABLE, fails if the snapshot misses something that would be erased.
-- Rows about other values do not count, or a busy stream would make every call fail.
CREATE FUNCTION risk_alert_internal._check_nothing_missed(who risk_alert_internal._subject, keys text[],
                                                          times timestamptz[], anonymous bigint[], lists text[])
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._check_snapshot(
               'what is stored about the value', format('SELECT sum(hashtextextended(r::text, 0)) FROM (%s) r', q),
               who, keys, times, anonymous, lists)
      FROM (SELECT format('SELECT t.ctid FROM %s t WHERE %s', s.relation, s.mentions)
              FROM risk_alert_internal._store_clauses() s
            UNION ALL VALUES
            ('SELECT * FROM risk_alert_internal._stored_entities($1) e'
             ' WHERE risk_alert_internal._has_value(e.entity, $1) IS NOT FALSE'),
            ('SELECT risk_alert_internal._refusals_of($1, NULL, $2, $3)'),
            ('SELECT * FROM risk_alert_internal._events_with($2, ($1).ids)'),
            ('SELECT ctid FROM risk_alert.alert WHERE alert_id = ANY ($4)'),
            ('SELECT ctid FROM risk_alert.alert_change WHERE alert_id = ANY ($4) AND note IS NOT NULL'),
            ('SELECT ctid FROM risk_alert.clearance WHERE alert_id = ANY ($4) OR event_key = ANY ($2)'
             ' OR risk_alert_internal._names_subject(stream_id, name, entity, $1)'),
            ('SELECT * FROM risk_alert_internal._entries_of($1, $5) WHERE remove'),
            ('SELECT ctid FROM risk_alert.failed_evaluation'
             ' WHERE stream_id = ANY (($1).ids) AND (event_key = ANY ($2) OR message ~ ($1).in_error)'),
            ('SELECT m FROM risk_alert.rule LEFT JOIN risk_alert.rule_stat USING (rule_id),'
             '              unnest(ARRAY[last_error, suspended_for]) m'
             ' WHERE stream_id = ANY (($1).ids) AND (m ~ ($1).in_error OR m ~ ($1).word)'),
            ('SELECT last_skip FROM risk_alert.stream_stat WHERE stream_id = ANY (($1).ids) AND last_skip ~ ($1).spelled'),
            ('SELECT max(held_at) FROM risk_alert.legal_hold'),
            -- also fail if the rules have changed, since a new rule may show the value, or look it up in another
            -- list
            ('SELECT version FROM risk_alert.stream WHERE stream_id = ANY (($1).ids)')) c (q)
$$;
COMMENT ON FUNCTION risk_alert_internal._check_nothing_missed(risk_alert_internal._subject, text[], timestamptz[],
                                                              bigint[], text[]) IS
    'internal: fails if the snapshot misses a row about a value';
