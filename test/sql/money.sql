-- The unit and the currency of a stream's amount
SET search_path = risk_alert, public;
\pset tuples_only on
\pset format unaligned

-- Minor units follow the currency, in any spelling and type
CREATE TYPE public.mo_code AS ENUM ('EUR', 'JPY');
SELECT c, major_units(1999, c) FROM unnest('{EUR,usd,JPY," jpy ",KWD,CLF,points,JP,""}'::text[]) c;
SELECT major_units(1999, 'JPY'), major_units(1999, 'JPY'::mo_code), major_units(-5, 'kwd'::char(5)), major_units(1, NULL::text) IS NULL;

-- The column of an amount is recognized if the expression only scales it
CREATE TABLE public.mo_kinds (id int PRIMARY KEY, cents bigint, "A b" numeric, f float8, cur varchar(3), at date);
SELECT FROM watch('mo_kinds', 'at');
SELECT format('SELECT FROM alter_stream(''mo_kinds'', amount => %1$L); SELECT %1$L, m.* FROM streams s,'
              ' risk_alert_internal._amount_column(s.amount, s.amount_sql) m WHERE s.stream = ''mo_kinds''', e)
  FROM unnest(ARRAY['cents', 'major_units(cents, cur)', 'major_units(cents, cur::text)', 'major_units("A b", ''EUR'')', 'cents * 0.01',
                    '"A b" * 0.01', 'f * 0.01', '"A b" / 100', 'round(cents / 100.0, 2)', 'cents / 100', 'cents * 0.01 + f',
                    'major_units(cents, cur) * major_units("A b", cur)']) e 
\set ECHO none
\gexec
\set ECHO all

-- A table in cents, whose currency is in a column that its name does not give away
CREATE TABLE public.mo_payouts (id int PRIMARY KEY, customer int, cents bigint, waehrung text, fraud bool, verdict text,
                                status text CHECK (status IN ('new', 'sent', 'didn''t go')), at timestamptz DEFAULT now());
CREATE INDEX ON mo_payouts (customer, waehrung, at);
SELECT column_values('mo_payouts', 'status');
INSERT INTO mo_payouts VALUES (1, 1, 1999, 'eur', true, NULL, 'sent'), (2, 1, 1, 'EUR', true, NULL, 'sent'),
                              (3, 2, 5000, 'JPY', true, NULL, 'sent'), (4, 2, 700, 'EUR', true, NULL, 'didn''t go'),
                              (5, 3, 1500, 'KWD', false, NULL, 'new');
