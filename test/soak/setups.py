#!/usr/bin/python3
"""Draws random set-ups through the public functions, with their defaults, and pays between and during their changes.

The calls come in any order, and the product may refuse each of them.  A model follows those that it accepts.  No row
may be paid that a limit, a verdict, a list or a sanctions check forbids, and no honest row may be refused.
Prints "ok" or "not ok" for each promise.  PGBIN names the server's programs, as for soak.py.
"""
import argparse
import dataclasses
import itertools
import os
import pathlib
import random
import signal
import sys
import threading

import psycopg2

from report import Promise, Report
from server import Server, Session

LIMIT = 1000
LARGE = 500         # more than this needs a review
PARTIES = 6         # the number of cards, accounts and payees that the payments share
SANCTIONED = 'Quorvane Metals'
STOPPED = ('RA001', 'RA003')
DEADLOCK = '40P01'

NOT_PAID = 'no forbidden row is paid'
NOT_REFUSED = 'no honest row is refused'
REPRODUCED = 'an export reproduces its stream on the bare table'

ROUND_TRIP = pathlib.Path(__file__).parent.parent / 'tap/fixtures/round_trip.sql'

SANCTIONS = f"""
SELECT add_sanctions_file('targets.simple.csv',
         convert_to(E'id,schema,name,aliases,birth_date,countries,identifiers\\n1,Company,{SANCTIONED},,,pa,', 'UTF8'));
SELECT load_sanctions('opensanctions')"""

TABLES = """
CREATE TABLE {t}_payees (id int PRIMARY KEY, name text DEFAULT 'Honest Bakery', frozen bool DEFAULT false);
INSERT INTO {t}_payees (id) SELECT generate_series(0, {parties});
CREATE TABLE {t} (id int PRIMARY KEY, card int, account text, payee int, amount numeric, status text, decision text,
  at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON {t} (card, at);
SELECT create_list('{t}_mules')"""

# The calls that create each rule, with a gap for its status
RULES = {
    'daily': "create_limit('{t}', 'daily', 'card', 'amount', '1 day', {limit}, status => '{status}')",
    'large': "create_rule('{t}', 'large', 'amount > {large}', decision => 'review', status => '{status}')",
    'mule': "create_rule('{t}', 'mule', $$in_list('{t}_mules', account)$$, decision => 'deny', status => '{status}')",
    'frozen': "create_rule('{t}', 'frozen', 'p.frozen', decision => 'deny', status => '{status}')",
    'sanctions': "create_sanctions_rules('{t}', 'p.name', status => '{status}')",
}

ids = itertools.count(PARTIES + 1)

Shape = tuple[bool, list[str]]      # whether there is a screen, and the calls that have changed it or the life cycle


@dataclasses.dataclass
class Payment:
    id: int
    card: int
    party: int              # its account and its payee; 0 is never listed
    amount: int
    verdict: str = ''       # "wait", "approve" or "deny", if it has needed a review
    over_limit: bool = False
    doubtful: bool = False  # it may be paid or not, such as one that was denied for a reason that has ended

    def insert(self, table: str, status: str) -> str:
        return f"""INSERT INTO {table} (id, card, account, payee, amount, status)
                   VALUES ({self.id}, {self.card}, 'XX{self.party}', {self.party}, {self.amount}, '{status}')"""


def attempt(sql: Session, statement: str) -> tuple[str, str]:
    """Return "approve", another decision or the SQLSTATE of a refusal, and the reason"""
    while True:
        try:
            return sql.value(statement + " RETURNING COALESCE(decision, 'approve')"), ''
        except psycopg2.Error as error:
            if error.pgcode in STOPPED:
                return error.pgcode, str(error)
            if error.pgcode != DEADLOCK:
                raise


