-- Three-way merge of rule sets: applies the changes of a proposal to a rule set that others have changed since.
--
-- The units are whole objects: a setting of the stream, a reference, a feature, a model or a rule.  There is a conflict if
-- both sides have changed one object differently, or if one has changed an object that a change of the other uses.

CREATE FUNCTION risk_alert_internal._objects(definition jsonb)
    RETURNS TABLE (kind text, name text, status text, place bigint, object jsonb, content jsonb)
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'setting', s.key, '', 0, s.value, s.value
      FROM jsonb_each(definition - '{references,features,models,rules,limits,sanctions,files,origin}'::text[]) s
    UNION ALL
    SELECT k.kind, o.object ->> 'name', CASE k.kind WHEN 'model' THEN o.object ->> 'status' ELSE '' END, o.place, o.object,
           o.object - '{owner,former_owner}'::text[]
      FROM unnest('{reference,feature,model,rule,limit,sanction}'::text[]) k (kind),
           jsonb_array_elements(definition -> (k.kind || 's')) WITH ORDINALITY o (object, place)
$$;
COMMENT ON FUNCTION risk_alert_internal._objects(jsonb) IS
    'internal: the objects of a definition; "content" is an object without its owners';

-- Sets the owners of a proposed object, ignoring those that the proposal names, which cannot be trusted.  An unchanged
-- expression keeps its present owner, and any other becomes the proposer's.
CREATE FUNCTION risk_alert_internal._with_owners(proposed jsonb, present jsonb, proposer name) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (proposed - 'former_owner') || jsonb_strip_nulls(jsonb_build_object(
               'owner', CASE WHEN proposed -> 'condition' = present -> 'condition' THEN present ->> 'owner' ELSE proposer END,
               'former_owner', CASE WHEN proposed -> 'former_condition' = present -> 'former_condition'
                                    THEN present ->> 'former_owner'
                                    WHEN proposed -> 'former_condition' = present -> 'condition' THEN present ->> 'owner'
                                    WHEN proposed ? 'former_condition' THEN proposer END))
$$;
COMMENT ON FUNCTION risk_alert_internal._with_owners(jsonb, jsonb, name) IS
    'internal: a changed object of a proposal, with the owners that it would get';

CREATE FUNCTION risk_alert_internal._merge(base jsonb, proposed jsonb, present jsonb, proposer name,
                                           OUT definition jsonb, OUT conflict text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH unit AS MATERIALIZED (
        SELECT kind, name, COALESCE(n.place, 1000000 + p.place) AS place, p.object AS proposed, n.object AS present,
               p.content IS DISTINCT FROM b.content AND p.content IS DISTINCT FROM n.content AS ours,
               n.content IS DISTINCT FROM b.content AND p.content IS DISTINCT FROM n.content AS theirs
          FROM risk_alert_internal._objects(base) b
          FULL JOIN risk_alert_internal._objects(proposed) p USING (kind, name, status)
          FULL JOIN risk_alert_internal._objects(present) n USING (kind, name, status)
    ), used (name, ours, expression) AS (
        SELECT u.name, u.ours, string #>> '{}'
          FROM unit u, jsonb_each(CASE WHEN u.kind = 'setting' THEN NULL WHEN u.ours THEN u.proposed ELSE u.present END) e,
               jsonb_path_query(e.value, '$[*]') string
         WHERE (u.ours OR u.theirs)
           AND e.key IN ('condition', 'aggregate', 'filter', 'inputs', 'match', 'entity_sql', 'lookup_sql', 'since',
                         'former_condition', 'reason', 'order_by')
    ), merged AS (
        SELECT u.kind, u.name, u.place,
               CASE WHEN NOT u.ours THEN u.present WHEN u.kind IN ('setting', 'limit', 'sanction') THEN u.proposed
                    ELSE risk_alert_internal._with_owners(u.proposed, u.present, proposer) END AS object
          FROM unit u
    )
    SELECT '{"features": [], "rules": []}'
           || (SELECT jsonb_object_agg(m.name, m.object) FROM merged m WHERE m.kind = 'setting' AND m.object IS NOT NULL)
           || COALESCE((SELECT jsonb_object_agg(k.kind || 's', k.objects)
                          FROM (SELECT m.kind, jsonb_agg(m.object ORDER BY m.place) AS objects FROM merged m
                                 WHERE m.kind <> 'setting' AND m.object IS NOT NULL GROUP BY m.kind) k), '{}'),
           (SELECT string_agg(DISTINCT format('%s "%s"', u.kind, u.name), ', ') FROM unit u
             WHERE u.ours AND u.theirs
                OR (u.ours OR u.theirs) AND u.kind IN ('reference', 'feature', 'model')
                   AND EXISTS (SELECT FROM used e WHERE e.ours <> u.ours AND risk_alert_internal._mentions(e.expression, u.name)))
$$;
COMMENT ON FUNCTION risk_alert_internal._merge(jsonb, jsonb, jsonb, name) IS
    'internal: the present definition with the changes from base to proposed, and the objects that conflict';
