-- The history of lists, for point-in-time lookups.
--
-- A list entry has versions.  A version begins when list_add() or a file adds the value, even if it
-- was already listed, and ends with the next version or when the value is removed.  Current
-- versions are in list_entry, and earlier ones in list_past.  So loading a million new values
-- writes nothing to list_past, which grows only with removals and changes.
--
-- _list_versions() returns what was listed when; _list_at() returns what in_list() would have
-- found.

CREATE TABLE risk_alert.list_past (
    list        text NOT NULL,
    value       text NOT NULL,
    expires     timestamptz,
    note        text,
    added_by    text NOT NULL,
    added_at    timestamptz NOT NULL,
    ended_at    timestamptz NOT NULL DEFAULT now(),
    removed_by  text
);
CREATE INDEX list_past_ended ON risk_alert.list_past USING brin (ended_at);
ALTER TABLE risk_alert.list_past REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.list_past IS 'entries of lists as they were before they were changed or removed; see view list_history';
COMMENT ON COLUMN risk_alert.list_past.list IS 'name of the list, which may be gone';
COMMENT ON COLUMN risk_alert.list_past.value IS 'the value';
COMMENT ON COLUMN risk_alert.list_past.expires IS 'when it expired or would have; NULL: never';
COMMENT ON COLUMN risk_alert.list_past.note IS 'its note';
COMMENT ON COLUMN risk_alert.list_past.added_by IS 'name of the role that put it there like this';
COMMENT ON COLUMN risk_alert.list_past.added_at IS 'when that was';
COMMENT ON COLUMN risk_alert.list_past.ended_at IS 'until when it was so';
COMMENT ON COLUMN risk_alert.list_past.removed_by IS 'name of the role that removed it; NULL: it got another expiry or note';
COMMENT ON INDEX risk_alert.list_past_ended IS 'finds what was still there at a time';

-- A restored dump adds its own row to this table, so readers take the earliest time.
CREATE TABLE risk_alert.list_past_since (
    since       timestamptz PRIMARY KEY
);
INSERT INTO risk_alert.list_past_since VALUES (pg_catalog.now());
COMMENT ON TABLE risk_alert.list_past_since IS 'since when list_past has what was removed and changed';
COMMENT ON COLUMN risk_alert.list_past_since.since IS 'the earliest of these: entries that are older count as there since always';

SELECT pg_catalog.pg_extension_config_dump('risk_alert.list_past', '');
SELECT pg_catalog.pg_extension_config_dump('risk_alert.list_past_since', '');

-- Returns the time to record for a change of a list.  A cluster-wide change passes the publisher's time in a setting.
-- That is accepted only from administrators, and only within five minutes of this node's clock, so that nobody can
-- backdate the history.
CREATE FUNCTION risk_alert_internal._list_time() RETURNS timestamptz
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    given timestamptz;
BEGIN
    IF current_setting('risk_alert_list.time', true) <> '' AND pg_has_role(session_user, 'risk_alert_admin', 'MEMBER') THEN
        given := current_setting('risk_alert_list.time');
        IF given BETWEEN now() - interval '5 minutes' AND clock_timestamp() + interval '5 minutes' THEN
            RETURN given;
        END IF;
    END IF;
    RETURN now();
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_time() IS 'internal: the time of this transaction''s changes of lists';

CREATE FUNCTION risk_alert_internal._keep_list_past() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    changed_at timestamptz := risk_alert_internal._list_time();
BEGIN
    INSERT INTO risk_alert.list_past (list, value, expires, note, added_by, added_at, ended_at)
        SELECT l.name, b.value, b.expires, b.note, b.added_by, b.added_at, changed_at
          FROM before b JOIN risk_alert.list l USING (list_id);
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._keep_list_past() IS 'internal: trigger function that keeps entries of lists as they were before they changed';

CREATE TRIGGER keep_past AFTER UPDATE ON risk_alert.list_entry
    REFERENCING OLD TABLE AS before FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._keep_list_past();
COMMENT ON TRIGGER keep_past ON risk_alert.list_entry IS 'keeps entries as they were, for list_history';

-- Removes values from a list.  All removals go through this function, so that the history records who made them.
CREATE FUNCTION risk_alert_internal._take_off(target int, old_values text[], caller name) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    changed_at timestamptz := risk_alert_internal._list_time();
    removed bigint := 0;
    one text COLLATE "default";     -- that of the index; the arguments have that of type name