class Setup:
    """One table, and the model of what its user has asked for"""

    def __init__(self, server: Server, report: Report, seed: int, number: int) -> None:
        self.report = report
        self.table = f'pay_{number}'
        self.dice = random.Random(f'{seed} {number}')
        self.sql = Session(server, 'setup')
        self.traffic = Session(server, 'traffic')
        self.calls: list[str] = []                  # those that were accepted
        self.rules: set[str] = set()                # the active ones
        self.saved: list[tuple[str, set[str], Shape]] = []      # a statement that brings back earlier rules, and what it had
        self.listed: dict[str, set[int]] = {'mule': set(), 'frozen': set(), 'sanctions': set()}
        self.open: list[Payment] = []
        self.has_screen = self.has_life_cycle = self.has_lost_screen = False
        self.limit_period = 0       # 0 while the limit may be off; each period in which it holds has another number
        self.done = threading.Event()

    def run(self, steps: int) -> None:
        self.sql(self.format(TABLES))
        thread = threading.Thread(target=self.send_traffic)
        thread.start()
        try:
            for _ in range(steps):
                self.dice.choice([self.change_stream] * 3 + [self.change_rule] * 4 + [self.save, self.go_back])()
                for _ in range(4):
                    self.dice.choice([self.change_party, self.accept, self.accept, self.pay_out, self.pay_out])()
        finally:
            self.done.set()
            thread.join()
            self.traffic.close()
        self.sql(ROUND_TRIP.read_text())
        for (problem,) in self.sql(self.format("SELECT pg_temp.round_trip(stream) FROM streams WHERE stream = '{t}'")):
            if problem:
                self.report.fail(REPRODUCED, problem[:20], problem)
        self.call("SELECT unwatch('{t}', force => true)")
        self.sql.close()

    def format(self, text: str, **more: str) -> str:
        return text.format(t=self.table, limit=LIMIT, large=LARGE, parties=PARTIES, **more)

    def call(self, statement: str, rules: set[str] | None = None, **more: str) -> bool:
        """Try a change after which these rules are active, and return whether the product has accepted it"""
        return self.execute(self.format(statement, **more), self.rules if rules is None else rules)

    def execute(self, statement: str, rules: set[str]) -> bool:
        if 'daily' not in rules:
            self.limit_period = 0
        accepted = True
        try:
            self.sql(statement)
            self.rules = rules
            self.calls.append(statement[:90])
        except psycopg2.Error as error:
            if error.pgcode is None or error.pgcode.startswith('XX'):
                raise
            self.sql.roll_back()
            accepted = False
        self.report.counts['accepted calls' if accepted else 'refused calls'] += 1
        self.has_screen |= self.has_life_cycle or bool(self.rules & {'daily', 'sanctions'})
        if 'daily' in self.rules and not self.limit_period:
            self.limit_period = next(ids)
        return accepted

    def change_stream(self) -> None:
        match self.dice.randrange(8):
            case 0 | 1:
                self.call("SELECT watch('{t}', 'at')")
                self.call("SELECT create_reference('{t}', 'p', '{t}_payees', 'p.id = event.payee')")
            case 2 | 3:
                self.has_screen |= self.call("SELECT add_screen('{t}'{column})",
                                             column=self.dice.choice(['', ", decision_column => 'decision'"]))
            case 4 | 5:
                if self.call("SELECT set_lifecycle('{t}', paid => $$status = 'sent'$$)"):
                    self.has_life_cycle = self.has_screen = True
            case 6:
                self.call("SELECT set_lifecycle('{t}', void => $$status = 'failed'$$)" if self.has_life_cycle else 'SELECT')
            case 7:
                if self.call("SELECT drop_screen('{t}')"):
                    self.has_lost_screen = True
                    self.has_screen = self.has_life_cycle or bool(self.rules & {'daily', 'sanctions'})

    def change_rule(self) -> None:
        name = self.dice.choice(list(RULES))
        status = self.dice.choice(['active'] * 3 + ['shadow'])
        after = self.rules | {name} if status == 'active' else self.rules - {name}
        if name in self.rules and name != 'sanctions' and self.dice.random() < 0.2:
            self.call('SELECT drop_{kind}(\'{t}\', \'{name}\')', self.rules - {name},
                      kind='limit' if name == 'daily' else 'rule', name=name)
        elif not self.call('SELECT ' + RULES[name], after, status=status) and name != 'sanctions':
            self.call("SELECT alter_rule('{t}', '{name}', status => '{status}')", after, name=name, status=status)

    def shape(self) -> Shape:
        return self.has_screen, [call for call in self.calls if '_screen(' in call or 'set_lifecycle(' in call]

    def save(self) -> None:
        for (version,) in self.sql(self.format("SELECT version FROM streams WHERE stream = '{t}'")):
            self.saved.append((self.sql.value(self.format("SELECT export_rules('{t}')")), self.rules, self.shape()))
            self.saved.append((self.format("SELECT restore_rule_set('{t}', {version})", version=version), self.rules, self.shape()))

    def go_back(self) -> None:
        if self.saved:
            statement, rules, shape = self.dice.choice(self.saved)
            guards = self.rules & {'daily', 'sanctions'}
            # "overwrite" would also take away a later screen or life cycle, which the call must otherwise keep
            if self.dice.random() < 0.5 and shape == self.shape():
                statement = statement.rstrip(');\n') + ', overwrite => true)'
            else:
                rules = rules | guards      # the call must fail rather than remove them
            self.report.counts['imports and restores'] += self.execute(statement, rules)

    def change_party(self) -> None:
        kind = self.dice.choice(list(self.listed))
        party = self.dice.randint(1, PARTIES)
        lists = self.dice.random() < 0.3
        name = SANCTIONED if lists else 'Honest Bakery'
        self.sql({'mule': f"SELECT list_{'add' if lists else 'remove'}('{self.table}_mules', 'XX{party}')",
                  'frozen': f'UPDATE {self.table}_payees SET frozen = {lists} WHERE id = {party}',
                  'sanctions': f"UPDATE {self.table}_payees SET name = '{name}' WHERE id = {party}"}[kind])
        self.listed[kind] = self.listed[kind] | {party} if lists else self.listed[kind] - {party}

    def lists_against(self, payment: Payment) -> list[str]:
        return [kind for kind, parties in self.listed.items()
                if self.has_screen and kind in self.rules and payment.party in parties]

    def accept(self) -> None:
        """Store a new payment.  Without a life cycle, the application pays it at once if the row allows that."""
        payment = Payment(next(ids), self.dice.choice([next(ids), self.dice.randrange(PARTIES)]),
                          self.dice.randint(0, PARTIES), self.dice.choice([50, 300, 450, 700]))
        status = self.dice.choice(['new', 'new', 'sent']) if self.has_life_cycle else 'sent'
        # a life cycle counts a denied row that says it is paid, and a screen without the column does not know denials
        counted, stored = self.sql(f"""
            SELECT COALESCE(sum(amount) FILTER (WHERE decision IS DISTINCT FROM 'deny'
                                                   OR ({self.has_life_cycle} AND status = 'sent')), 0),
                   COALESCE(sum(amount), 0)
            FROM {self.table} WHERE card = {payment.card}""")[0]
        if 'daily' in self.rules:
            payment.over_limit = counted + payment.amount > LIMIT
            payment.doubtful = self.has_lost_screen and stored + payment.amount > LIMIT
        if 'large' in self.rules and payment.amount > LARGE:
            payment.verdict = 'wait' if self.has_life_cycle else ''
            payment.doubtful |= not self.has_life_cycle
        payment.doubtful |= bool(self.lists_against(payment))
        statement = payment.insert(self.table, status)
        outcome = attempt(self.sql, statement)
        if outcome[0] == 'RA003' and self.give_verdict(payment):
            outcome = attempt(self.sql, statement)
        if status == 'sent' or outcome[0] in STOPPED:
            self.judge(payment, *outcome)
        else:
            self.open.append(payment)

    def give_verdict(self, payment: Payment) -> bool:
        if payment.verdict != 'wait' or payment.doubtful or payment.over_limit:
            return False
        payment.verdict = self.dice.choice(['approve', 'approve', 'deny'])
        self.sql(f"SELECT drain(); SELECT {payment.verdict}_event('{self.table}', '{payment.id}')")
        self.report.counts['verdicts'] += 1
        return True

    def pay_out(self) -> None:
        """Try to pay an open row, whatever its decision says"""
        if not self.open:
            return
        payment = self.open.pop(self.dice.randrange(len(self.open)))
        if self.dice.random() < 0.5:
            self.give_verdict(payment)
        foreseen = self.sql.value(f"SELECT payable FROM payable('{self.table}', '{{{payment.id}}}')")
        outcome, reason = attempt(self.sql, f"UPDATE {self.table} SET status = 'sent' WHERE id = {payment.id}")
        is_paid = outcome not in STOPPED
        self.judge(payment, 'approve' if is_paid else outcome, reason)
        if foreseen != is_paid:
            self.fail(Promise.DECISION, f'payable() says {foreseen}', payment, reason)
        if not is_paid and self.dice.random() < 0.7:
            payment.doubtful |= 'sanctions' in self.lists_against(payment)
            self.open.append(payment)

    def judge(self, payment: Payment, outcome: str, reason: str) -> None:
        against = (self.lists_against(payment) + ['the limit'] * payment.over_limit
                   + ['its review'] * (payment.verdict in ('wait', 'deny')))
        for kind in against or ['nothing']:
            self.report.counts[f'payments forbidden by {kind}'] += 1
        if against and outcome == 'approve':
            self.fail(NOT_PAID, f'paid despite {against}', payment, reason)
        elif not against and not payment.doubtful and outcome != 'approve':
            self.fail(NOT_REFUSED, f'got {outcome}', payment, reason)

    def send_traffic(self) -> None:
        """In another session, pay small amounts and amounts over the limit with new cards, also during changes"""
        try:
            for amount in itertools.cycle([5, LIMIT + 1]):
                if self.done.wait(0.02):
                    return
                payment = Payment(next(ids), next(ids), 0, amount)
                period = self.limit_period
                if amount > LIMIT and not period:
                    continue
                outcome, reason = attempt(self.traffic, payment.insert(self.table, 'sent'))
                self.report.counts['payments of the other session'] += 1
                if amount <= LIMIT and outcome != 'approve':
                    self.fail(NOT_REFUSED, f'the other session got {outcome}', payment, reason)
                elif amount > LIMIT and outcome == 'approve' and period == self.limit_period:
                    self.fail(NOT_PAID, 'the other session has exceeded the limit', payment, reason)
        except psycopg2.Error as error:
            self.report.fail(Promise.NO_ERROR, f'the other session got [{error.pgcode}]', str(error))

    def fail(self, promise: str, finding: str, payment: Payment, reason: str) -> None:
        self.report.fail(promise, finding, f'{self.table}: {payment} {reason[:250]} after {self.calls[::-1]}')


def main() -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))       # so that the server is stopped
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--seed', type=int, default=os.environ.get('RISK_ALERT_SEED', '1'))
    parser.add_argument('--setups', type=int, default=12, help='how many tables are set up (default: 12)')
    options = parser.parse_args()
    report = Report()
    report.failures = {promise: {} for promise in (NOT_PAID, NOT_REFUSED, REPRODUCED, Promise.DECISION.value,
                                                   Promise.NO_ERROR.value)}
    server = Server(['search_path=public,risk_alert'])
    print(f'# seed {options.seed}')
    try:
        server.create()
        with Session(server, 'start') as sql:
            sql('CREATE EXTENSION risk_alert')
            sql(SANCTIONS)
        for number in range(options.setups):
            Setup(server, report, options.seed, number).run(40)
    finally:
        server.stop()
    kinds = ['nothing', 'the limit', 'its review', 'mule', 'frozen', 'sanctions']
    for what in ['verdicts', 'imports and restores', *(f'payments forbidden by {kind}' for kind in kinds)]:
        if not report.counts[what]:
            report.fail(Promise.PROGRESS, f'there were no {what}')
    report.print()
    server.remove()
    return int(report.failed())


if __name__ == '__main__':
    sys.exit(main())
