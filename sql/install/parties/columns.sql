-- Which columns hold the parties of payments, such as cards, accounts and devices.  src/rules/load/rules/parties.c applies the
-- same rule.

-- Returns the columns that hold parties of a kind, which may be the name of any column.  If of_kind is NULL, it covers
-- the kinds that streams declare, the other columns that are entities of streams or features, and the kinds that have
-- had an action.
CREATE FUNCTION risk_alert_internal._party_columns(of_kind text)
    RETURNS TABLE (kind text, stream text, column_name text, reference name, attname name, type regtype, is_screened bool)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 5
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
BEGIN
    RETURN QUERY
        WITH declared AS (
            SELECT p.value AS kind, s.stream_id, p.key AS column_name, r.name AS reference,
                   COALESCE(r.relation, s.relation) AS relation, path[cardinality(path)]::name AS attname
              FROM risk_alert.stream s JOIN risk_alert.stream_option o USING (stream_id)
             CROSS JOIN jsonb_each_text(risk_alert_internal._parties(o.parties, o.party_kinds)) p
             CROSS JOIN parse_ident(p.key) path
              LEFT JOIN risk_alert.reference r ON r.stream_id = s.stream_id AND r.name = path[cardinality(path) - 1]
        ), kind (name) AS (
            SELECT of_kind
             UNION
            SELECT e.name::text COLLATE "default"
              FROM (SELECT o.stream_id, unnest(o.entity) FROM risk_alert.stream_option o
                     UNION
                    SELECT f.stream_id, unnest(f.lookup) FROM risk_alert.feature f WHERE f.lookup_sql IS NULL) e (stream_id, name)
             WHERE of_kind IS NULL
               AND e.name IS DISTINCT FROM (SELECT risk_alert_internal._currency_of(s.relation) FROM risk_alert.stream s WHERE s.stream_id = e.stream_id)
               AND (e.stream_id, e.name) NOT IN (SELECT d.stream_id, d.attname FROM declared d WHERE d.reference IS NULL)
             UNION
            SELECT a.subject FROM risk_alert.party_action a WHERE of_kind IS NULL AND a.action IN ('block', 'trust')
        ), party AS (
            SELECT * FROM declared d WHERE (d.kind = of_kind) IS NOT FALSE
             UNION
            SELECT k.name, s.stream_id, quote_ident(a.attname) COLLATE "default", NULL, s.relation, a.attname
              FROM kind k, risk_alert.stream s,
                   LATERAL (SELECT * FROM pg_attribute c WHERE c.attrelid = s.relation OFFSET 0) a     -- not the whole catalog
             WHERE a.attnum > 0 AND NOT a.attisdropped AND a.attname <> 'id'
               AND (a.attname = k.name OR EXISTS (SELECT FROM risk_alert.renamed_column n
                                                   WHERE (n.stream, n.column_name, n.former_name::text) = (s.name, a.attname, k.name)))
        )
        SELECT p.kind, s.name, p.column_name, p.reference, p.attname, risk_alert_internal._column_base_type(p.relation, p.attname)::regtype,
               (risk_alert_internal._denial_marks(s)).columns IS NOT NULL
          FROM party p JOIN risk_alert.stream s USING (stream_id) ORDER BY 1, 2, 3;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._party_columns(text) IS 'internal: party_columns(), with the types of the columns';

CREATE FUNCTION risk_alert.party_columns(kind text DEFAULT NULL) RETURNS TABLE (kind text, stream text, column_name text)
    LANGUAGE sql STABLE PARALLEL SAFE ROWS 5
BEGIN ATOMIC
    SELECT c.kind, c.stream, c.column_name FROM risk_alert_internal._party_columns(party_columns.kind) c;
END;
COMMENT ON FUNCTION risk_alert.party_columns(text) IS
    'returns the columns of all streams that hold parties of a kind, or of any kind. A column''s kind is the one that '
    'the stream''s `parties` give it, and also its name. See doc/parties.md';
REVOKE ALL ON FUNCTION risk_alert.party_columns(text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._as_type(value text, type regtype) RETURNS text
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    EXECUTE format('SELECT risk_alert_internal._fixed_text(risk_alert_internal._fixed_input($1, NULL::%s))', format_type(type, -1))
       INTO value USING value;
    RETURN value;
EXCEPTION WHEN data_exception THEN
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._as_type(text, regtype) IS 'internal: a value as a type spells it; NULL if the type cannot read it';

-- Returns the spelling under which the actions of a value are stored, given the types of the columns that hold it
CREATE FUNCTION risk_alert_internal._usual_spelling(what text, value text, types regtype[]) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    spelling text;
BEGIN
    IF length(value) > 1000 THEN
        RAISE program_limit_exceeded USING MESSAGE = format('the value of %s is longer than 1000 characters', what);
    END IF;
    SELECT CASE WHEN bool_and(t.typname = 'citext') THEN lower(value)
                WHEN bool_and(t.typname = 'bpchar') THEN rtrim(value)
                WHEN bool_or(t.typcategory = 'S') IS NOT FALSE THEN value
                ELSE min(risk_alert_internal._as_type(value, t.oid)) END
      INTO spelling FROM pg_type t WHERE t.oid = ANY (types::oid[]);
    IF spelling IS NULL THEN
        RAISE invalid_text_representation USING MESSAGE = format('"%s" is not a value of %s', left(value, 100), what),
            DETAIL = format('That has type %s.', types[1]);
    ELSIF 'inet'::regtype = ALL (types) AND spelling ~ '/' THEN
        RAISE feature_not_supported USING MESSAGE = format('"%s" is a network, not one party', spelling),
            HINT = 'Put networks on a list; see doc/lists.md.';
    END IF;
    RETURN spelling;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._usual_spelling(text, text, regtype[]) IS 'internal: checks a party''s value, and normalizes it';

CREATE FUNCTION risk_alert_internal._party_value(kind text, value text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    types regtype[];
    streams text[];
BEGIN
    PERFORM risk_alert_internal._not_null('kind,value', kind, value);
    SELECT array_agg(c.type), array_agg(c.stream) INTO types, streams FROM risk_alert_internal._party_columns(_party_value.kind) c;
    IF types IS NULL THEN
        RAISE undefined_object USING MESSAGE = format('no stream has parties of kind "%s"', left(kind, 100)),
            DETAIL = 'A kind is the name of a column other than id, or what a stream''s option "parties" calls it.',
            HINT = 'SELECT * FROM risk_alert.party_columns()';
    END IF;
    RETURN risk_alert_internal._usual_spelling(format('kind "%s"', kind), risk_alert_internal._as_gates_store(streams, value), types);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._party_value(text, text) IS 'internal: the usual spelling of a party; fails if there can be no such party';
