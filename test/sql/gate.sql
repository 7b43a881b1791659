--
-- A gate: reserve(), spend() and cancel(), called by a role without any privilege on the table.
--
\set SHOW_CONTEXT never
\pset tuples_only on
\pset format unaligned
SET search_path = public, risk_alert;
CREATE ROLE regress_gate_owner IN ROLE risk_alert_admin;
CREATE ROLE regress_gate_shop IN ROLE risk_alert_scorer;
GRANT CREATE ON SCHEMA public TO regress_gate_owner;
SET ROLE regress_gate_owner;
SELECT create_gate('checkout', columns => 'email text, card text', parties => '{"email": "customer", "card": "card"}');
-- claim: a limit must not add up the currencies that a gate will be sent
SELECT FROM create_limit('checkout', 'daily', 'email', 'amount', '1 day', 1000);
SELECT FROM create_limit('checkout', 'daily', 'email', 'amount', '1 day', 1000, filter => $$currency = 'eur'$$);
SELECT FROM create_rule('checkout', 'large', 'amount > 700', decision => 'review');
SELECT FROM create_rule('checkout', 'odd', 'amount = 77', decision => 'challenge');
SELECT export_rules('checkout');
RESET ROLE;
CREATE FUNCTION pay(email text, amount numeric, card text DEFAULT 'c1') RETURNS jsonb
    RETURN jsonb_build_object('email', email, 'amount', amount, 'currency', 'EUR', 'card', card);
\set answer 'SELECT decision, code, state, limit_name, duplicate FROM'
\set shop 'SET ROLE regress_gate_shop;'

-- claim: a reservation takes room, each call can be repeated, and cancel() gives the room back for good
:shop
SELECT FROM checkout;
:answer reserve('checkout', 'a', pay('ann@example.org', 600));
:answer reserve('checkout', 'a', pay('ann@example.org', 600));
SELECT decision, code, state, limit_name, resets_at BETWEEN now() + '23 hours' AND now() + '1 day'
  FROM reserve('checkout', 'b', pay(' ANN@example.org', 600));
:answer spend('checkout', 'b');
:answer spend('checkout', 'a');
:answer spend('checkout', 'a');
:answer cancel('checkout', 'a');
:answer cancel('checkout', 'a');
:answer spend('checkout', 'a');
:answer reserve('checkout', 'a', pay('ann@example.org', 600));
:answer reserve('checkout', 'b', pay('ann@example.org', 6));
:answer spend('checkout', 'nothing');
:answer cancel('checkout', 'nothing');

-- claim: spend() takes a new payment or a smaller amount; a larger one is judged, and a spent payment cannot change
:answer spend('checkout', 'c', pay('ann@example.org', 500));
:answer spend('checkout', 'c', '{"amount": 501}');
:answer spend('checkout', 'c', '{"card": "c2"}');
:answer reserve('checkout', 'c', '{"amount": 400}');
:answer spend('checkout', 'c', '{"amount": 400}', forced => true);
:answer reserve('checkout', 'd', pay('ann@example.org', 500));
:answer spend('checkout', 'd', '{"amount": 100}');
:answer reserve('checkout', 'e', pay('ann@example.org', 100));
:answer spend('checkout', 'e', '{"amount": 501}');
SELECT limit_left('checkout', 'daily', '{"email": "Ann@example.org", "currency": "EUR"}');
:answer spend('checkout', 'f', pay('', 5));
:answer spend('checkout', 'g', pay('gus@example.org', 77));

-- claim: a forced payment is recorded beyond the limit, also after a denial or a cancellation
:answer spend('checkout', 'h', pay('ann@example.org', 650), forced => true);
:answer spend('checkout', 'e', forced => true);
:answer spend('checkout', 'a', forced => true);
SELECT used FROM limit_status('checkout', 'daily', '{"email": "ann@example.org", "currency": "EUR"}');

-- claim: a negative amount, which no limit would count, is taken only as a forced refund
:answer spend('checkout', 'minus', pay('max@example.org', -5000));
:answer reserve('checkout', 'g', '{"amount": "-0.01"}');
SELECT state FROM spend('checkout', 'refund', pay('max@example.org', -20), forced => true);