\set rules '{"event_time": "at", "entity": "customer", "amount": "major_units(cents, waehrung)", "currency": "waehrung", "label": "fraud", "paid": "status = ''sent''", "void": "status = ''didn''''t go''"}'
SELECT event -> 'id', amount, currency, state FROM preview_stream('mo_payouts', :'rules') ORDER BY 1;
SELECT FROM import_rules('mo_payouts', :'rules');
SELECT currency, currency_code IS NULL FROM streams WHERE stream = 'mo_payouts';
SELECT r -> 'amount', r -> 'currency' FROM stream_rules('mo_payouts') r;
SELECT money_lost FROM figures('mo_payouts');


-- A limit must not add up these currencies, and has whole units
\set VERBOSITY terse
SELECT create_limit('mo_payouts', 'daily', 'customer', 'major_units(cents, waehrung)', '1 day', 100);
SET client_min_messages = error;
SELECT create_limit('mo_payouts', 'daily', 'customer, waehrung', 'major_units(cents, waehrung)', '1 day', 100),
       alter_screen('mo_payouts', timeout => '1 minute');
INSERT INTO mo_payouts VALUES (6, 4, 10000, 'EUR', false, NULL, 'new');
INSERT INTO mo_payouts VALUES (7, 5, 101, 'JPY', false, NULL, 'new');
INSERT INTO mo_payouts VALUES (8, 4, 1, 'EUR', false, NULL, 'new');
SELECT detail FROM audit_log('rules') WHERE object = 'mo_payouts' AND detail ~ 'daily';
SELECT drain();
SELECT event_key, amount, currency, fate FROM payment_fates('mo_payouts', event_keys => '{6,7,8}') ORDER BY 1;
SELECT event_key, amount, currency, fate FROM party_payments('customer', '5') WHERE stream = 'mo_payouts';

-- An approval covers the declared currency
SELECT alter_screen('mo_payouts', decision_column => 'verdict'), alter_stream('mo_payouts', parties => '{"customer": "customer"}'),
       create_rule('mo_payouts', 'large', 'cents > 5000', decision => 'review'), drop_limit('mo_payouts', 'daily');
INSERT INTO mo_payouts VALUES (9, 6, 6000, 'EUR', false, NULL, 'new') RETURNING verdict;
SELECT drain();
SELECT event_amount FROM reviews WHERE stream = 'mo_payouts';
SELECT approve_event('mo_payouts', '9');
UPDATE mo_payouts SET waehrung = 'CHF', status = 'sent' WHERE id = 9;
UPDATE mo_payouts SET status = 'sent' WHERE id = 9 RETURNING verdict;

-- A pack takes the amount in whole units
SELECT FROM install_pack('mo_payouts', 'card_payments', '{"card": "customer"}', backtest => '0');
SELECT count(*) > 0, bool_and(aggregate ~ 'major_units') FROM features WHERE stream = 'mo_payouts' AND aggregate ~ 'cents';

-- A pack adds up and compares amounts within one currency, in any spelling.  Rows without one form a group.
CREATE TABLE public.mo_mixed (id serial PRIMARY KEY, payer int, payee int, amount numeric, in_eur numeric, currency text,
                              at timestamptz DEFAULT now() - interval '1 hour');
INSERT INTO mo_mixed (payer, payee, amount, in_eur, currency)
VALUES (1, 2, 100, 100, 'EUR'), (1, 2, 20, 20, 'eur'), (1, 2, 9000, 55, 'JPY'), (1, 2, 3, 3, NULL), (2, 1, 40, 40, 'EUR'), (2, 1, 700, 4, 'JPY');
SET client_min_messages = error;
SELECT FROM watch('mo_mixed', 'at'), install_pack('mo_mixed', 'transfers', backtest => '0');
SELECT c, f -> 'aml_out_48h', f -> 'aml_in_48h', f -> 'aml_sent_90d', f -> 'aml_sent_amounts_90d'
  FROM unnest('{EUR,JPY,USD,NULL}'::text[]) c, LATERAL (
       SELECT features FROM risk_assess('mo_mixed', jsonb_build_object('payer', 1, 'payee', 2, 'amount', 1, 'currency', c, 'at', now()))) a (f);
SELECT count(*) FROM install_pack('mo_mixed', 'transfers', backtest => '0') WHERE added;

-- An export keeps its meaning, and so does a pack that converts the amount itself
CREATE TABLE public.mo_rates (currency text PRIMARY KEY, eur numeric);
CREATE TABLE public.mo_origin (LIKE mo_mixed INCLUDING ALL);
SELECT FROM watch('mo_origin', 'at'), create_reference('mo_origin', 'fx', 'mo_rates', 'fx.currency = event.currency');
SELECT FROM create_feature('mo_origin', 'plain', 'payer', 'sum(amount)', '1 day');
SELECT FROM create_feature('mo_origin', 'converted', 'payer', 'sum(amount * fx.eur)', '1 day');
SELECT FROM create_rule('mo_origin', 'r', 'plain > converted');
SELECT FROM install_pack('mo_mixed', export_rules('mo_origin'), backtest => '0', prefix => 'export_');
SELECT FROM install_pack('mo_mixed', replace(export_rules('mo_origin'), '"features":', '"columns": [{"name": "amount", "type": "amount"}], "features":'),
                         backtest => '0', prefix => 'own_');
SELECT feature, cardinality(entity) FROM features WHERE stream = 'mo_mixed' AND feature ~ '^(export|own)_' ORDER BY 1;
SELECT FROM unwatch('mo_origin');

-- Another column is taken as converted, and so is the amount of a stream with one currency
SELECT FROM install_pack('mo_mixed', 'transfers', '{"amount": "in_eur"}', backtest => '0', prefix => 'converted_');
SELECT FROM alter_stream('mo_mixed', currency => 'EUR'), install_pack('mo_mixed', 'transfers', backtest => '0', prefix => 'one_');
SELECT feature, entity FROM features WHERE stream = 'mo_mixed' AND feature ~ '^(converted|one)_out_48h' ORDER BY 1;
SELECT unwatch('mo_mixed');
DROP TABLE mo_mixed, mo_origin, mo_rates;

-- The column can have any usual type, and a name that only mentions a currency does not count
CREATE FUNCTION pg_temp.entity_with(definition text) RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    result text[];
BEGIN
    EXECUTE format('CREATE TABLE public.mo_typed (id int PRIMARY KEY, card int, amount numeric, at timestamptz, %s)', definition);
    PERFORM watch(to_regclass('mo_typed'), 'at');
    PERFORM install_pack('mo_typed', 'card_payments', backtest => '0');
    SELECT entity INTO result FROM features WHERE (stream, feature) = ('mo_typed', 'cards_sum_24h');
    PERFORM unwatch('mo_typed');
    DROP TABLE mo_typed;
    RETURN result;
END $$;
SELECT d, pg_temp.entity_with(d)
  FROM unnest(ARRAY['currency mo_code', '"currencyCode" char(3) NOT NULL', 'asset_id uuid NOT NULL', 'currency_set_at timestamptz']) d;
RESET client_min_messages;

-- The declaration follows a renamed column, and keeps it from being dropped
ALTER TABLE mo_payouts RENAME waehrung TO devise;
SELECT currency, stream_rules(stream) -> 'currency' FROM streams WHERE stream = 'mo_payouts';
CREATE TABLE public.mo_sales (id int PRIMARY KEY, amount numeric, iso text, at timestamptz DEFAULT now());
INSERT INTO mo_sales VALUES (1, 5, 'EUR'), (2, 7, 'USD');
SELECT watch('mo_sales', 'at', amount => 'amount'), alter_stream('mo_sales', currency => 'iso');
SELECT money_paid FROM figures('mo_sales');
ALTER TABLE mo_sales DROP iso;

-- One currency for all rows; and what is refused
SELECT alter_stream('mo_sales', currency => 'CHF');
SELECT currency_code, money_paid FROM streams, figures(stream) WHERE stream = 'mo_sales';
SELECT FROM import_rules('mo_sales', stream_rules('mo_sales') - 'currency');
SELECT money_paid FROM figures('mo_sales');
SELECT alter_stream('mo_sales', currency => 'cur');
SELECT alter_stream('mo_sales', currency => 'iso, id');

SELECT unwatch('mo_payouts', force => true), unwatch('mo_sales'), unwatch('mo_kinds');
DROP TABLE mo_payouts, mo_sales, mo_kinds;
DROP TYPE mo_code;
