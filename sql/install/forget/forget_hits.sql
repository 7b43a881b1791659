-- For forget(): the names and entities in hits and clearances (see alerts/hits.sql).

-- The hits are wrapped in an object, because in a top-level array _search_keys() reads only the members that
-- reasons have.
CREATE FUNCTION risk_alert_internal._hit_keys(event_key text, hits jsonb) RETURNS int[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN risk_alert_internal._search_keys(event_key, pg_catalog.jsonb_set('{}', '{hits}', hits));
COMMENT ON FUNCTION risk_alert_internal._hit_keys(text, jsonb) IS 'internal: the keys by which forget() finds hits';

CREATE INDEX alert_hit_search ON risk_alert.alert
    USING gin (risk_alert_internal._hit_keys(event_key, hits)) WITH (gin_pending_list_limit = 512) WHERE hits IS NOT NULL;
COMMENT ON INDEX risk_alert.alert_hit_search IS 'finds the alerts whose hits may mention a value';
CREATE INDEX refused_event_hit_search ON risk_alert.refused_event
    USING gin (risk_alert_internal._hit_keys(event_key, hits)) WITH (gin_pending_list_limit = 512) WHERE hits IS NOT NULL;
COMMENT ON INDEX risk_alert.refused_event_hit_search IS 'finds the refused rows whose hits may mention a value';

-- Returns the alerts whose hits may concern the person.  They are searched by index, since alert_event does not lead
-- to all of them: an event moves to a new alert when it gets a new hit, and its row may have another name by now.
CREATE FUNCTION risk_alert_internal._alerts_with_hits(who risk_alert_internal._subject, keys text[], times timestamptz[])
    RETURNS bigint[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT DISTINCT a.alert_id
          FROM unnest(who.queries || ARRAY(SELECT risk_alert_internal._word_keys(e.event_key)::text
                                             FROM risk_alert_internal._events_with(keys, who.ids) e
                                            WHERE e.pairs IS NOT NULL)) q,
               LATERAL (SELECT a.alert_id, a.stream_id, a.event_key, a.event_time, a.hits FROM risk_alert.alert a
                         WHERE risk_alert_internal._hit_keys(a.event_key, a.hits) @> q::int[] AND a.hits IS NOT NULL
                        OFFSET 0) a
         WHERE a.stream_id = ANY (who.ids)
           AND ((a.event_key, a.event_time) IN (SELECT * FROM unnest(keys, times))
                OR jsonb_path_query_array(a.hits, '$[*].name') ?| who.spellings))
$$;
COMMENT ON FUNCTION risk_alert_internal._alerts_with_hits(risk_alert_internal._subject, text[], timestamptz[]) IS
    'internal: the alerts whose hits come from one of these events, or have the value as their name';

CREATE FUNCTION risk_alert_internal._names_subject(stream_id int, name text, entity text, who risk_alert_internal._subject)
    RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (stream_id = ANY (who.ids)
            AND (name = ANY (who.spellings) OR name ~ who.word
                 OR CASE WHEN entity ~ who.anywhere THEN risk_alert_internal._has_value(entity, who) END)) IS TRUE
$$;
COMMENT ON FUNCTION risk_alert_internal._names_subject(int, text, text, risk_alert_internal._subject) IS
    'internal: does the name or the entity of a hit have a value?';

-- Removes the person from an array of hits.  A hit's event side (name and entity) is blanked if it has the value.  Its
-- list side is blanked only if the entry is one of the person's rows, which happens when a reference reads the stream's
-- own table.
CREATE FUNCTION risk_alert_internal._hits_without(hits jsonb, stream_id int, who risk_alert_internal._subject)
    RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_agg(CASE WHEN s.is_named OR s.is_listed
                          THEN h.hit - '{version}'::text[] || '{"explanation": "(forgotten)"}' ELSE h.hit END
                     - CASE WHEN s.is_named THEN '{name,entity,entity_hash}' ELSE '{}'::text[] END
                     - CASE WHEN s.is_listed THEN '{list,entry,listed_name,attributes}' ELSE '{}'::text[] END ORDER BY h.n)
      FROM jsonb_array_elements(hits) WITH ORDINALITY h (hit, n), LATERAL (
           SELECT risk_alert_internal._names_subject(stream_id, h.hit ->> 'name', h.hit ->> 'entity', who),
                  h.hit ->> 'table' = risk_alert_internal._qualified((who.stream).relation)
                  AND ARRAY(SELECT h.hit -> 'attributes' ->> unnest(who.names)) && who.spellings) s (is_named, is_listed)
$$;
COMMENT ON FUNCTION risk_alert_internal._hits_without(jsonb, int, risk_alert_internal._subject) IS
    'internal: hits without a forgotten value';

-- Blanks the person's hits and deletes their clearances.  "anonymous" and "refusals" are the person's alerts and
-- refused rows, whose clearances are deleted too.  "holds" returns the cases whose legal holds have kept any of this.
CREATE FUNCTION risk_alert_internal._forget_hits(who risk_alert_internal._subject, keys text[], times timestamptz[],
                                                 anonymous bigint[], refusals bigint[],
                                                 OUT mentions bigint, OUT clearances bigint, OUT holds bigint[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    store record;
BEGIN
    UPDATE risk_alert.alert_event e SET pairs = NULL WHERE e.alert_id = ANY (anonymous) AND e.pairs IS NOT NULL;
    WITH own AS (
        SELECT c.clearance_id, risk_alert_internal._holds_on(c.alert_id) AS cases FROM risk_alert.clearance c
         WHERE c.alert_id = ANY (anonymous) OR c.refused_id = ANY (refusals)
            OR (c.stream_id = ANY (who.ids) AND (c.event_key, c.event_time) IN (SELECT * FROM unnest(keys, times)))
            OR risk_alert_internal._names_subject(c.stream_id, c.name, c.entity, who)
            OR (EXISTS (SELECT FROM risk_alert.reference r
                         WHERE (r.stream_id, r.name, r.relation) = (c.stream_id, c.reference, (who.stream).relation))
                AND ARRAY[c.entry, c.listed_name] && who.spellings)
    ), gone AS (
        DELETE FROM risk_alert.clearance c USING own o WHERE c.clearance_id = o.clearance_id AND o.cases IS NULL RETURNING 1
    )
    SELECT count(*), ARRAY(SELECT unnest(o.cases) FROM own o) INTO clearances, holds FROM gone;
    mentions := 0;
    FOR store IN SELECT * FROM (VALUES ('alert', 'alert_id', 'risk_alert_internal._holds_on(t.alert_id)'),
                                       ('refused_event', 'refused_id', 'NULL::bigint[]')) s (relation, id, cases)
    LOOP
        EXECUTE format($q$
            WITH named AS (
                SELECT t.%2$I AS id, %3$s AS cases FROM risk_alert.%1$I t
                 WHERE t.%2$I = ANY (ARRAY(SELECT f.id FROM unnest(($1).queries) q, LATERAL (
                           SELECT %2$I FROM risk_alert.%1$I WHERE hits IS NOT NULL
                              AND risk_alert_internal._hit_keys(event_key, hits) @> q::int[] OFFSET 0) f (id)))
                   AND t.hits <> risk_alert_internal._hits_without(t.hits, t.stream_id, $1)
            ), blanked AS (
                UPDATE risk_alert.%1$I t SET hits = risk_alert_internal._hits_without(t.hits, t.stream_id, $1)
                 WHERE t.%2$I = ANY (ARRAY(SELECT n.id FROM named n WHERE n.cases IS NULL)) RETURNING 1
            )
            SELECT $2 + count(*), $3 || ARRAY(SELECT unnest(n.cases) FROM named n) FROM blanked$q$,
            store.relation, store.id, store.cases) INTO mentions, holds USING who, mentions, holds;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._forget_hits(risk_alert_internal._subject, text[], timestamptz[], bigint[], bigint[]) IS
    'internal: removes a value from hits, and deletes its clearances';
