-- bank_rules.sql: the streams, features and rules of bench/bank.

CREATE EXTENSION risk_alert;

-- The warnings name missing indexes, which bench/bank takes from check_setup()
SET client_min_messages = error;

SELECT risk_alert.watch(t::regclass, 'at') FROM unnest('{payments,logins,refunds,transfers}'::text[]) t;

SELECT risk_alert.create_reference('payments', 'holder', 'customers', 'holder.id = event.customer');
SELECT risk_alert.create_reference('payments', 'net', 'ip_ranges', 'event.ip BETWEEN net.low AND net.high');
SELECT risk_alert.create_reference('payments', 'fx', 'rates', 'fx.currency = event.currency', valid_from => 'since');

SELECT risk_alert.create_feature('payments', 'spent_24h', 'card', 'sum(amount * fx.eur)', '24 hours',
                                 filter => 'declined IS NOT TRUE');
SELECT risk_alert.create_feature('payments', 'failed_logins_1h', 'customer', 'count(*)', '1 hour',
                                 filter => 'NOT ok', source => 'logins');
SELECT risk_alert.create_feature('payments', 'refunded_30d', 'merchant', 'sum(amount)', '30 days',
                                 source => 'refunds');

SELECT risk_alert.install_pack('payments', 'card_payments', backtest => '0');
SELECT risk_alert.alter_rule(stream, rule, status => 'active', points => 10 * array_position('{low,medium,high}', severity))
  FROM risk_alert.rules;

SELECT risk_alert.create_rule('payments', name, condition, points => 5, decision => decision)
  FROM (VALUES ('daily_limit', 'spent_24h > holder.daily_limit', 'deny'),
               ('blocked_customer', 'holder.blocked', 'deny'),
               ('embargo', 'net.country = ''XX''', 'deny'),
               ('guessed_password', 'failed_logins_1h >= 3', 'deny'),
               ('many_refunds', 'refunded_30d > 50000 AND amount > 200', 'review')) r (name, condition, decision);

CREATE PROCEDURE screen_payments() LANGUAGE sql AS $$
    SELECT risk_alert.add_screen('payments', 'score', 'decision', on_deny => 'error', concurrency => 'serial',
                                 entities => '{card}', timeout => '200ms', on_failure => 'closed')
$$;
