-- What stored expressions and reasons use.  Ask these functions, and do not match patterns against
-- the texts.  They look nothing up and take no locks; see src/rules/text/scanner.c.

-- Returns the terms of an expression.  "kind" is column (also for a feature or model), call, cast, collation,
-- operator, string or other.  "written" is the term's text; that of a call includes the arguments, whose terms
-- follow it.  "qualifier" and "name" are the last two parts of a name, without quotes; for a string, "name" is its
-- value.  "arguments" has the texts of a call's arguments, and "parameters" their names or empty strings.
CREATE FUNCTION risk_alert_internal._expression_terms(expression text)
    RETURNS TABLE (place int, kind text, written text, qualifier text, name text, arguments text[],
                   parameters text[])
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE ROWS 10 AS 'MODULE_PATHNAME', 'ra_expression_terms';
COMMENT ON FUNCTION risk_alert_internal._expression_terms(text) IS
    'internal: the names, calls and other terms of a stored expression, list or sort order';

CREATE FUNCTION risk_alert_internal._expression_list(list text) RETURNS text[]
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_expression_list';
COMMENT ON FUNCTION risk_alert_internal._expression_list(text) IS
    'internal: the expressions of a list';

CREATE FUNCTION risk_alert_internal._scan_reason(reason text)
    RETURNS TABLE (written text, placeholder text)
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE ROWS 5 AS 'MODULE_PATHNAME', 'ra_scan_reason';
COMMENT ON FUNCTION risk_alert_internal._scan_reason(text) IS
    'internal: the literal texts of a reason, and its placeholders with what is in their braces';

CREATE FUNCTION risk_alert_internal._expression_names(VARIADIC expressions text[]) RETURNS text[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT concat(quote_ident(t.qualifier) || '.', quote_ident(t.name))
                   FROM unnest(expressions) e, risk_alert_internal._expression_terms(e) t
                  WHERE t.kind = 'column')
$$;
COMMENT ON FUNCTION risk_alert_internal._expression_names(text[]) IS
    'internal: the columns, features and models that expressions read, such as {n,event."Id"}';

CREATE FUNCTION risk_alert_internal._expression_tokens(expression text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT CASE t.kind WHEN 'operator' THEN t.name ELSE t.written END
                   FROM risk_alert_internal._expression_terms(expression) t
                  WHERE t.kind <> 'cast' AND t.written NOT IN ('(', ')'))
$$;
COMMENT ON FUNCTION risk_alert_internal._expression_tokens(text) IS
    'internal: the terms of a stored expression in their order, without casts and parentheses';

-- Cuts an expression into one piece for each term, up to the next term.  "depth" counts the parentheses around the term.
CREATE FUNCTION risk_alert_internal._expression_pieces(expression text)
    RETURNS TABLE (place int, kind text, qualifier text, name text, depth int, piece text)
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    t record;
    size int;
BEGIN
    depth := 0;
    expression := ltrim(expression);
    FOR t IN SELECT x.*, lead(x.written) OVER (ORDER BY x.place) AS next FROM risk_alert_internal._expression_terms(expression) x LOOP
        size := strpos(expression, t.written) - 1 + CASE t.kind WHEN 'call' THEN strpos(t.written, '(') ELSE length(t.written) END;
        size := COALESCE(size + strpos(substr(expression, size + 1), t.next) - 1, length(expression));
        place := t.place; kind := t.kind; qualifier := t.qualifier; name := t.name;
        piece := left(expression, size);
        RETURN NEXT;
        expression := substr(expression, size + 1);
        depth := depth + CASE WHEN t.kind = 'call' OR t.written = '(' THEN 1 WHEN t.written = ')' THEN -1 ELSE 0 END;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._expression_pieces(text) IS 'internal: the terms of an expression, with all of its text';

