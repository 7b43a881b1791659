-- What view protection remembers: problems that have begun, facts about tables, and counts of the worker.

CREATE TYPE risk_alert_internal._problem AS (
    stream_id   int,
    name        text,       -- of the finding in check_setup()
    object      text,       -- the rule, feature or reference concerned; NULL for the stream
    state       text,       -- degraded or off; NULL if the check could not be made
    level       text,       -- of the finding
    description text,
    detail      text,
    remedy      text
);
COMMENT ON TYPE risk_alert_internal._problem IS 'internal: a reason why a stream is not fully protected';

-- Not included in dumps: the first round of checks after a restore finds the problems again, and their open alert.
CREATE TABLE risk_alert.lapse (
    stream_id   int,
    name        text,
    object      text,
    state       text NOT NULL,
    level       text NOT NULL,
    description text NOT NULL,
    detail      text,
    remedy      text,
    since       timestamptz NOT NULL,
    over_at     timestamptz,
    reported    text,
    PRIMARY KEY (stream_id, name, object)
);
COMMENT ON TABLE risk_alert.lapse IS 'problems that the periodic checks have seen, without values; see view protection';
COMMENT ON COLUMN risk_alert.lapse.stream_id IS 'the stream, which may be gone';
COMMENT ON COLUMN risk_alert.lapse.name IS 'kind of the problem';
COMMENT ON COLUMN risk_alert.lapse.object IS 'the rule, feature or reference concerned; empty for the stream';
COMMENT ON COLUMN risk_alert.lapse.state IS 'degraded or off';
COMMENT ON COLUMN risk_alert.lapse.level IS 'level of its finding in check_setup()';
COMMENT ON COLUMN risk_alert.lapse.description IS 'what is wrong';
COMMENT ON COLUMN risk_alert.lapse.detail IS 'more about it';
COMMENT ON COLUMN risk_alert.lapse.remedy IS 'what to do';
COMMENT ON COLUMN risk_alert.lapse.since IS 'when it was first seen';
COMMENT ON COLUMN risk_alert.lapse.over_at IS 'when it was first no longer seen; NULL while it lasts';
COMMENT ON COLUMN risk_alert.lapse.reported IS 'the worst state that an alert has reported for it; NULL if none has';

CREATE TABLE risk_alert.accepted_cause (
    stream_id   int,
    name        text,
    object      text,
    cause       text NOT NULL,
    accepted_by name NOT NULL,
    PRIMARY KEY (stream_id, name, object)
);
COMMENT ON TABLE risk_alert.accepted_cause IS 'causes that are intended; see accept_cause()';
COMMENT ON COLUMN risk_alert.accepted_cause.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.accepted_cause.name IS 'kind of the cause';
COMMENT ON COLUMN risk_alert.accepted_cause.object IS 'the rule or reference concerned; empty for the stream';
COMMENT ON COLUMN risk_alert.accepted_cause.cause IS 'its text; a cause with another text is not accepted';
COMMENT ON COLUMN risk_alert.accepted_cause.accepted_by IS 'name of the role that accepted it';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.accepted_cause', '');

CREATE TABLE risk_alert.known_table (
    stream_id   int,
    relation    regclass,
    names       text[] NOT NULL,
    had_rows    bool NOT NULL DEFAULT false,
    screen      text[],
    subscriptions int NOT NULL DEFAULT 0,
    dropped_at  timestamptz,
    fed_by      oid[] NOT NULL DEFAULT '{}',
    gap         oid[],
    keys        text[] NOT NULL DEFAULT '{}',
    PRIMARY KEY (stream_id, relation)
);
COMMENT ON TABLE risk_alert.known_table IS 'what watched and referenced tables have been like; see view protection';
COMMENT ON COLUMN risk_alert.known_table.stream_id IS 'stream that reads the table';
COMMENT ON COLUMN risk_alert.known_table.relation IS 'the table';
COMMENT ON COLUMN risk_alert.known_table.names IS 'the qualified names that it has had since';
COMMENT ON COLUMN risk_alert.known_table.had_rows IS 'true if it is referenced and was seen with rows';
COMMENT ON COLUMN risk_alert.known_table.screen IS 'templates of its screens, until drop_screen() is called';
COMMENT ON COLUMN risk_alert.known_table.subscriptions IS
    'the most subscriptions made by hand that have fed it at once, since the cause feed_dropped was last accepted';
