-- The names in a pack's expressions and reasons: finding them, and replacing them by those of a stream.
--
-- Each text is split into names and the text between them, and all names are replaced in one pass.  So literals stay
-- as they are, and two columns can be swapped.  The context of a text decides what a name in it means:
--
--   condition, reason   a feature or model, else a column of the event
--   nested              in a feature with "last": another feature, else a column of the window's row
--   row                 in any other feature: a column of the window's row
--   match               in a reference: a column of the event
--   entity              in a feature's entity or lookup: a column
--   subject             in a rule's entity: a column
--
-- An expression in a reason has the context condition.

CREATE FUNCTION risk_alert_internal._split_expression(expressions text)
    RETURNS TABLE (before text, written text, qualifier text, name text)
    LANGUAGE c STABLE STRICT PARALLEL SAFE ROWS 5 AS 'MODULE_PATHNAME', 'ra_split_expression';
COMMENT ON FUNCTION risk_alert_internal._split_expression(text) IS
    'internal: the names in a list of expressions, each with the text before it';

CREATE FUNCTION risk_alert_internal._has_several_values(expressions text) RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_has_several_values';
COMMENT ON FUNCTION risk_alert_internal._has_several_values(text) IS
    'internal: whether a text is a list of expressions or a row, and not a single value';

-- Splits a reason into names and the text between them, following the syntax of src/rules/parse/reason.c.  In
-- {a.b}, a is a qualifier only if it is "event" or a reference. {(...)} is split as an expression, so its names are
-- written without braces.
CREATE FUNCTION risk_alert_internal._split_reason(reason text, objects jsonb)
    RETURNS TABLE (before text, written text, qualifier text, name text)
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE ROWS 5
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
AS $$
DECLARE
    piece record;
    parts text[];
BEGIN
    FOR piece IN SELECT * FROM risk_alert_internal._scan_reason(reason) LOOP
        IF piece.placeholder LIKE '(%)' THEN
            RETURN QUERY SELECT '{', '', NULL::text, NULL::text;
            RETURN QUERY SELECT * FROM risk_alert_internal._split_expression(piece.placeholder);
            RETURN QUERY SELECT '}', '', NULL::text, NULL::text;
            CONTINUE;
        END IF;
        name := btrim(piece.placeholder);
        before := CASE WHEN name IS NULL THEN piece.written ELSE '' END;
        written := CASE WHEN name IS NULL THEN '' ELSE piece.written END;
        parts := CASE WHEN name ~ '^(event\.)?"' OR objects -> 'reference' ? split_part(name, '.', 1) AND name ~ '\.'
                      THEN parse_ident(name)
                      WHEN name ~ '^event\.' THEN ARRAY['event', substr(name, 7)]
                      ELSE ARRAY[name] END;
        qualifier := parts[cardinality(parts) - 1];
        name := parts[cardinality(parts)];
        RETURN NEXT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._split_reason(text, jsonb) IS
    'internal: the names in a reason, each with the text before it';

