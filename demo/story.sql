-- story.sql: what "make demo" does and prints.  Each figure comes from a query.
--
-- psql variables: seed, cards, rate, seconds.

\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;    -- advice on indexes and memory, which this small table does not need
\o /dev/null

CREATE EXTENSION risk_alert;
\ir generate.sql
CREATE FUNCTION demo.n(n numeric) RETURNS text RETURN to_char(n, 'FM999,999,990');
CREATE FUNCTION demo.money(amount numeric) RETURNS text RETURN to_char(amount, 'FM999,999,990.00');

-- Runs a statement that must be refused, and returns the database's error
CREATE FUNCTION demo.refusal(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    detail text;
BEGIN
    EXECUTE statement;
    RAISE 'this should have been refused: %', statement;
EXCEPTION WHEN SQLSTATE 'RA001' OR SQLSTATE 'RA003' THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RETURN 'ERROR: ' || SQLERRM || coalesce(E'\n       ' || substring(detail FROM 'daily .*'), '');
END
$$;

SELECT demo.n(count(*)) AS payments, demo.n(count(DISTINCT card_id)) AS cards,
       demo.n(count(*) FILTER (WHERE disputed)) AS frauds, max(card_id) + 1 AS new_card
FROM payments \gset past_
\echo '1. A table of card payments, each with a status: new, paid or failed.  All data is generated.'
\echo '   It has' :past_payments 'payments of' :past_cards 'cards from 60 days, and' :past_frauds 'of them were fraud.'

\ir rules.sql
SELECT demo.money(maximum) AS maximum
FROM risk_alert.limit_status('payments', 'daily', jsonb_build_object('card_id', :past_new_card)) \gset
\echo
\echo '2. A limit: no card may spend more than' :maximum 'a day.  One card pays twice at the same time.'

-- The backticks start a second session, while the transaction of this one is open
BEGIN;
INSERT INTO payments VALUES (-1, demo.day(60) - interval '1 second', :past_new_card, 1, 600, 'paid')
RETURNING amount \gset
SELECT format($$INSERT INTO payments VALUES (-2, demo.day(60) - interval '1 second', %s, 2, %s, 'paid')$$,
              :past_new_card, :amount) AS second \gset
SELECT format('SELECT demo.refusal(%L)', :'second') AS second,
       format('SELECT count(*) FROM payments WHERE card_id = %s', :past_new_card) AS look \gset
\echo '   Session A pays' :amount 'and has not committed yet.'
\echo '   Session B sees' `psql -XAtc :'look'` 'payments of the card in the table, and pays' :amount 'too:'
\echo '    ' `psql -XAtc :'second'`
COMMIT;
SELECT demo.money(sum(amount)) AS spent FROM payments WHERE card_id = :past_new_card \gset
\echo '   Session A commits.  The card has spent' :spent 'in all.'

\ir pack.sql
\o
\echo
\echo '3. A pack of ready-made rules, fitted to those days, for up to' :reviews_in_1000 'reviews in 1,000 payments.'
SELECT format(E'   On days that the fit has not seen, they catch %s %% of the frauds, with %s reviews in 1,000.\n'
              '   A threshold on the amount alone would catch %s %%.',
              round(100 * new_recall), round(new_per_thousand, 1), round(100 * amount_recall))
FROM tuning WHERE rule IS NULL;

CALL demo.send(60, 89, :rate, :seconds);
\echo
SELECT format(E'4. The next %s.  The database checks each of %s payments before it stores it:\n'
              '   %s are paid, %s are held for an analyst, and %s are refused by the limit.',
              (SELECT date_trunc('day', max(created_at) - demo.day(59)) FROM payments),
              demo.n(payments), demo.n(paid), demo.n(waiting), demo.n(refused))
FROM risk_alert.figures('payments', demo.day(60));

-- The latest honest payment that is held
SELECT t.payment_id, a.reasons -> 0 ->> 'text' AS reason,
       format($$UPDATE payments SET status = 'paid' WHERE payment_id = %s$$, t.payment_id) AS payout
FROM risk_alert.reviews r JOIN risk_alert.alerts a USING (alert_id)
JOIN demo.traffic t ON t.payment_id::text = r.event_key
ORDER BY t.is_fraud, a.events > 1, t.payment_id DESC LIMIT 1 \gset
\echo
\echo '5. Payment' :payment_id 'is held:' :reason
\echo '   The application tries to pay it out, and the database refuses:'
\echo '    ' :payout
SELECT '     ' || demo.refusal(:'payout');

SELECT FROM demo.review(:payment_id) \g /dev/null
CALL demo.pay_out(demo.day(60));
SELECT state, status
FROM risk_alert.reviews JOIN payments ON event_key = payment_id::text WHERE payment_id = :payment_id \gset
\echo
\echo '6. An analyst calls the cardholder, and gives the verdict:' :state'.'
\echo '   The payout runs again, and the payment is' :status'.'

SELECT count(demo.review(event_key::bigint)) FROM risk_alert.reviews WHERE state = 'waiting' \g /dev/null
CALL demo.pay_out(demo.day(60));
SELECT format('   Of all held payments, the analyst (simulated, and never wrong) approves %s and denies %s.',
              count(*) FILTER (WHERE state = 'approved'), count(*) FILTER (WHERE state = 'denied'))
FROM risk_alert.reviews;

CALL demo.report_frauds(demo.day(90));
\ir report.sql
