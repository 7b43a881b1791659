"""A gate.  Shoppers reserve, spend, cancel, abandon and repeat payments of the same few cards.

Each approved spend is charged.  The charges are kept outside the server, as a provider would, so no crash undoes them.
"""
import json
import time

import psycopg2.errors

from actors import Actor
from bank import LIMIT, ids
from server import wait_until

LARGE = 500         # more than this needs a review
GRACE = 15          # seconds that the worker may take to end a reservation, once the disturbances have ended
SAME_ANSWER = 'a repeated spend at the gate keeps its approval'

charges = {}        # by key

# The deadline ends the reviews that shoppers abandon
SETUP = f"""
CREATE SCHEMA gate;
SET search_path = gate, risk_alert;
SELECT create_gate('checkout', 'card int', '{{"card": "card"}}', expires => '2 s');
SELECT create_limit('checkout', 'daily', 'card, currency', 'amount', '1 day', {LIMIT});
SELECT create_rule('checkout', 'large', 'amount > {LARGE}', decision => 'review');
SELECT alter_stream('checkout', review_within => '3 s')"""

RESERVED = "SELECT key, decision, expires_at::text FROM gate.checkout WHERE state = 'reserved'"
NOT_EARLY = 'no reservation ends before its time'

# Each promise has a query for the rows that break it
ORACLES = {
    'no charge passes the limit of the gate': f'SELECT card, sum(amount) FROM charges GROUP BY card HAVING sum(amount) > {LIMIT}',
    'no charge passes a hold': f"""
        SELECT key, amount, state FROM charges LEFT JOIN risk_alert.reviews ON (stream, event_key) = ('checkout', key)
        WHERE (amount > {LARGE} OR state IS NOT NULL) AND (state = 'approved' AND decided_by IS NOT NULL) IS NOT TRUE""",
    'each charge has its row': """
        SELECT key, card, amount FROM charges EXCEPT SELECT key, card, amount FROM gate.checkout WHERE state = 'spent'""",
    'no reservation outlives its time': RESERVED,
}


class Shopper(Actor):
    def act(self):
        self.run.stop.wait(0.05)
        key = f'order-{next(ids)}'
        payment = {'card': int(time.time() * 8) % 1000000 + self.dice.randrange(3), 'currency': 'EUR',
                   'amount': self.dice.choice([100, 200, 300, 400, 600])}
        if self.chance(0.7):
            if self.call('reserve', key, payment) == 'review' and self.chance(0.7):
                self.give_verdict(key)
            if self.chance(0.2):
                self.report.counts['abandoned reservations'] += 1
                return
            if self.chance(0.15):
                self.call('cancel', key)
            elif self.chance(0.03):
                self.run.stop.wait(2 + 2 * self.dice.random())      # around the moment at which it expires
            payment['amount'] += self.dice.choice([0, 0, 0, -50, 250])
        self.spend(key, payment)
        if rows := self.sql("""SELECT key FROM gate.checkout
                               WHERE state = 'expired' AND decision <> 'deny' AND expires_at > clock_timestamp()"""):
            self.report.fail(NOT_EARLY, 'a reservation has expired early', rows)

    def spend(self, key, payment):
        if self.call('spend', key, payment) != 'approve':
            return
        if self.chance(0.2):        # the provider declines
            self.call('cancel', key)
            return
        charges[key] = {'key': key, **payment}
        self.report.counts['charges'] += 1
        if self.chance(0.3) and (again := self.call('spend', key, payment)) != 'approve':
            self.report.fail(SAME_ANSWER, f'it got {again}', key)

    def call(self, function, key, payment=None):
        """Make a call, at times twice, and return its decision"""
        arguments = f"'checkout', '{key}'" + (f", '{json.dumps(payment)}'" if payment else '')
        for _ in range(self.dice.choice([1, 1, 1, 2])):
            (decision, code), = self.sql(f'SELECT decision, code FROM risk_alert.{function}({arguments})')
        self.report.counts[f'gate {function} {code or decision}'] += 1
        return decision

    def give_verdict(self, key):
        try:
            self.decide('checkout', key, self.dice.choice(['approve', 'approve', 'deny']))
        except psycopg2.errors.ObjectNotInPrerequisiteState as error:
            self.sql.roll_back()
            if 'already' not in str(error):     # the deadline may have been faster
                raise


def check_tables(run, sql):
    """Ask the oracles.  No actor may be running, and no review may wait."""
    deadline = time.monotonic() + GRACE
    wait_until(lambda: not sql(RESERVED) or time.monotonic() > deadline)
    sql(f"""CREATE TEMP TABLE charges AS
            SELECT * FROM json_to_recordset('{json.dumps(list(charges.values()))}') c (key text, card int, amount numeric)""")
    for promise in SAME_ANSWER, NOT_EARLY, *ORACLES:
        run.report.checked(promise)
    for promise, query in ORACLES.items():
        if rows := sql(query):
            run.report.fail(promise, 'in gate "checkout"', f'{len(rows)} rows: {rows[:4]}')