-- An expression with OR, BETWEEN or CASE outside parentheses is a single conjunct.
CREATE FUNCTION risk_alert_internal._conjuncts(expression text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT rtrim(string_agg(p.piece, '' ORDER BY p.place))
                   FROM (SELECT t.*, count(*) FILTER (WHERE t.word = 'and') OVER (ORDER BY t.place) AS n,
                                bool_or(t.word IN ('or', 'between', 'case')) OVER () IS TRUE AS is_whole
                           FROM (SELECT *, CASE WHEN (depth, kind) = (0, 'other') THEN name END AS word
                                   FROM risk_alert_internal._expression_pieces(expression)) t) p
                  WHERE p.is_whole OR p.word IS DISTINCT FROM 'and'
                  GROUP BY CASE WHEN NOT p.is_whole THEN p.n END ORDER BY min(p.place))
$$;
COMMENT ON FUNCTION risk_alert_internal._conjuncts(text) IS 'internal: the conditions that AND joins in an expression';

CREATE FUNCTION risk_alert_internal._expression_outline(expression text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(CASE WHEN t.kind = 'string' THEN t.written ELSE concat(NULLIF(t.qualifier, 'event') || '.', t.name) END, ' ' ORDER BY t.place)
      FROM risk_alert_internal._expression_terms(expression) t WHERE t.kind <> 'cast' AND t.written NOT IN ('(', ')', '[', ']')
$$;
COMMENT ON FUNCTION risk_alert_internal._expression_outline(text) IS
    'internal: an expression without what its canonical form may add or remove: casts, parentheses and "event."';

CREATE FUNCTION risk_alert_internal._first_name(expression text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN (SELECT t.name FROM risk_alert_internal._expression_terms(expression) t WHERE t.place = 1);
COMMENT ON FUNCTION risk_alert_internal._first_name(text) IS
    'internal: the function, column or keyword with which an expression begins';

CREATE FUNCTION risk_alert_internal._calls(expression text, VARIADIC functions text[]) RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert_internal._expression_terms(expression) t
                    WHERE t.kind = 'call' AND t.qualifier = 'risk_alert' AND t.name = ANY (functions))
$$;
COMMENT ON FUNCTION risk_alert_internal._calls(text, text[]) IS
    'internal: does a stored expression call one of these functions of the extension?';

-- "string" may be any text of a definition: an expression, a reason, or a name without quotes.
CREATE FUNCTION risk_alert_internal._mentions(string text, name text) RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN strpos(string, name) > 0 OR strpos(string, quote_ident(name)) > 0 THEN EXISTS (
        SELECT FROM (SELECT string
                      UNION ALL
                     SELECT r.placeholder FROM risk_alert_internal._scan_reason(string) r) p (part)
          LEFT JOIN risk_alert_internal._expression_terms(p.part) t ON true
         WHERE $2 IN (p.part, t.name, t.qualifier) OR $2 = ANY (string_to_array(p.part, '.')))
    ELSE false END
$$;
COMMENT ON FUNCTION risk_alert_internal._mentions(text, text) IS
    'internal: does a text of a definition have this name, in whatever role?';

CREATE FUNCTION risk_alert_internal._mentions_reference(reference name, VARIADIC expressions text[])
    RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM unnest(expressions) e, risk_alert_internal._expression_terms(e) t
                    WHERE strpos(e, quote_ident(reference) || '.') > 0
                      AND t.kind = 'column' AND t.qualifier = reference)
$$;
COMMENT ON FUNCTION risk_alert_internal._mentions_reference(name, text[]) IS
    'internal: does one of the canonical expressions use the reference?';

CREATE FUNCTION risk_alert_internal._list_arguments(expression text, OUT list text,
                                                    OUT argument text) RETURNS SETOF record
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT l.name, c.arguments[3 - list_place]
          FROM risk_alert_internal._expression_terms(expression) c,
               COALESCE(array_position(c.parameters, 'list'), 1) list_place,
               risk_alert_internal._expression_terms(c.arguments[list_place]) l
         WHERE (c.kind, c.qualifier, c.name) = ('call', 'risk_alert', 'in_list')
           AND (l.place, l.kind) = (1, 'string');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_arguments(text) IS
    'internal: the lists that an expression names by a literal, and what it looks up in them';
