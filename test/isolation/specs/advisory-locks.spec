# Advisory locks of the cluster among sessions of one server: exclusion, modes,
# order, deadlocks, and what an error or the end of a transaction releases.

setup
{
	CREATE TABLE token (n int, token numeric);
}
teardown
{
	DROP TABLE token;
}

session a
step alock		{ INSERT INTO token SELECT 1, risk_alert.advisory_lock('k'); }
step aunlock	{ SELECT risk_alert.advisory_unlock('k'); }
step ashared	{ SELECT risk_alert.advisory_lock_shared('k') IS NOT NULL AS granted; }
step aunshare	{ SELECT risk_alert.advisory_unlock_shared('k'); }
step abegin		{ BEGIN; }
step axact		{ SELECT risk_alert.advisory_xact_lock('k') IS NOT NULL AS granted; }
step asave		{ SAVEPOINT s; }
step aback		{ ROLLBACK TO s; }
step afail		{ SELECT 1 / 0; }
step acommit	{ COMMIT; }
step adiscard	{ DISCARD ALL; }
step aall		{ SELECT pg_advisory_unlock_all(); }
teardown		{ DO 'BEGIN PERFORM risk_alert.advisory_unlock_all(); END'; }

session b
setup			{ SET deadlock_timeout = '10s'; SET lock_timeout = 0; }
step block		{ INSERT INTO token SELECT 2, risk_alert.advisory_lock('k'); }
step bunlock	{ SELECT risk_alert.advisory_unlock('k'); }
step btry		{ SELECT risk_alert.try_advisory_lock('k') IS NOT NULL AS granted; }
step bshared	{ SELECT risk_alert.advisory_lock_shared('k') IS NOT NULL AS granted; }
step bunshare	{ SELECT risk_alert.advisory_unlock_shared('k'); }
step btimeout	{ SELECT risk_alert.advisory_lock('k', timeout => '10ms'); }
step bsetlt		{ SET lock_timeout = '10ms'; }
step block2		{ SELECT risk_alert.advisory_lock('k'); }
step bcheck		{ SELECT count(*), bool_and(b.token > a.token) FROM token a, token b WHERE a.n = 1 AND b.n = 2; }
step bview		{ SELECT key, mode, granted FROM risk_alert.advisory_locks ORDER BY granted DESC, mode; }
step bbegin		{ BEGIN; }
step bother		{ SELECT risk_alert.advisory_xact_lock('other') IS NOT NULL AS granted; }
step bxact		{ SELECT risk_alert.advisory_xact_lock('k') IS NOT NULL AS granted; }
step bcommit	{ COMMIT; }
teardown		{ DO 'BEGIN PERFORM risk_alert.advisory_unlock_all(); END'; }

session c
setup			{ SET deadlock_timeout = '100ms'; }
step clock		{ SELECT risk_alert.advisory_lock('k') IS NOT NULL AS granted; }
step cunlock	{ SELECT risk_alert.advisory_unlock('k'); }
step centries	{ SELECT key, state FROM risk_alert_internal._lock_entries(); }
step cview		{ SELECT key, mode, granted FROM risk_alert.advisory_locks ORDER BY granted DESC, mode; }
step cbegin		{ BEGIN; }
step cother		{ SELECT risk_alert.advisory_xact_lock('other') IS NOT NULL AS granted; }
step cxact		{ SELECT risk_alert.advisory_xact_lock('k') IS NOT NULL AS granted; }
step ccommit	{ COMMIT; }
teardown		{ DO 'BEGIN PERFORM risk_alert.advisory_unlock_all(); END'; }

# exclusive, in order, with tokens that grow
permutation alock btry block cview aunlock bcheck clock bunlock cunlock
# readers share; a writer waits for both, a reader behind it waits for the writer
permutation ashared bshared clock aunshare bunshare cunlock
permutation ashared clock bshared aunshare cunlock bunshare
# time-outs leave nothing behind
permutation alock btimeout(*) bsetlt block2(*) bview aunlock clock
# transaction level: released by commit, by rollback to a savepoint, by an error
permutation abegin axact block acommit bunlock
permutation abegin asave axact block aback bunlock acommit
permutation abegin axact block afail bunlock acommit
# what a pooler does between clients
permutation alock block adiscard bcheck bunlock
# what a session has shared is not exclusive any longer when the transaction that was exclusive ends
permutation abegin axact ashared acommit bshared clock aunshare bunshare cunlock
permutation abegin asave axact ashared aback bshared acommit aunshare bunshare
permutation alock ashared abegin axact aunlock bshared(*) acommit aunshare bunshare
# nor is what it has exclusive besides
permutation abegin axact ashared alock acommit bshared aunlock aunshare bunshare
# both kinds: the transaction's stays, and nothing after it
permutation abegin alock axact aall btry acommit centries bshared bunshare
# a deadlock: the session that looks for one first is the one to fail.  ccommit waits for that failure.
permutation bbegin cbegin bother cxact bxact cother(bxact) ccommit bcommit