-- claim: a payment waits for its verdict, and spend() checks blocks once more
:answer reserve('checkout', 'i', pay('ida@example.org', 800));
:answer spend('checkout', 'i');
:answer spend('checkout', 'j', pay('jon@example.org', 800));
:answer reserve('checkout', 'k', pay('kim@example.org', 10, 'stolen'));
RESET ROLE;
SELECT approve_event('checkout', 'i'), deny_event('checkout', 'j');
SELECT FROM block_party('card', 'stolen '::text, note => 'reported, and pasted with a space');
SELECT FROM override_limit('checkout', 'daily', '{"email": " Una@example.org"}', 0, note => 'the same');
:shop
:answer spend('checkout', 'padded', pay(' Una@example.org', 10));
:answer spend('checkout', 'i', '{"amount": 750}');
:answer spend('checkout', 'j');
:answer spend('checkout', 'k');
:answer spend('checkout', 'k', '{"card": null, "email": ""}');

-- claim: a repeated spend() is declined once a party is blocked, since it may precede the first charge
:answer spend('checkout', 'twice', pay('tom@example.org', 10, 'later'));
:answer spend('checkout', 'twice');
RESET ROLE;
SELECT FROM block_party('card', 'later'::text, note => 'reported');
:shop
:answer spend('checkout', 'twice');
:answer spend('checkout', 'twice', pay('tom@example.org', 10, 'later'));
RESET ROLE;
SELECT FROM unblock_party('card', 'later'::text, note => 'found');
:shop
:answer spend('checkout', 'twice');
RESET ROLE;
BEGIN;
SELECT FROM create_list('gate_late');
SELECT FROM create_rule('checkout', 'late', $$in_list('gate_late', card)$$, decision => 'deny');
SELECT FROM list_add('gate_late', 'later');
COMMIT;
:answer spend('checkout', 'twice');
SELECT FROM drop_rule('checkout', 'late');
SELECT FROM drop_list('gate_late');
:shop

-- claim: spend() is refused where a rollback could undo it, and mistakes are errors
BEGIN;
:answer spend('checkout', 'l', pay('lea@example.org', 1));
ROLLBACK;
:answer reserve('checkout', 'l', '{"amount": 1}');
:answer reserve('checkout', 'l', pay('lea@example.org', 1) || '{"state": "spent"}');
:answer reserve('checkout', 'l', pay('lea@example.org', 1) || '{"created_at": "2020-01-01"}');
RESET ROLE;
ALTER TABLE checkout ADD CONSTRAINT plausible CHECK (amount <> 9);
:shop
:answer reserve('checkout', 'k', '{"amount": 9}');
:answer reserve('checkout', '', pay('lea@example.org', 1));
RESET ROLE;

-- claim: a reservation expires and is then judged again, but not while it waits for a verdict
:answer reserve('checkout', 'm', pay('max@example.org', 600));
:answer reserve('checkout', 'n', pay('nia@example.org', 900));
UPDATE checkout SET expires_at = now() WHERE key IN ('m', 'n');
DO $$ BEGIN
    FOR n IN 1 .. 600 LOOP
        EXIT WHEN EXISTS (SELECT FROM checkout WHERE (key, state) = ('m', 'expired'));
        PERFORM pg_sleep(0.1);
    END LOOP;
END $$;
SELECT approve_event('checkout', 'n');
SELECT key, state, expires_at > now() FROM checkout WHERE key IN ('m', 'n') ORDER BY 1;
:answer spend('checkout', 'o', pay('max@example.org', 600));
:answer spend('checkout', 'm');

-- claim: a payment that has waited for its verdict must fit into the window in which it is spent
:answer reserve('checkout', 'q', pay('quin@example.org', 900));
SELECT approve_event('checkout', 'q');
SET session_replication_role = replica;
UPDATE checkout SET created_at = created_at - interval '25 hours' WHERE key = 'q';
RESET session_replication_role;
SELECT FROM alter_limit('checkout', 'daily', within => '23 hours');
:answer spend('checkout', 'r', pay('quin@example.org', 500));
:answer spend('checkout', 'q');
:answer cancel('checkout', 'r');
:answer spend('checkout', 'q');
:answer spend('checkout', 's', pay('quin@example.org', 500));

