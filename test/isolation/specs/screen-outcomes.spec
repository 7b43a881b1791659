# Which rows of other transactions count against a payment: uncommitted ones with concurrency pending,
# and those that have overtaken it.  A payment that returns no row is denied.

setup
{
	CREATE TABLE pay (id serial PRIMARY KEY, card int DEFAULT 1, shop int, debit int, credit int,
		at timestamptz DEFAULT now());
	CREATE INDEX ON pay (card, at);
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_feature('iso', 'debits', 'card', 'sum(debit)', '1 day');
	SELECT risk_alert.create_feature('iso', 'credits', 'card', 'sum(credit)', '1 day');
	SELECT risk_alert.create_feature('iso', 'n', 'card', 'count(*)', '1 day');
	SELECT risk_alert.create_feature('iso', 'shops', 'card', 'count(DISTINCT shop)', '1 day');
	SELECT risk_alert.create_feature('iso', 'visits', 'card', 'count_same(shop)', '1 day');
	SELECT risk_alert.create_feature('iso', 'first', 'card', 'is_new(shop)', '1 day');
	SELECT risk_alert.create_feature('iso', 'owed', 'card', 'sum(debit)', '1 day', since => 'shop = 0');
	CREATE PROCEDURE deny(condition text, mode text = 'pending') LANGUAGE plpgsql AS $$
	BEGIN
		PERFORM risk_alert.create_rule('iso', 'limit', condition, 100);
		PERFORM risk_alert.add_screen('iso', on_deny => 'skip', concurrency => mode);
	END $$;
}
teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(); END $$;
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DROP PROCEDURE deny;
	DELETE FROM risk_alert.refused_event WHERE stream = 'iso';
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
step a_both		{ BEGIN; INSERT INTO pay (credit) VALUES (300); INSERT INTO pay (debit) VALUES (300); }
step a_expiring	{ BEGIN; INSERT INTO pay (credit, debit, at) VALUES (300, NULL, now() - interval '25 h'), (NULL, 300, now() - interval '2 h'); }
step a_to2		{ BEGIN; UPDATE pay SET shop = 2; }
step a_to4		{ SAVEPOINT s; UPDATE pay SET shop = 4; }
step a_debit	{ BEGIN; INSERT INTO pay (debit, at) VALUES (300, now() - interval '2 h') RETURNING debit; }
step a_refunded	{ BEGIN; INSERT INTO pay (debit, at) VALUES (-500, now() - interval '3 h'), (1200, now() - interval '1 h'); }
step a_two		{ BEGIN; INSERT INTO pay (debit, at) VALUES (500, now() - interval '4 h'), (700, now() - interval '1 h'); }
step a_restart	{ BEGIN; INSERT INTO pay (shop) VALUES (0); }
step a_unrestart	{ BEGIN; UPDATE pay SET shop = 1 WHERE shop = 0; }
step a_begin	{ BEGIN; }
step a_pay		{ INSERT INTO pay (debit) VALUES (400) RETURNING debit; }
step a_end		{ ROLLBACK; }

session b
step b_shop1	{ BEGIN; INSERT INTO pay (shop) VALUES (1); }
step b_shop2	{ BEGIN; INSERT INTO pay (shop) VALUES (2); }
step b_credit	{ BEGIN; INSERT INTO pay (credit, at) VALUES (400, now() - interval '1 h'); }
step b_refund	{ BEGIN; INSERT INTO pay (debit, at) VALUES (-400, now() - interval '3 h') RETURNING debit; }
step b_charge	{ BEGIN; INSERT INTO pay (debit) VALUES (700) RETURNING debit; }
step b_end		{ ROLLBACK; }

session c
step stored1	{ INSERT INTO pay (shop) VALUES (1); }
step credit		{ INSERT INTO pay (credit) VALUES (20) RETURNING credit; }
step debit		{ INSERT INTO pay (debit) VALUES (30) RETURNING debit; }
step shop1		{ INSERT INTO pay (shop) VALUES (1) RETURNING shop; }
step shop2		{ INSERT INTO pay (shop) VALUES (2) RETURNING shop; }
step shop3		{ INSERT INTO pay (shop) VALUES (3) RETURNING shop; }
step charge		{ INSERT INTO pay (debit) VALUES (700); }
step refund		{ INSERT INTO pay (debit) VALUES (-700); }
step old_credit	{ INSERT INTO pay (credit, at) VALUES (300, now() - interval '25 h'); }
step restart	{ INSERT INTO pay (shop) VALUES (0); }
step late_restart	{ INSERT INTO pay (shop, at) VALUES (0, now() - interval '2 h') RETURNING shop; }
step late_refund	{ INSERT INTO pay (debit, at) VALUES (-300, now() - interval '2 h') RETURNING debit; }
step often		{ CALL deny('debits > 800 AND n > 2'); }
step large		{ INSERT INTO pay (debit) VALUES (400) RETURNING debit; }
step owing		{ CALL deny('owed > 1000'); }
step overdrawn	{ CALL deny('debits > credits'); }
step two_shops	{ CALL deny('shops > 2 OR n > 3'); }
step three_shops	{ CALL deny('shops > 3'); }
step two_visits	{ CALL deny('visits > 2'); }
step new_shop	{ CALL deny('first AND n > 1'); }
step committed	{ CALL deny('debits > 1000', 'committed'); }
step serial		{ CALL deny('debits > 1000', 'serial'); }

# A credit fits beside an open credit and debit, and a debit that needs the open credit does not
permutation overdrawn a_both credit debit a_end

# The credit's own window must hold if the other transaction commits
permutation overdrawn a_expiring credit a_end

# It must also hold if only one of two transactions commits
permutation overdrawn old_credit a_debit b_credit credit a_end b_end

# An open restart may cut off a refund
permutation owing refund a_restart charge large debit a_end large

# A late restart may cut off an open refund
permutation owing a_refunded late_restart a_end late_restart

# A window that is over the limit only in an impossible outcome excuses no row
permutation often a_two b_refund late_refund a_end b_end

# A restart that is being removed may stay
permutation owing refund restart a_unrestart b_charge large debit a_end b_end

# A row whose shop is being changed counts for each of its shops, but as one row
permutation two_shops stored1 a_to2 b_shop2 shop3 shop1 a_end b_end
permutation three_shops stored1 a_to2 a_to4 shop3 shop2 a_end
permutation two_visits stored1 a_to2 b_shop1 shop1 shop2 a_end b_end

# Either shop may turn out to be new
permutation new_shop stored1 a_to2 shop1 shop2 a_end

# A charge and its refund overtake a payment.  Only serial holds the window of the charge to the limit.
permutation committed a_begin charge refund a_pay a_end
permutation serial a_begin charge refund a_pay a_end

# With committed, the latest window and the payment's own must hold
permutation committed a_begin charge a_pay a_end
permutation committed charge a_begin refund a_pay a_end
