-- Country embargoes: rules that check the country of an IBAN, a BIC or a column against a list that the firm keeps.

CREATE FUNCTION risk_alert.iban_country(iban text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.substring(risk_alert.identifier_key(iban) COLLATE "C", '^(?:IBAN)?([A-Z]{2})[0-9]{2}') COLLATE "default";
COMMENT ON FUNCTION risk_alert.iban_country(text) IS
    'returns the two-letter code of an IBAN''s country; NULL if the text does not begin like an IBAN';
REVOKE ALL ON FUNCTION risk_alert.iban_country(text) FROM PUBLIC;

CREATE FUNCTION risk_alert.bic_country(bic text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.substr(risk_alert_internal._bic_key(bic), 5, 2);
COMMENT ON FUNCTION risk_alert.bic_country(text) IS 'returns the two-letter code of a BIC''s country; NULL if the text is no BIC';
REVOKE ALL ON FUNCTION risk_alert.bic_country(text) FROM PUBLIC;

-- Returns the entries of a list that are not country codes, and SQL that corrects them.  A list compares texts exactly,
-- so "Iran" or "ir" would silently match nothing.  An entry whose country is not known is not removed, since that would
-- end its embargo unnoticed.
CREATE FUNCTION risk_alert_internal._uncoded_countries(list text, OUT entries text, OUT remedy text)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(quote_literal(e.value), ', '),
           concat_ws(' -- ',
               string_agg(format('SELECT risk_alert.list_add(%1$L, %2$L); SELECT risk_alert.list_remove(%1$L, %3$L)', $1, e.code, e.value),
                          '; ') FILTER (WHERE e.code IS NOT NULL),
               'Replace these by their codes: ' || string_agg(quote_literal(e.value), ', ') FILTER (WHERE e.code IS NULL))
      FROM (SELECT l.value, c.code FROM risk_alert.list_entries l, risk_alert.country_code(l.value) c (code)
             WHERE l.list = $1 AND l.value IS DISTINCT FROM c.code ORDER BY 1 LIMIT 20) e
$$;
COMMENT ON FUNCTION risk_alert_internal._uncoded_countries(text) IS 'internal: the entries of a list that are no country codes';

-- Returns the parts of check c for its embargo.  The fields that it searches for countries can be those of other calls with the
-- same name, among "checks".
CREATE FUNCTION risk_alert_internal._embargo_parts(c jsonb, id text, party text, checks jsonb)
    RETURNS SETOF risk_alert_internal._sanctions_part
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    operands CONSTANT text[] := ARRAY(SELECT risk_alert_internal._event_operand(c ->> a) || '::text' FROM unnest('{iban,bic,country}'::text[]) a);
    -- a hit's name begins with the payee or the account, since a hit cannot be cleared if that part is empty
    payee CONSTANT text := format('concat_ws('', '', %s, %s)', COALESCE('NULLIF(' || party || ', '''')', 'NULL::text'),
                                  COALESCE('NULLIF(' || operands[1] || ', '''')', 'NULL::text'));
    listed text;
    unknown text;
BEGIN
    -- Payments whose country cannot be determined are reviewed.  Domestic account numbers and bank codes in the IBAN and BIC
    -- columns are exempt, since they have no country.
    SELECT string_agg(format('risk_alert.in_list(%L, risk_alert.%s(%s))', c ->> 'embargo', p.code, p.operand), ' OR '),
           string_agg(format('%1$s ~ %2$L AND risk_alert.%3$s(%1$s) IS NULL', p.operand, p.pattern, p.code), ' OR ')
      INTO listed, unknown
      FROM unnest('{iban_country,bic_country,country_code}'::text[], operands,
                  ARRAY['[^ -~]|(^|[^A-Za-z0-9])[A-Za-z]{2}[0-9]{2} ?[A-Za-z0-9]{4}', '[^ 0-9-]', '[^ ]']) p (code, operand, pattern)
     WHERE p.operand IS NOT NULL;
    RETURN QUERY
        SELECT id || '_embargo', v.name, true, risk_alert_internal._cause_match(c, v.name, v.cause, VARIADIC v.hit), NULL,
               format(CASE WHEN cardinality(array_remove(operands, NULL)) > 1 THEN '(%s)' ELSE '%s' END || ' AND %I.entry IS NOT NULL', v.test, v.name),
               v.decision, v.severity, v.reason
          FROM (VALUES (id || '_embargo', 'embargo', payee || operands[2:], listed, c ->> 'decision', 'critical', 'the country is under an embargo'),
                       (id || '_embargo_unknown', 'country', party || operands, unknown, 'review', 'medium',
                        'the country is not known, so it cannot be checked for an embargo')) v (name, cause, hit, test, decision, severity, reason)
         WHERE v.test IS NOT NULL;

    -- only three countries are looked up; a field with more is reviewed
    RETURN QUERY
        SELECT id || f.suffix, r, true, risk_alert_internal._cause_match(o, r, 'embargo', operand), NULL,
               format('%1$s <> ''{}'' AND (%2$s OR cardinality(%1$s) > 3) AND %3$I.entry IS NOT NULL', named,
                      (SELECT string_agg(format('risk_alert.in_list(%L, (%s)[%s])', c ->> 'embargo', named, n), ' OR ') FROM generate_series(1, 3) n), r),
               'review', 'high', 'a country under an embargo is mentioned'
          FROM jsonb_array_elements(checks) o, (VALUES ('address', '_address'), ('party', ''), ('free_text', '_text')) f (argument, suffix),
               concat(id, f.suffix, '_country') r, concat(risk_alert_internal._event_operand(o ->> f.argument), '::text') operand,
               format('risk_alert.countries_in(%s)', operand) named
         WHERE COALESCE(o ->> 'adds_to', o ->> 'name') = id AND o ? f.argument AND NOT (f.argument = 'party' AND o @> '{"customers": true}')
           AND COALESCE(c ->> 'version', '0.7') >= '0.6'
         ORDER BY r COLLATE "C";
END
$$;
COMMENT ON FUNCTION risk_alert_internal._embargo_parts(jsonb, text, text, jsonb) IS 'internal: the references and rules of an embargo';