COMMENT ON COLUMN risk_alert.known_table.dropped_at IS 'since when it has fewer, or is fed again after a gap; otherwise NULL';
COMMENT ON COLUMN risk_alert.known_table.fed_by IS 'the subscriptions that were last seen to feed it';
COMMENT ON COLUMN risk_alert.known_table.gap IS
    'NULL unless it may have missed changes; then the subscriptions whose copy is older than that';
COMMENT ON COLUMN risk_alert.known_table.keys IS 'the unique keys that it was seen with; see _unique_keys()';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.known_table', '');

-- Only a DELETE on view list_entries is recorded, since a reload begins with one, and so only that can leave a list
-- empty by accident.  The next change of the list removes the row.  There is no primary key, so that concurrent
-- deletions do not wait for each other.
CREATE TABLE risk_alert.list_deletion (
    list_id     int NOT NULL,
    deleted_at  timestamptz NOT NULL
);
ALTER TABLE risk_alert.list_deletion REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.list_deletion IS
    'lists whose latest change was a DELETE of entries that had not expired; see view protection';
COMMENT ON COLUMN risk_alert.list_deletion.list_id IS 'the list';
COMMENT ON COLUMN risk_alert.list_deletion.deleted_at IS 'when the deleting transaction began';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.list_deletion', '');

CREATE INDEX rule_set_active ON risk_alert.rule_set (stream_id, version)
    WHERE definition @> '{"rules": [{"status": "active"}]}';
COMMENT ON INDEX risk_alert.rule_set_active IS 'finds the latest version that had an active rule';

-- See src/worker/stats/inputs.c
CREATE TABLE risk_alert.input_stat (
    stream_id   int,
    reference_id int,
    attnum      int,
    hits        bigint NOT NULL,
    misses      bigint NOT NULL,
    misses_in_row bigint NOT NULL,
    missing_at  timestamptz,
    definition  bigint,
    PRIMARY KEY (stream_id, reference_id, attnum)
) WITH (fillfactor = 50);
COMMENT ON TABLE risk_alert.input_stat IS
    'how often columns had a value, references found a row, and events arrived before their wait ended; see view protection';
COMMENT ON COLUMN risk_alert.input_stat.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.input_stat.reference_id IS 'the reference; 0 for the stream''s own table';
COMMENT ON COLUMN risk_alert.input_stat.attnum IS
    'what was missing: 0 for the row, a column''s number for its value, -1 for a version that a later one has replaced, '
    '-2 for all rows of a table that had some, -3 for the zone of event times; '
    '-4 for the denial of a row that the rules deny, -5 for rows that no rule approves; '
    '-100 minus the ID of a limit''s rule for amounts above zero';
COMMENT ON COLUMN risk_alert.input_stat.hits IS 'lookups that found a row, or events that arrived in time';
COMMENT ON COLUMN risk_alert.input_stat.misses IS 'the others before the latest hit, at most 100 for each hit';
COMMENT ON COLUMN risk_alert.input_stat.misses_in_row IS 'those after the latest hit';
COMMENT ON COLUMN risk_alert.input_stat.missing_at IS 'when it was last missing; NULL if it was supplied since';
COMMENT ON COLUMN risk_alert.input_stat.definition IS 'hash of the reference''s match and table when counting began';

