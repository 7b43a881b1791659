-- The unit and the currency of a stream's amount.
--
-- An amount in cents is converted by the expression that the stream has as its amount.  So alerts, reviews, figures and
-- messages have whole units, and need no conversion of their own.

CREATE FUNCTION risk_alert.major_units(minor numeric, currency anycompatible) RETURNS numeric
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_major_units';
COMMENT ON FUNCTION risk_alert.major_units(numeric, anycompatible) IS
    'converts an amount from the minor unit that its currency has in ISO 4217: 1999 is 19.99 in EUR, 1999 in JPY, and 1.999 in KWD. '
    'The code may be in lower case. An unknown currency has two decimals';

-- Within a change of a stream.  Three capitals are a currency's code, and any other text names a column.
CREATE FUNCTION risk_alert_internal._change_currency(s risk_alert.stream, currency text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o risk_alert.stream_option;
    columns name[];
BEGIN
    PERFORM risk_alert_internal._check_length('entity', currency);
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    o.currency := NULL;
    o.currency_code := NULL;
    IF currency COLLATE "C" ~ '^[A-Z]{3}$' THEN
        o.currency_code := currency;
    ELSIF btrim(currency) <> '' THEN
        columns := risk_alert_internal._check_entity(s.stream_id, currency, caller);
        IF cardinality(columns) <> 1 THEN
            RAISE invalid_parameter_value USING MESSAGE = 'currency must be one column or a code',
                DETAIL = format('It is "%s".', currency), HINT = 'Name the column that has the currency, or give a code such as EUR.';
        END IF;
        o.currency := columns[1];
    END IF;
    PERFORM risk_alert_internal._store_options(o);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_currency(risk_alert.stream, text, regrole) IS
    'internal: sets the column with a stream''s currency, or its only currency';

-- Returns the column that a stream's amount is, or only scales.  "factor" is NULL if the scale follows the currency.
-- Both are NULL for any other expression.
CREATE FUNCTION risk_alert_internal._amount_column(amount name, amount_sql text, OUT column_name text, OUT factor numeric)
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
AS $$
    SELECT COALESCE(amount::text COLLATE "default", (parse_ident(COALESCE(minor[1], scaled[1])))[1]),
           CASE WHEN amount IS NOT NULL THEN 1 WHEN scaled[2] = '*' THEN scaled[3]::numeric
                ELSE trim_scale(1 / NULLIF(scaled[3]::numeric, 0)) END
      FROM CAST('\(*("(?:[^"]|"")+"|[a-z_]\w*)(?:\)::numeric)?' AS text) operand,
           regexp_match(amount_sql, '^risk_alert\.major_units\(' || operand || ', \(?[^()]*(?:\)::text)?\)$') minor,
           regexp_match(amount_sql, '^(?:round)?' || operand || ' ([*/]) \(?([0-9]+\.[0-9]+|[0-9]+(?=\)::numeric))'
                                    || '(?:\)::numeric|\)::double precision)?(?:\), [0-9]\))?$') scaled
$$;
COMMENT ON FUNCTION risk_alert_internal._amount_column(name, text) IS 'internal: the column of an amount, and what it is multiplied by';

-- The arguments after "event" are the result of _amount_column(), and the event's currency
CREATE FUNCTION risk_alert_internal._event_amount(event jsonb, column_name text, factor numeric, currency text) RETURNS numeric
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE WHEN event ->> column_name ~ '^-?[0-9.]+$'
                THEN (event ->> column_name)::numeric * COALESCE(factor, risk_alert.major_units(1, currency)) END;
COMMENT ON FUNCTION risk_alert_internal._event_amount(jsonb, text, numeric, text) IS 'internal: the amount of a row that is given as JSON';

-- A code is returned in capitals, so that its spellings count as one currency
CREATE FUNCTION risk_alert_internal._currency_text(currency text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE WHEN pg_catalog.octet_length(currency) = 3 THEN pg_catalog.upper(currency COLLATE "C") ELSE currency END COLLATE "default";
COMMENT ON FUNCTION risk_alert_internal._currency_text(text) IS 'internal: a currency as figures name it';

CREATE FUNCTION risk_alert_internal._preview_query(relation regclass, rules jsonb) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format($query$
        SELECT * FROM (
            SELECT p.*, row_number() OVER (PARTITION BY p.state, p.currency ORDER BY p.event_time DESC) AS place
              FROM (SELECT (%s)::timestamptz AS event_time, (%s)::numeric AS amount, risk_alert_internal._currency_text((%s)::text) AS currency,
                           CASE WHEN (%s) OR (%s) THEN 'paid' WHEN (%s) THEN 'draft' WHEN (%s) THEN 'void' ELSE %L END AS state,
                           to_jsonb(event.*) AS event
                      FROM (SELECT * FROM %s LIMIT 2000) event) p) p
         ORDER BY place, state, currency LIMIT 8$query$,
        COALESCE(r.event_time, 'NULL'), COALESCE(r.amount, 'NULL'),
        CASE WHEN r.currency COLLATE "C" ~ '^[A-Z]{3}$' THEN quote_literal(r.currency)
             ELSE COALESCE(r.currency, quote_ident(risk_alert_internal._currency_of(relation)), 'NULL') END,
        COALESCE(r.paid, 'false'), COALESCE(r.forced, 'false'), COALESCE(r.draft, 'false'), COALESCE(r.void, 'false'),
        CASE WHEN r.paid IS NULL THEN 'paid' ELSE 'open' END, relation)
      FROM jsonb_to_record(rules) r (event_time text, amount text, currency text, paid text, forced text, draft text, void text)
$$;
COMMENT ON FUNCTION risk_alert_internal._preview_query(regclass, jsonb) IS 'internal: see preview_stream()';

CREATE FUNCTION risk_alert.preview_stream(table_name regclass, rules jsonb)
    RETURNS TABLE (event_time timestamptz, amount numeric, currency text, state text, event jsonb)
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE ROWS 8
BEGIN ATOMIC
    SELECT p.* FROM risk_alert_internal._run_query(risk_alert_internal._preview_query(table_name, rules), pg_catalog.current_setting('search_path')) r,
                    pg_catalog.jsonb_to_record(r) p (event_time timestamptz, amount numeric, currency text, state text, event jsonb);
END;
COMMENT ON FUNCTION risk_alert.preview_stream(regclass, jsonb) IS
    'returns a few rows of a table, of each state and currency, as the event time, amount, currency and life cycle in `rules` describe them. '
    '`rules` is a document for import_rules(). Its expressions run with the caller''s privileges, and cannot read references';
REVOKE ALL ON FUNCTION risk_alert.preview_stream(regclass, jsonb) FROM PUBLIC;