-- claim: that causes neither a second review nor a refusal for later payments, even if a rule reads the time
SELECT FROM create_feature('checkout', 'uses', 'card', 'count(*)', '1 hour');
SELECT FROM create_rule('checkout', 'busy', $$card = 'busy' AND uses > 2$$, decision => 'deny');
SELECT FROM create_rule('checkout', 'late', $$amount = 33 AND created_at > '2020-01-01 00:00+00'$$, decision => 'review');
:answer reserve('checkout', 't', pay('tom@example.org', 33, 'busy'));
:answer spend('checkout', 't2', pay('tom@example.org', 1, 'busy'));
:answer spend('checkout', 't3', pay('tom@example.org', 1, 'busy'));
SELECT approve_event('checkout', 't');
:answer spend('checkout', 't');

-- claim: the same holds for a review that spend() has opened, and reserve() knows of that review
SELECT FROM create_list('gate_watch');
SELECT FROM create_rule('checkout', 'watched', $$in_list('gate_watch', card)$$, decision => 'review');
:answer reserve('checkout', 'u', pay('uma@example.org', 600, 'watched'));
SELECT FROM list_add('gate_watch', 'watched');
:answer spend('checkout', 'u');
DO $$ BEGIN
    FOR n IN 1 .. 600 LOOP
        EXIT WHEN EXISTS (SELECT FROM reviews WHERE (stream, event_key) = ('checkout', 'u'));
        PERFORM pg_sleep(0.1);
    END LOOP;
END $$;
:answer reserve('checkout', 'u', pay('uma@example.org', 600, 'watched'));
SELECT approve_event('checkout', 'u');
SET session_replication_role = replica;
UPDATE checkout SET created_at = created_at - interval '25 hours' WHERE key = 'u';
RESET session_replication_role;
SELECT FROM alter_limit('checkout', 'daily', within => '22 hours');
:answer spend('checkout', 'u2', pay('uma@example.org', 600));
:answer spend('checkout', 'u');
:answer cancel('checkout', 'u2');
:answer spend('checkout', 'u');

-- claim: only a forced spend() passes unchecked, also after a forced reservation
:answer reserve('checkout', 'v', pay('val@example.org', 5, 'stolen'), forced => true);
:answer spend('checkout', 'v');
:answer reserve('checkout', 'w', pay('wim@example.org', 600), forced => true);
:answer reserve('checkout', 'x', pay('wim@example.org', 600), forced => true);
UPDATE checkout SET state = 'expired' WHERE key = 'x';
:answer spend('checkout', 'w');
:answer spend('checkout', 'x');

-- claim: a change need not repeat the columns that are NOT NULL
ALTER TABLE checkout ALTER card SET NOT NULL;
:answer reserve('checkout', 'y', pay('yan@example.org', 100));
:answer spend('checkout', 'y', '{"amount": 50, "currency": "EUR"}');

-- claim: a file of rules works on a gate, and nothing takes its life cycle or its screen away
SELECT import_rules('checkout', stream_rules('checkout') - '{paid,void,screen,parties}'::text[] || '{"deny_at": 90}') > 0;
SELECT stream_rules('checkout') -> 'screen', stream_rules('checkout') ->> 'paid', stream_rules('checkout') -> 'parties';
SELECT set_lifecycle('checkout', paid => 'false');
SELECT alter_screen('checkout', on_deny => 'error');
ALTER TABLE checkout DISABLE TRIGGER risk_alert_screen;
:answer spend('checkout', 'p', pay('pia@example.org', 1));
ALTER TABLE checkout ENABLE TRIGGER risk_alert_screen;

SELECT FROM unblock_party('card', 'stolen'::text, note => 'found') a, unwatch('checkout', force => true) b;
DROP TABLE checkout;
SELECT FROM drop_list('gate_watch');
DELETE FROM risk_alert.party_action WHERE stream = 'checkout' OR subject = 'card';
DELETE FROM risk_alert.alert WHERE stream = 'checkout';
DELETE FROM risk_alert.refused_event WHERE stream = 'checkout';
DROP FUNCTION pay;
DROP EXTENSION citext;
REVOKE CREATE ON SCHEMA public FROM regress_gate_owner;
DROP ROLE regress_gate_owner, regress_gate_shop;
