-- Finds the thresholds in the stored condition of a rule, and replaces them.  A stored condition has each operation in
-- parentheses, so its outermost operator is the only one outside of any.

-- This is only a marker: tune_rules() looks for a call of it in the text of a rule's condition.
CREATE FUNCTION risk_alert.fixed_thresholds() RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN true;
COMMENT ON FUNCTION risk_alert.fixed_thresholds() IS
    'returns true. In the condition of a rule, it says that a law or a scheme sets the thresholds, so tune_rules() leaves the rule alone';
REVOKE ALL ON FUNCTION risk_alert.fixed_thresholds() FROM PUBLIC;

-- Splits an expression at those of the given operators that are outside parentheses.  Returns operands and
-- operators in turn, or only the expression if there is no such operator.
CREATE FUNCTION risk_alert_internal._split_at(expression text, operators text[]) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
AS $$
DECLARE
    parts text[] := '{""}';
    depth int := 0;
    outside int := 0;       -- tokens that are in no parentheses
    token text;
BEGIN
    FOR token IN SELECT m[1] FROM regexp_matches(expression, '''[^'']*''|"[^"]*"|[][()]|\s+|[^][()''"\s]+', 'g') m LOOP
        outside := outside + (depth = 0)::int;
        depth := depth + CASE WHEN token IN ('(', '[', 'CASE') THEN 1 WHEN token IN (')', ']', 'END') THEN -1 ELSE 0 END;
        IF depth = 0 AND token = ANY (operators) THEN
            parts := parts || ARRAY[token, ''];
        ELSE
            parts[cardinality(parts)] := parts[cardinality(parts)] || token;
        END IF;
    END LOOP;
    IF outside = 1 AND starts_with(expression, '(') THEN
        RETURN risk_alert_internal._split_at(substr(expression, 2, length(expression) - 2), operators);
    END IF;
    RETURN ARRAY(SELECT btrim(p) FROM unnest(parts) p);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._split_at(text, text[]) IS 'internal: splits a stored expression at its outermost operators';

CREATE FUNCTION risk_alert_internal._number_in(expression text) RETURNS float8
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.substring(expression, '^[('']*(-?[0-9]{1,15}(?:[.][0-9]{1,30})?)'
                                            '(?:[)'']|::(?:numeric|integer|bigint|smallint|real|double precision))*$')::float8;
COMMENT ON FUNCTION risk_alert_internal._number_in(text) IS 'internal: the value of a stored constant that is a number, or NULL';

-- Recognizes "a > 5", "a > 5 * b" and "a > b + 5 * c", with any of the four comparisons.  "value" is the expression that is
-- compared with the number, and "template" the condition with %s in its place.
CREATE FUNCTION risk_alert_internal._threshold_of(condition text, OUT operand text, OUT operator text, OUT number float8,
                                                  OUT value text, OUT template text)
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    sides text[] := risk_alert_internal._split_at(condition, '{>,>=,<,<=}');
    terms text[];
    factors text[];
    base text;
    unit text;
BEGIN
    IF cardinality(sides) <> 3 OR cardinality(risk_alert_internal._split_at(condition, '{OR,AND,NOT}')) > 1 THEN
        RETURN;
    ELSIF risk_alert_internal._number_in(sides[1]) IS NOT NULL THEN
        sides := ARRAY[sides[3], translate(sides[2], '<>', '><'), sides[1]];
    END IF;
    operand := sides[1];
    operator := sides[2];
    number := risk_alert_internal._number_in(sides[3]);
    IF number IS NOT NULL THEN
        value := format('(%s)::float8', operand);
    ELSE
        terms := risk_alert_internal._split_at(sides[3], '{+}');
        base := CASE cardinality(terms) WHEN 3 THEN terms[1] END;
        factors := risk_alert_internal._split_at(CASE WHEN base IS NULL THEN sides[3] ELSE terms[3] END, '{*}');
        IF cardinality(factors) = 3 AND risk_alert_internal._number_in(factors[1]) IS NULL THEN
            factors := ARRAY[factors[3], '*', factors[1]];
        END IF;
        unit := factors[3];
        number := CASE WHEN cardinality(factors) = 3 AND condition !~ '::(interval|money)' THEN risk_alert_internal._number_in(factors[1]) END;
        value := format('CASE WHEN (%1$s)::float8 > 0 THEN ((%2$s)::float8%3$s) / (%1$s)::float8 WHEN %4$s THEN %5$s1e30 END',
                        unit, operand, ' - (' || base || ')::float8', condition, CASE WHEN operator ^@ '<' THEN '-' END);
    END IF;
    template := concat(replace(concat(operand, ' ', operator, ' ', base || ' + '), '%', '%%'), '%s', ' * ' || replace(unit, '%', '%%'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._threshold_of(text) IS 'internal: the threshold in one comparison of a stored condition';

-- Splits a condition at AND, and returns each part with its threshold.  "number" is NULL if the part has no threshold
-- to tune.  That includes the two bounds of a range, "amount < 0", which only selects refunds, and "n > 1" if it guards
-- a division by "n - 1".
CREATE FUNCTION risk_alert_internal._thresholds(condition text)
    RETURNS TABLE (place bigint, part text, number float8, is_upper bool, is_strict bool, value text, template text)
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT p.n, p.part,
           CASE WHEN count(*) FILTER (WHERE t.operator ^@ '<') OVER same * count(*) FILTER (WHERE t.operator ^@ '>') OVER same = 0
                     AND (t.number <> 0 OR t.operator ^@ '>')
                AND NOT EXISTS (SELECT FROM regexp_matches(condition, ' [/%] (.*?)(?= AND |$)', 'g') d (divisor)
                                 WHERE strpos(d.divisor[1], t.operand) > 0) THEN t.number END,
           t.operator ^@ '<', t.operator IN ('<', '>'), t.value, t.template
      FROM unnest(risk_alert_internal._split_at(condition, '{AND}')) WITH ORDINALITY p (part, n),
           risk_alert_internal._threshold_of(p.part) t
     WHERE p.n % 2 = 1 WINDOW same AS (PARTITION BY t.operand) ORDER BY p.n
$$;
COMMENT ON FUNCTION risk_alert_internal._thresholds(text) IS 'internal: the parts of a stored condition, with their thresholds';