-- Adds the worker's latest counts to input_stat.  A run of misses adds at most 100, so that an outage does not make
-- misses look usual afterwards.
CREATE FUNCTION risk_alert_internal._count_input(of_stream int, of_reference int, of_attnum int, new_hits bigint,
                                                 new_misses bigint, latest_misses bigint, missed bool, supplied bool)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    present CONSTANT bigint := (SELECT hashtextextended(r.match, r.relation::oid::bigint) FROM risk_alert.reference r
                                 WHERE r.reference_id = of_reference);
BEGIN
    -- Reset the counts of a reference whose match has changed, unless it usually found a row: then the old counts
    -- reveal a wrong new match sooner
    DELETE FROM risk_alert.input_stat t
     WHERE (t.stream_id, t.reference_id, t.attnum) = (of_stream, of_reference, 0) AND t.definition <> present
       AND t.hits < GREATEST(t.misses, 5);
    INSERT INTO risk_alert.input_stat AS t
        SELECT of_stream, of_reference, of_attnum, new_hits, LEAST(new_misses - latest_misses, 100 * new_hits), latest_misses,
               CASE WHEN missed THEN clock_timestamp() END, present
         WHERE EXISTS (SELECT FROM risk_alert.stream s WHERE s.stream_id = of_stream)
           AND (of_attnum <> -2 OR EXISTS (
                    SELECT FROM risk_alert.reference r JOIN risk_alert.known_table k USING (stream_id, relation)
                     WHERE r.reference_id = of_reference AND k.had_rows
                       AND risk_alert_internal._citus_kind(r.relation) IS NULL))
        ON CONFLICT (stream_id, reference_id, attnum) DO UPDATE
           SET hits = t.hits + new_hits,
               misses = t.misses + LEAST(t.misses_in_row + new_misses - latest_misses, 100 * new_hits),
               misses_in_row = latest_misses + CASE WHEN new_hits = 0 THEN t.misses_in_row ELSE 0 END,
               missing_at = CASE WHEN missed OR supplied THEN excluded.missing_at ELSE t.missing_at END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._count_input(int, int, int, bigint, bigint, bigint, bool, bool) IS
    'internal: adds counts of the worker to input_stat';

-- pg_table_is_visible() is a lookup in the catalog cache.  A join with pg_class might scan all of it, which is slow
-- with thousands of partitions.
CREATE FUNCTION risk_alert_internal._table_exists(relation regclass) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN pg_catalog.pg_table_is_visible(relation) IS NOT NULL;
COMMENT ON FUNCTION risk_alert_internal._table_exists(regclass) IS 'internal: false if the table was dropped';

CREATE FUNCTION risk_alert_internal._has_rows(relation regclass) RETURNS bool
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_has_rows';
COMMENT ON FUNCTION risk_alert_internal._has_rows(regclass) IS 'internal: has the table a row?  NULL if it is locked';

-- Returns a table's unique keys, each as the text of a sorted array of column names, since a restore changes the
-- numbers of columns.  NULL in an array stands for an expression or a predicate.
CREATE FUNCTION risk_alert_internal._unique_keys(relation regclass) RETURNS text[]
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN ARRAY(
        SELECT ARRAY(SELECT (SELECT a.attname FROM pg_attribute a WHERE a.attrelid = relation AND a.attnum = n)
                       FROM unnest(i.indkey[0:i.indnkeyatts - 1] || CASE WHEN i.indpred IS NOT NULL THEN '{0}'::int2[] END) n
                      ORDER BY 1)::text
          FROM pg_index i WHERE i.indrelid = relation AND i.indisunique AND i.indisvalid);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._unique_keys(regclass) IS 'internal: the columns of each unique index of a table';

