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

CREATE FUNCTION risk_alert_internal._add_embargo_rules(stream text, id text, embargo text, party text, iban text, bic text,
                                                       country text, customers bool, decision text, status text, entity text, path text)
    RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wrong record := risk_alert_internal._uncoded_countries(embargo);
    functions CONSTANT text[] := '{iban_country,bic_country,country_code}';
    operands CONSTANT text[] := ARRAY(SELECT risk_alert_internal._event_operand(a) || '::text' FROM unnest(ARRAY[iban, bic, country]) a);
    -- a hit's name begins with the payee or the account, since a hit cannot be cleared if that part is empty
    payee CONSTANT text := format('concat_ws('', '', %s, %s)', COALESCE('NULLIF(' || party || ', '''')', 'NULL::text'),
                                  COALESCE('NULLIF(' || operands[1] || ', '''')', 'NULL::text'));
BEGIN
    IF num_nonnulls(iban, bic, country) = 0 AND NOT EXISTS (
        SELECT FROM risk_alert.stream_references r WHERE r.stream = $1 AND r.reference IN (id || '_text', id || '_address')) THEN
        RAISE invalid_parameter_value USING MESSAGE = 'no column was given for the embargo',
            HINT = 'Pass at least one of the arguments iban, bic, country, address and free_text.';
    ELSIF NOT EXISTS (SELECT FROM risk_alert.list_entries l WHERE l.list = embargo) THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('list "%s" is empty or does not exist', embargo),
            DETAIL = 'An embargo needs a list of two-letter country codes, which you keep yourself.',
            HINT = 'Make it with risk_alert.create_list() and risk_alert.list_add().';
    ELSIF wrong.entries IS NOT NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = format('list "%s" has entries that are no country codes', embargo),
            DETAIL = format('These are not two-letter codes in capitals: %s.', wrong.entries), HINT = wrong.remedy;
    ELSIF customers AND NOT EXISTS (SELECT FROM risk_alert.sanctions_lists) THEN
        RAISE WARNING 'stored customers are not checked for the embargo until a sanctions list is loaded'
            USING HINT = format('SELECT * FROM risk_alert.rescan(%L, as_of => now()) -- now, and after each change of the list', stream);
    END IF;
    IF num_nonnulls(iban, bic, country) = 0 THEN
        RETURN;
    END IF;
    PERFORM risk_alert_internal._add_cause_reference(stream, id || '_embargo', 'embargo', payee || operands[2:], customers, path);
    RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id || '_embargo', NULL,
        (SELECT '(' || string_agg(format('risk_alert.in_list(%L, risk_alert.%s(%s))', embargo, p.code, p.operand), ' OR ') || ')'
           FROM unnest(functions, operands) p (code, operand) WHERE p.operand IS NOT NULL)
        || format(' AND %I.entry IS NOT NULL', id || '_embargo'),
        decision, 'critical', 'the country is under an embargo', status, entity, path);

    PERFORM risk_alert_internal._add_cause_reference(stream, id || '_embargo_unknown', 'country', party || operands, customers, path);

    -- Review payments whose country cannot be determined.  Domestic account numbers and bank codes in the IBAN and
    -- BIC columns are exempt, since they have no country.
    RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id || '_embargo_unknown', NULL,
        (SELECT '(' || string_agg(format('(%1$s ~ %2$L AND risk_alert.%3$s(%1$s) IS NULL)', p.operand, p.pattern, p.code), ' OR ') || ')'
           FROM unnest(functions, operands, ARRAY['[^ -~]|(^|[^A-Za-z0-9])[A-Za-z]{2}[0-9]{2} ?[A-Za-z0-9]{4}',
                                                  '[^ 0-9-]', '[^ ]']) p (code, operand, pattern)
          WHERE p.operand IS NOT NULL) || format(' AND %I.entry IS NOT NULL', id || '_embargo_unknown'),
        'review', 'medium', 'the country is not known, so it cannot be checked for an embargo', status, entity, path);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_embargo_rules(text, text, text, text, text, text, text, bool, text, text, text, text) IS
    'internal: creates the rules of an embargo, and returns their names';