BEGIN
    -- A few values are removed one by one.  With stale statistics, the join below would read the
    -- whole list for them.
    IF pg_catalog.cardinality(old_values) <= 10 THEN
        FOR one IN SELECT DISTINCT pg_catalog.unnest(old_values) LOOP
            WITH gone AS (
                DELETE FROM risk_alert.list_entry e WHERE e.list_id = target AND e.value = one
                    RETURNING e.*)
            INSERT INTO risk_alert.list_past (list, value, expires, note, added_by, added_at,
                                              ended_at, removed_by)
                SELECT l.name, g.value, g.expires, g.note, g.added_by, g.added_at, changed_at, caller
                  FROM gone g JOIN risk_alert.list l USING (list_id);
            removed := removed + FOUND::int;
        END LOOP;
        RETURN removed;
    END IF;

    WITH gone AS (
        DELETE FROM risk_alert.list_entry e
         USING pg_catalog.unnest(old_values) o (value)      -- = ANY would compare each with each
         WHERE e.list_id = target AND e.value = o.value COLLATE "default"
            RETURNING e.*)
    INSERT INTO risk_alert.list_past (list, value, expires, note, added_by, added_at, ended_at, removed_by)
        SELECT l.name, g.value, g.expires, g.note, g.added_by, g.added_at, changed_at, caller
          FROM gone g JOIN risk_alert.list l USING (list_id);
    GET DIAGNOSTICS removed = ROW_COUNT;
    RETURN removed;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._take_off(int, text[], name) IS 'internal: removes values from a list, and returns how many were there';

-- Returns when each value was on a list.  A version lasts from the start of the transaction that added it to the
-- start of the one that ended it.  So all changes of one transaction happen at the same time, and a list that is
-- emptied and refilled in one transaction is never empty.
CREATE FUNCTION risk_alert_internal._list_versions(list_name text, since timestamptz,
        OUT value text, OUT listed_from timestamptz, OUT listed_until timestamptz)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    noted_since timestamptz := (SELECT pg_catalog.min(n.since) FROM risk_alert.list_past_since n);
BEGIN
    RETURN QUERY
        SELECT v.value, CASE WHEN v.added_at < noted_since THEN '-infinity' ELSE v.added_at END,
               LEAST(v.ended_at, v.expires)
          FROM (SELECT e.value, e.expires, e.added_at, 'infinity'::timestamptz AS ended_at
                  FROM risk_alert.list l JOIN risk_alert.list_entry e USING (list_id)
                 WHERE l.name = list_name
                UNION ALL
                SELECT p.value, p.expires, p.added_at, p.ended_at
                  FROM risk_alert.list_past p
                 WHERE p.list = list_name AND p.ended_at > _list_versions.since) v
         WHERE LEAST(v.ended_at, v.expires) > GREATEST(_list_versions.since, v.added_at);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_versions(text, timestamptz) IS
    'internal: from when until when in_list() found which values of a list, as far as that was after a time';

CREATE FUNCTION risk_alert_internal._list_at(list_name text, at timestamptz) RETURNS SETOF text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY SELECT v.value FROM risk_alert_internal._list_versions(list_name, at) v WHERE v.listed_from <= at;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_at(text, timestamptz) IS 'internal: what in_list() would have found on a list at a time';

CREATE VIEW risk_alert.list_history AS
    SELECT l.name AS list, e.value, 'added' AS action, e.added_at AS changed_at, e.added_by AS changed_by, e.expires, e.note
      FROM risk_alert.list_entry e JOIN risk_alert.list l USING (list_id)
    UNION ALL
    SELECT p.list, p.value, 'added', p.added_at, p.added_by::name, p.expires, p.note
      FROM risk_alert.list_past p
    UNION ALL
    SELECT p.list, p.value, 'removed', p.ended_at, p.removed_by::name, NULL, NULL
      FROM risk_alert.list_past p WHERE p.removed_by IS NOT NULL;
COMMENT ON VIEW risk_alert.list_history IS
    'the audit trail of all lists: which values were added or removed, by whom and when';
COMMENT ON COLUMN risk_alert.list_history.list IS 'name of the list, which may have been dropped since';
COMMENT ON COLUMN risk_alert.list_history.value IS 'the value that was added or removed';
COMMENT ON COLUMN risk_alert.list_history.action IS 'added (also for a new expiry or note) or removed';
COMMENT ON COLUMN risk_alert.list_history.changed_at IS 'when the change was made';
COMMENT ON COLUMN risk_alert.list_history.changed_by IS 'role that made the change';
COMMENT ON COLUMN risk_alert.list_history.expires IS 'expiry that the value was given; NULL if none';
COMMENT ON COLUMN risk_alert.list_history.note IS 'note that the value was given';