-- Indexes a pack's objects by kind and name: {"rule": {name: definition, ...}, "feature": ..., "reference": ...,
-- "model": ...}
CREATE FUNCTION risk_alert_internal._pack_objects(pack jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_object_agg(kind, (
               SELECT COALESCE(jsonb_object_agg(
                          CASE kind WHEN 'feature' THEN risk_alert_internal._identifier(kind, e ->> 'name')::text
                                    ELSE e ->> 'name' END,
                          CASE WHEN kind = 'feature' THEN jsonb_build_object('lookup', e -> 'entity') || e
                               ELSE e END), '{}')
                 FROM jsonb_array_elements(pack -> (kind || 's')) e WHERE e ? 'name'))
      FROM unnest('{rule,feature,reference,model}'::text[]) kind
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_objects(jsonb) IS 'internal: the objects of a pack, by kind and name';

-- Returns a row for each name in the expressions of one object, in order.  "used_kind" is NULL for text that names
-- nothing in the pack.  For a feature that reads another stream, only the lookup is searched, since the rest is about
-- that stream's table.
CREATE FUNCTION risk_alert_internal._pack_pieces(objects jsonb, kind text, object jsonb)
    RETURNS TABLE (attribute text, context text, n bigint, before text, written text, of_event bool, used_kind text,
                   used text)
    LANGUAGE sql STABLE STRICT PARALLEL SAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH texts (attribute, context) AS MATERIALIZED (
        SELECT t.attribute, CASE WHEN t.context = 'row' AND object ? 'last' THEN 'nested' ELSE t.context END
          FROM (VALUES ('rule', 'condition', 'condition'), ('rule', 'reason', 'reason'), ('rule', 'entity', 'subject'),
                       ('feature', 'entity', 'entity'), ('feature', 'lookup', 'entity'),
                       ('feature', 'aggregate', 'row'), ('feature', 'filter', 'row'), ('feature', 'since', 'row'),
                       ('reference', 'match', 'match'), ('reference', 'order_by', 'match'))
               t (of_kind, attribute, context)
         WHERE t.of_kind = kind AND object ? t.attribute
           AND (kind <> 'feature' OR NOT object ? 'source' OR t.attribute = 'lookup')
           AND (t.attribute <> 'since' OR risk_alert_internal._calendar_length(object ->> 'since') IS NULL)
    )
    SELECT t.attribute, CASE WHEN t.context = 'reason' AND p.written !~ '^[{]' THEN 'condition' ELSE t.context END, p.n,
           CASE WHEN p.n = 1 AND t.attribute = 'order_by' THEN substr(p.before, length('ORDER BY ') + 1)
                ELSE p.before END,
           p.written, p.qualifier IS NOT DISTINCT FROM 'event', k.used_kind,
           CASE k.used_kind WHEN 'reference' THEN p.qualifier ELSE p.name END
      FROM texts t
     CROSS JOIN LATERAL (
            SELECT * FROM risk_alert_internal._split_reason(object ->> t.attribute, objects) WITH ORDINALITY
             WHERE t.context = 'reason'
            UNION ALL
            SELECT * FROM risk_alert_internal._split_expression(
                              CASE t.attribute WHEN 'order_by' THEN 'ORDER BY ' ELSE '' END || (object ->> t.attribute))
                          WITH ORDINALITY
             WHERE t.context <> 'reason') p (before, written, qualifier, name, n)
     CROSS JOIN LATERAL (
            SELECT CASE WHEN p.qualifier = 'event' THEN 'column'
                        WHEN objects -> 'reference' ? p.qualifier THEN 'reference'
                        WHEN p.qualifier IS NOT NULL OR p.name IS NULL THEN NULL
                        WHEN t.context IN ('condition', 'reason') AND objects -> 'model' ? p.name THEN 'model'
                        WHEN t.context IN ('condition', 'reason') AND objects -> 'feature' ? p.name
                             OR t.context = 'nested' AND NOT objects -> 'feature' -> p.name ? 'last' THEN 'feature'
                        ELSE 'column' END) k (used_kind)
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_pieces(jsonb, text, jsonb) IS
    'internal: the names in the texts of a pack''s rule, feature or reference, and what they stand for';

-- Returns everything that each rule needs, directly or indirectly.  "kind" is column, feature, reference, model, stream
-- (the source of a feature) or table (of a reference).  Two flags limit what a column can be mapped to.
--
-- "plain": hops() follows the column, so it cannot be an expression.
--
-- "compared": a feature compares its rows with event.column, so it cannot come from a reference, which features cannot
-- read.
--
-- Apart from hops(), only a feature with "last" can have event.column in its aggregate.
CREATE FUNCTION risk_alert_internal._pack_needs(objects jsonb)
    RETURNS TABLE (rule text, kind text, name text, plain bool, compared bool)
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH RECURSIVE uses (kind, name, used_kind, used, plain, compared) AS MATERIALIZED (
        SELECT k.key, o.key, u.*
          FROM jsonb_each(objects - 'model') k, jsonb_each(k.value) o,
               LATERAL (SELECT p.used_kind, p.used,
                               bool_or(p.of_event AND p.attribute = 'aggregate' AND p.context = 'row') OVER ()
                                   AND p.attribute <> 'filter',
                               p.of_event AND p.context IN ('row', 'nested')
                          FROM risk_alert_internal._pack_pieces(objects, k.key, o.value) p
                         WHERE p.used_kind IS NOT NULL
                        UNION
                        SELECT 'stream', o.value ->> 'source', false, false
                         WHERE k.key = 'feature' AND o.value ? 'source'
                        UNION
                        SELECT 'table', o.value ->> 'table', false, false WHERE k.key = 'reference') u
    ), needs (rule, kind, name, plain, compared) AS (
        SELECT u.name, u.used_kind, u.used, u.plain, u.compared FROM uses u WHERE u.kind = 'rule'
        UNION
        SELECT n.rule, u.used_kind, u.used, u.plain, u.compared FROM needs n JOIN uses u USING (kind, name)
    )
    SELECT * FROM needs
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_needs(jsonb) IS
    'internal: all that each rule of a pack uses, directly or through features and references';

-- Returns the text that replaces a pack's column, given the expression that it is mapped to.  Column names are
-- qualified, so that a feature of the same name cannot take their place.  Returns NULL for a constant in a rule's
-- entity, where none is allowed.
CREATE FUNCTION risk_alert_internal._mapped_column(expression text, context text, of_event bool, relation regclass)
    RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH piece AS (
        SELECT * FROM risk_alert_internal._split_expression(expression) WITH ORDINALITY p (before, written, qualifier, name, n)
    ), whole AS (
        SELECT bool_and(before = '') AS is_name, count(name) = 0 AS is_constant,
               string_agg(before || CASE WHEN name IS NULL OR qualifier IS NOT NULL OR context IN ('entity', 'subject') THEN ''
                                         WHEN of_event OR context IN ('condition', 'reason', 'match') THEN 'event.'
                                         ELSE risk_alert_internal._qualified(relation) || '.' END || written,
                          '' ORDER BY n) AS qualified
          FROM piece
    )
    SELECT CASE
           WHEN context = 'reason' THEN format(CASE WHEN is_name THEN '{%s}' ELSE '{(%s)}' END, qualified)
           WHEN context = 'subject' AND is_constant THEN NULL
           WHEN is_name THEN qualified || ' '
           ELSE '(' || qualified || ')' END
      FROM whole
$$;
COMMENT ON FUNCTION risk_alert_internal._mapped_column(text, text, bool, regclass) IS
    'internal: what replaces a pack''s column in a text, given the expression that it is mapped to';

-- Rewrites a pack's object in the stream's names.  "columns" has the expression for each of the pack's columns, and
-- "features" the stream's name for each feature.  A rule loses its entity if a part of that is a constant or a
-- "hidden" column.  In a reason, a hidden column becomes "?".
CREATE FUNCTION risk_alert_internal._mapped_object(objects jsonb, kind text, object jsonb, columns jsonb,
                                                   features jsonb, hidden text[], relation regclass) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_strip_nulls(object || COALESCE(jsonb_object_agg(t.attribute, t.mapped), '{}'))
      FROM (SELECT p.attribute,
                   CASE WHEN bool_and(r.name IS NOT NULL) THEN string_agg(p.before || r.name, '' ORDER BY p.n) END
              FROM risk_alert_internal._pack_pieces(objects, kind, object) p,
                   LATERAL (SELECT CASE p.used_kind
                       WHEN 'column' THEN CASE
                           WHEN kind <> 'rule' OR p.attribute = 'condition' OR p.used <> ALL (hidden)
                           THEN risk_alert_internal._mapped_column(columns ->> p.used, p.context, p.of_event, relation)
                           WHEN p.context = 'reason' THEN '?' END
                       WHEN 'feature' THEN format(CASE p.context WHEN 'reason' THEN '{%I}' ELSE '%I ' END,
                                                  features ->> p.used)
                       ELSE p.written END) r (name)
             GROUP BY p.attribute) t (attribute, mapped)
$$;
COMMENT ON FUNCTION risk_alert_internal._mapped_object(jsonb, text, jsonb, jsonb, jsonb, text[], regclass) IS
    'internal: a pack''s rule, feature or reference with the names of a stream';
