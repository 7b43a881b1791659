"""Checks the tables after each round, and the server's log at the end."""
import re

from report import Promise
from server import wait_until


def _alerts(stream, waited=False):
    """Return a subquery with the alerted events of a stream, and the ids of their rows"""
    return f"""(SELECT substring(event_key FROM '-?\\d+')::bigint AS id, * FROM risk_alert.alert_events
                WHERE stream = '{{{stream}}}' AND (wait IS NOT NULL) = {waited})"""


def _not_alerted_once(table, condition, waited=False):
    return f"""SELECT id, count(a.id), min(t.at)::text
               FROM {{schema}}.{table} t LEFT JOIN {_alerts(table, waited)} a USING (id)
               WHERE {condition} GROUP BY id HAVING count(a.id) <> 1"""


WITHIN_LIMIT = 'no card is over its limit'
PROTECTING = 'the streams are protecting'

# Each promise has a query for the rows that break it.  Bank.format() fills in the braces.
ORACLES = {
    WITHIN_LIMIT: """
        SELECT card, sum(amount) FROM {schema}.pay
        WHERE card < {honest_cards} AND NOT declined AND decision IS DISTINCT FROM 'deny'
        GROUP BY card HAVING sum(amount) > {limit}""",
    'the blocked shop is never paid': """
        SELECT id, decision, skipped FROM {schema}.pay
        WHERE shop = {blocked_shop} AND decision IS DISTINCT FROM 'deny'""",
    'each payment has a decision': 'SELECT id FROM {schema}.pay WHERE id > 0 AND decision IS NULL',
    'a stopped payment has one alert': _not_alerted_once('pay', "t.decision <> 'approve' AND skipped IS NULL"),
    'a login at the blocked shop has one alert': _not_alerted_once('logins', 'shop = {blocked_shop}'),
    'a rule that waits alerts a payment once': _not_alerted_once('pay', "kind = 'slow'", waited=True),
    'a rule that waits alerts a login once': _not_alerted_once('logins', 'slow', waited=True),
    'the worker computes the right sums': f"""
        SELECT id, event_time::text FROM {_alerts('logins')} a WHERE 'wrong_sum' = ANY (rules)""",
    'there is no false alarm': f"""
        SELECT id, kind, card, rules, at::text FROM {{schema}}.pay t JOIN {_alerts('pay')} a USING (id)
        WHERE t.decision = 'approve' AND kind <> 'probe' AND NOT declined
          AND (kind <> 'held' OR rules <> ARRAY['held'])""",
    'only committed or refused payments have alerts': f"""
        SELECT id FROM {_alerts('pay')} a
        WHERE (alert_id, event_key) NOT IN (SELECT alert_id, event_key FROM risk_alert.refused_events WHERE alert_id > 0)
        EXCEPT SELECT id FROM {{schema}}.pay EXCEPT TABLE {{schema}}.gone""",
    'a review has one verdict': """
        SELECT id, t.decision, r.state, v.n FROM {schema}.pay t
        LEFT JOIN (SELECT substring(event_key FROM '\\d+')::bigint AS id, state
                   FROM risk_alert.reviews WHERE stream = '{pay}') r USING (id)
        LEFT JOIN (SELECT id, count(*) AS n FROM {schema}.verdicts GROUP BY id) v USING (id)
        WHERE kind = 'held' AND (t.decision <> 'deny' OR r.state IS NOT NULL OR n > 0)
          AND (n = 1 AND left(r.state, 3) = left(t.decision, 3)) IS NOT TRUE""",
    'a verdict is in the history of its alert': """
        SELECT event_key FROM risk_alert.review r JOIN risk_alert.stream s USING (stream_id)
        WHERE s.name IN ('{pay}', 'payouts', 'checkout') AND state IN ('approved', 'denied') AND NOT EXISTS (
            SELECT FROM risk_alert.alert_change c JOIN risk_alert.alert a USING (alert_id)
            WHERE (c.change_id, c.action) = (r.change_id, r.state))""",
    'cached windows agree with the tables': """
        SELECT * FROM (VALUES ('{pay}', 'busy'), ('{logins}', 'fails')
                       UNION SELECT '{pay}', 'daily' WHERE '{amount}' = 'amount') f (stream, feature),
                      risk_alert.check_feature(f.stream, f.feature, 100)""",
    'no rule fails in the worker': """
        SELECT rule, feature, message FROM risk_alert.failed_evaluations WHERE stream IN ('{pay}', '{logins}')""",
    # screen_failure follows a refusal, which its client has judged.  wait follows a lock that has outlasted a rule's wait.
    PROTECTING: """
        SELECT name, object, cause FROM risk_alert.protection_causes
        WHERE stream IN ('{pay}', '{logins}') AND name NOT IN ('screen_failure', 'wait')""",
}

ALL_DONE = """SELECT NOT EXISTS (SELECT FROM risk_alert.reviews WHERE state = 'waiting' AND stream <> 'payouts')
                 AND NOT EXISTS (SELECT FROM risk_alert.timer) AND NOT EXISTS (SELECT FROM risk_alert.unfiled_verdict)"""

# Signal 9 is the disturbance "crash".  PostgreSQL reports what an interrupted REINDEX has left as corruption.
BROKEN = re.compile(r'TRAP:|PANIC:|by signal (?!9)|Sanitizer|runtime error:|was wrong in memory'
                    r'|duplicate key value violates unique constraint "(?!review_pkey_cc)'      # see REINDEX_RACE
                    r'|\[XX00\d\] (ERROR|FATAL|WARNING)(?!: +cannot reindex invalid index)')
WORKER_COMPLAINS = re.compile(r'^risk_alert.* (ERROR|WARNING): (?!.*user request)')


def ask(report, sql, bank, promise):
    rows = sql(bank.format(ORACLES[promise]))
    report.checked(promise)
    if rows:
        report.fail(promise, f'in bank "{bank.schema}"', f'{len(rows)} rows: {rows[:4]}')


def check_tables(run, sql):
    """Wait for all background work, and ask the oracles.  No actor may be running."""
    drained = "SELECT risk_alert.drain('5 s')"
    if not wait_until(lambda: sql.value(drained) and sql.value(ALL_DONE) and sql.value(drained)):
        run.report.fail(Promise.PROGRESS, 'the worker does not finish',
                        sql('SELECT stream, queued, state, problem FROM risk_alert.stat_streams'))
        return
    sql('SET enable_nestloop = off')        # the statistics may be far behind the tables
    for promise, query in ORACLES.items():
        for bank in run.banks:
            # a cause may be shown for a while after its disturbance
            if promise == PROTECTING and not run.report.failed():
                wait_until(lambda: not sql(bank.format(query)))
            ask(run.report, sql, bank, promise)


def check_log(run):
    log = run.server.log.read_text(errors='replace')
    for victim, parties in re.findall(r'\] ([^\]\n]*) \[40P01\] DETAIL:(.*?)HINT', log, re.S):
        statements = re.findall(r'Process \d+: (.{0,60})', parties)
        run.report.note(f'deadlock, lost by {victim}: {" / ".join(statements)}')
    for line in log.splitlines():
        message = re.sub(r'^.*?\] ', '', line)
        if BROKEN.search(line):
            run.report.fail(Promise.CLEAN_LOG, message, line)
        elif WORKER_COMPLAINS.search(message):
            run.report.note(message)