-- Brings known_table up to date.  It is called after each change of a stream, and in each round of checks.  It writes
-- only what has changed, and skips rows that somebody else has changed since the statement began.
CREATE FUNCTION risk_alert_internal._note_tables(streams int[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
DECLARE
    t record;
BEGIN
    FOR t IN
        WITH used AS (
            SELECT u.stream_id, u.relation, bool_or(u.watched) AS watched, bool_or(NOT u.watched) AS referenced
              FROM (SELECT s.stream_id, s.relation, true FROM risk_alert.stream s
                     UNION ALL
                    SELECT r.stream_id, r.relation, false FROM risk_alert.reference r) u (stream_id, relation, watched)
             WHERE u.stream_id = ANY (streams)
             GROUP BY 1, 2
        ), compared AS MATERIALIZED (
            SELECT stream_id, relation, u.watched, k.xmin AS version, k.names, k.had_rows, k.screen AS known_screen,
                   k.keys AS known_keys, risk_alert_internal._unique_keys(u.relation) AS keys,
                   (SELECT format('%I.%I', n.nspname, c.relname)
                      FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = u.relation) AS name,
                   CASE WHEN k.had_rows OR NOT u.referenced THEN COALESCE(k.had_rows, false)
                        ELSE risk_alert_internal._has_rows(u.relation) IS TRUE END AS has_rows,
                   -- do not overwrite the templates of lost screens, which the remedy needs
                   CASE WHEN u.watched AND risk_alert_internal._screens_lost(u.relation, k.screen) IS NOT TRUE
                        THEN risk_alert_internal._screen_templates(u.relation) END AS screen
              FROM used u FULL JOIN (SELECT x.xmin, x.* FROM risk_alert.known_table x WHERE x.stream_id = ANY (streams)) k
                   USING (stream_id, relation)
        )
        -- Select the rows that have changed.  The first branch skips a dropped table that had a screen, so that its
        -- row is kept.
        SELECT * FROM compared c
         WHERE CASE WHEN c.name IS NULL AND c.watched AND c.known_screen IS NOT NULL THEN false
                    WHEN c.name IS NULL OR c.names IS NULL THEN num_nonnulls(c.name, c.names) = 1
                    ELSE c.name <> ALL (c.names) OR c.has_rows <> c.had_rows OR NOT c.keys <@ c.known_keys
                         OR COALESCE(c.screen, c.known_screen) IS DISTINCT FROM c.known_screen END
    LOOP
        IF t.names IS NULL THEN
            INSERT INTO risk_alert.known_table (stream_id, relation, names, had_rows, keys, screen, subscriptions)
                VALUES (t.stream_id, t.relation, ARRAY[t.name], t.has_rows, t.keys, t.screen,
                        risk_alert_internal._count_subscriptions(t.relation))
                ON CONFLICT DO NOTHING;
            CONTINUE;
        END IF;
        PERFORM FROM risk_alert.known_table k
          WHERE (k.stream_id, k.relation) = (t.stream_id, t.relation) AND k.xmin = t.version FOR UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        IF t.name IS NULL THEN
            DELETE FROM risk_alert.known_table k WHERE (k.stream_id, k.relation) = (t.stream_id, t.relation);
            -- Keep the screen of a dropped table for _watch_again(), under the stream's placeholder OID (dropped.c).
            INSERT INTO risk_alert.known_table (stream_id, relation, names, screen)
                SELECT s.stream_id, s.relation, t.names, t.known_screen FROM risk_alert.stream s
                 WHERE s.stream_id = t.stream_id AND t.known_screen IS NOT NULL
                   AND NOT risk_alert_internal._table_exists(s.relation)
                ON CONFLICT DO NOTHING;
        ELSE
            UPDATE risk_alert.known_table k
               SET names = array_remove(k.names, t.name) || t.name, had_rows = t.has_rows,
                   keys = ARRAY(SELECT DISTINCT unnest(k.keys || t.keys)),
                   screen = COALESCE(t.screen, k.screen)
             WHERE (k.stream_id, k.relation) = (t.stream_id, t.relation);
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_tables(int[]) IS
    'internal: records the names, rows, keys and screens of the tables that these streams read';
