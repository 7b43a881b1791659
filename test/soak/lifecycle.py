"""Payouts with a life cycle.  Walkers take them through random transitions, and compare each outcome with a model.

The model is the table of transitions in doc/exact/payments.md.  Each walk has a new card, so that the model knows its
room.  In between, all walkers change the same few rows, and plain SQL checks that no money has passed.  They also
change lists and referenced rows between the acceptance of a payout and its payment.
"""
import dataclasses
import time

import psycopg2
import psycopg2.errors

from actors import LEVELS, REFUSED, UNCHECKED, Actor
from bank import LIMIT, NEW_CARDS, ids
from server import Session

HELD = 'RA003'
LARGE = 500         # more than this needs a review
STATES = {'draft': 'draft', 'new': 'open', 'queued': 'open', 'sending': 'paid', 'sent': 'paid', 'failed': 'void'}
FOLLOWS_MODEL = 'each transition has the outcome of the model'

SETUP = f"""
CREATE SCHEMA life;
SET search_path = life, risk_alert;
CREATE TABLE payouts (id bigint PRIMARY KEY, card int, payee text, amount int, status text, forced bool DEFAULT false,
  decision text, skipped text, sent_at timestamptz, account int);
CREATE TABLE accounts (id int PRIMARY KEY, frozen bool NOT NULL DEFAULT false);
CREATE INDEX ON payouts (card, sent_at);
SELECT watch('payouts', 'sent_at', amount => 'amount');
SELECT add_screen('payouts', decision_column => 'decision', on_failure => 'closed', skipped_column => 'skipped');
SELECT set_lifecycle('payouts', $$status = 'draft'$$, $$status IN ('sending', 'sent')$$, $$status = 'failed'$$, 'forced');
SELECT create_limit('payouts', 'daily', 'card', 'amount', '1 day', {LIMIT});
SELECT create_rule('payouts', 'large', 'amount > {LARGE}', decision => 'review');
SELECT create_rule('payouts', 'thief', $$payee = 'thief'$$, 100);
SELECT create_list('mules');
SELECT create_rule('payouts', 'mule', $$in_list('mules', account)$$, decision => 'deny');
SELECT create_reference('payouts', 'a', 'accounts', 'a.id = event.account');
SELECT create_rule('payouts', 'frozen', 'a.frozen', decision => 'deny');
SELECT alter_stream('payouts', review_within => '1 day', parties => '{{"card": "card", "payee": "account"}}')"""

# Each promise has a query for the rows that break it
ORACLES = {
    'no payout that waits or is denied is paid': """
        SELECT id, decision FROM life.payouts
        WHERE status IN ('sending', 'sent') AND NOT forced AND decision IS DISTINCT FROM 'approve'""",
    'no card has payouts over its limit': f"""
        SELECT card, sum(amount) FROM life.payouts
        WHERE status NOT IN ('draft', 'failed') AND NOT forced AND decision <> 'deny'
        GROUP BY card HAVING sum(amount) > {LIMIT}""",
    'a payout waits if and only if its review does': """
        SELECT id, event_key FROM (SELECT * FROM life.payouts WHERE decision = 'review' AND status IN ('new', 'queued')) p
        FULL JOIN (SELECT * FROM risk_alert.reviews WHERE stream = 'payouts' AND state = 'waiting' AND NOT refused) r
          ON event_key = id::text
        WHERE (id IS NULL OR event_key IS NULL) AND skipped IS NULL""",
    'a late forced payout has an alert if and only if its card is over the limit': f"""
        SELECT id, card FROM life.payouts
        WHERE payee = 'late'
          AND (card IN (SELECT card FROM life.payouts GROUP BY card HAVING sum(amount) > {LIMIT}))
              <> (id::text IN (SELECT event_key FROM risk_alert.alert_events WHERE stream = 'payouts' AND 'daily' = ANY (rules)))""",
}


@dataclasses.dataclass(frozen=True)
class Payout:
    id: int
    status: str = None          # None before it is stored
    amount: int = 0
    payee: str = 'shop'
    forced: bool = False
    decision: str = None
    verdict: str = None         # of its latest review
    reviewed: tuple = None      # the amount and payee that the row had last while it waited for that

    @property
    def has_denial(self):
        return self.verdict == 'deny'

    @property
    def state(self):
        return STATES.get(self.status)

    @property
    def is_payment(self):
        return self.state in ('open', 'paid')

    @property
    def waits(self):
        return self.state == 'open' and self.decision == 'review'

    @property
    def room(self):
        """What it takes of the limit"""
        return self.amount if self.is_payment and self.decision != 'deny' else 0


def is_reopened(old, new):
    return old.state == 'void' or (old.state, new.state) == ('paid', 'open')


def is_judged(old, new):
    has_new_terms = new.amount > old.amount or new.payee != old.payee
    return new.is_payment and not old.has_denial and (not old.is_payment or is_reopened(old, new) or has_new_terms)


def predict(old, new, room):
    """Return the decision that a change leaves in the row, or its SQLSTATE.  "room" is what the other rows leave."""
    if new.forced:
        return 'approve'
    if not new.is_payment:
        return old.decision
    pays = new.state == 'paid'
    if pays and (old.has_denial or (old.is_payment and old.decision != 'approve')):
        return HELD if old.waits else REFUSED
    if not is_judged(old, new):
        return old.decision
    exceeds = new.amount > max(room, old.room)      # a row keeps the room that it has, also beside a forced one
    if exceeds or new.payee == 'thief':
        # an UPDATE cannot take the decision from a waiting row, nor the room from one that has it
        return REFUSED if pays or old.waits or (old.room and exceeds) else 'deny'
    if is_reopened(old, new) and old.verdict == 'approve' and old.reviewed == (new.amount, new.payee):
        return 'approve'
    if new.amount > LARGE or old.waits:
        return HELD if pays else 'review'
    return 'approve'


class Walker(Actor):
    def act(self):
        if self.chance(0.2):
            self.report_late()
        elif self.chance(0.2):
            self.change_before_payment()
        elif self.chance(0.5):
            self.walk()
        else:
            for _ in range(10):
                self.race()
        self.run.stop.wait(0.1)

    def report_late(self):
        """Pay out most of a new card's limit, and then report an earlier payout that fits exactly, or just does not"""
        card = NEW_CARDS + next(ids)
        insert = 'INSERT INTO life.payouts (id, card, payee, amount, status, forced, sent_at) VALUES '
        for _ in range(2):
            self.attempt(insert + f"({next(ids)}, {card}, 'shop', {LIMIT // 2 - 50}, 'sent', false, NULL)")
        ago = self.dice.choice(['5 seconds', '1 hour', '23 hours'])
        self.attempt(insert + f"({next(ids)}, {card}, 'late', {self.dice.choice([100, 101])}, 'sent', true, now() - '{ago}'::interval)")
        self.report.counts['late payouts'] += 1

    def change_before_payment(self):
        """Accept a payout to a new account, and list or freeze that account, or undo this, before each attempt to pay"""
        key = next(ids)
        self.sql(f'INSERT INTO life.accounts VALUES ({key})')
        statement = f"""INSERT INTO life.payouts (id, card, payee, amount, status, account)
                        VALUES ({key}, {NEW_CARDS + key}, 'shop', 100, 'new', {key})"""
        want = 'approve'
        for listed, frozen in self.dice.sample([(True, False), (False, True), (True, True)], 2) + [(False, False)]:
            if not self.has_outcome(statement, want, 'a payout to a changed account'):
                return
            self.sql(f"SELECT risk_alert.list_{'add' if listed else 'remove'}('mules', '{key}')")
            self.sql(f'UPDATE life.accounts SET frozen = {frozen} WHERE id = {key}')
            statement = f"UPDATE life.payouts SET status = 'sent' WHERE id = {key}"
            want = REFUSED if listed or frozen else 'approve'
        self.report.counts['payouts to changed accounts'] += self.has_outcome(statement, want, 'a payout to a cleared account')

    def walk(self):
        """Change three payouts of a new card.  An error that a disturbance explains ends the walk."""
        card = NEW_CARDS + next(ids)
        payouts = [Payout(next(ids)) for _ in range(3)]
        for _ in range(16):
            old = payouts.pop(self.dice.randrange(3))
            if old.waits and self.chance(0.4):
                new = self.give_verdict(old)
            else:
                new = self.change(card, old, LIMIT - sum(other.room for other in payouts))
            if new is None:
                return
            payouts.append(new)

    def give_verdict(self, payout):
        verdict = self.dice.choice(['approve', 'approve', 'deny'])
        self.decide('payouts', payout.id, verdict)
        return dataclasses.replace(payout, decision=verdict, verdict=verdict)

    def change(self, card, old, room):
        """Make a random change, and return the row as it is then; or None if the walk must end"""
        new = dataclasses.replace(old, status=self.dice.choice(list(STATES)))
        if old.forced:
            return old
        if old.status is None or self.chance(0.3):
            new = dataclasses.replace(new, amount=self.dice.choice([100, 400, 600, 900, max(room, 1), max(room, 0) + 1]))
        if self.chance(0.15):
            new = dataclasses.replace(new, payee=self.dice.choice(['shop', 'other', 'thief']))
        if old.room and new.payee == 'thief':       # if a limit denied it too, it could be either marked or refused
            new = dataclasses.replace(new, amount=old.amount)
        if old.status is None and new.state == 'paid' and self.chance(0.2):
            new = dataclasses.replace(new, forced=True)
        if is_reopened(old, new) and old.verdict == 'approve' and not self.has_alert(old):
            return None     # an approval lifts the rules that its alert shows, so this would depend on the worker
        want = predict(old, new, room)
        if not self.expect(card, old, new, want):
            return None
        if want == HELD and not old.waits:
            self.retry_after_verdict(card, old, new)
            return None
        if want == 'review' and (is_judged(old, new) or (old.waits and new.state == 'open')):
            new = dataclasses.replace(new, verdict=None, reviewed=(new.amount, new.payee))
        return old if want in (HELD, REFUSED) else dataclasses.replace(new, decision=want)

    def has_alert(self, payout):
        return self.sql(f"""SELECT 1 FROM risk_alert.reviews
                            WHERE (stream, event_key) = ('payouts', '{payout.id}') AND 'large' = ANY (rules)""")

    def retry_after_verdict(self, card, old, new):
        """A payment that could not wait in its row has a review of its own"""
        review = f"SELECT 1 FROM risk_alert.reviews WHERE (stream, event_key, state) = ('payouts', '{new.id}', 'waiting')"
        if not self.sql.value("SELECT risk_alert.drain('1 s')") or not self.sql(review):
            return
        if self.expect(card, old, new, HELD):
            with Session(self.run.server, self.sql.name) as other:
                mine, self.sql = self.sql, other
                try:
                    self.retry_around_verdict(mine, card, old, new)
                finally:
                    self.sql = mine
            self.report.counts['retries of held payouts'] += 1

    def retry_around_verdict(self, analyst, card, old, new):
        """Repeat a payment in a transaction that has begun before the verdict.  If that fails with 40001, the next does not."""
        verdict = self.dice.choice(['approve', 'approve', 'deny'])
        want = REFUSED if verdict == 'deny' else 'approve'
        self.sql(f'BEGIN ISOLATION LEVEL {self.dice.choice(LEVELS)}; SELECT 1')
        analyst(f"SELECT risk_alert.{verdict}_event('payouts', '{new.id}')")
        try:
            self.expect(card, old, new, want)
            self.sql('COMMIT')
        except psycopg2.errors.SerializationFailure:
            self.sql.roll_back()
            self.expect(card, old, new, want)

    def expect(self, card, old, new, want):
        """Write all columns as an ORM would, with any decision.  Returns whether the outcome is "want"."""
        columns = 'card, payee, amount, status, forced, decision'
        decision = self.dice.choice(['NULL', "'approve'"]) if old.status else 'NULL'
        values = f"{card}, '{new.payee}', {new.amount}, '{new.status}', {new.forced}, {decision}"
        if old.status is None:
            statement = f'INSERT INTO life.payouts (id, {columns}) VALUES ({new.id}, {values})'
        else:
            statement = f'UPDATE life.payouts SET ({columns}) = ({values}) WHERE id = {new.id}'
        self.report.counts['transitions'] += 1
        return self.has_outcome(statement, want, f'{old.state} ({old.decision}) to {new.state}', f'{old} {new}')

    def has_outcome(self, statement, want, what, example=''):
        got, said = self.attempt(statement)
        if got != want and UNCHECKED.search(said):
            self.report.note(f'a payout could not be checked: {said}')
        elif got != want:
            self.report.fail(FOLLOWS_MODEL, f'{what} got {got}, not {want}', f'{example} {said}')
        return got == want and not UNCHECKED.search(said)

    def attempt(self, statement):
        """Return the decision or the SQLSTATE of a refusal, and what the screen has said"""
        try:
            rows = self.sql(statement + ' RETURNING decision, skipped')
        except psycopg2.Error as error:
            if error.pgcode not in (REFUSED, HELD):
                raise
            return error.pgcode, f'{error.diag.message_detail} {" ".join(self.sql.notices)}'
        decision, skipped = rows[0] if rows else (None, None)
        return decision, ' '.join(self.sql.notices) + ' could not be evaluated' * bool(skipped)

    def race(self):
        """Change or decide one of four payouts of a card that all walkers share for a second"""
        card = int(time.time()) % 1000000
        key = -(card * 4 + self.dice.randrange(4))
        status = self.dice.choice(['draft', 'failed', 'new', 'new', 'sent', 'sent'])
        if self.chance(0.75):
            self.attempt(f"""INSERT INTO life.payouts (id, card, payee, amount, status)
                             VALUES ({key}, {card}, 'shop', {self.dice.choice([300, 400, 600])}, '{status}')
                             ON CONFLICT (id) DO UPDATE SET status = excluded.status, amount = excluded.amount""")
        else:
            try:
                self.sql(f"SELECT risk_alert.{self.dice.choice(['approve', 'deny'])}_event('payouts', '{key}')")
            except (psycopg2.errors.ObjectNotInPrerequisiteState, psycopg2.errors.UndefinedObject):
                pass        # it does not wait
        for promise in list(ORACLES)[:2]:
            ask(self.report, self.sql, promise, f'card = {card}')


def ask(report, sql, promise, condition='true'):
    rows = sql(ORACLES[promise].replace('FROM life.payouts', f'FROM (SELECT * FROM life.payouts WHERE {condition}) t'))
    report.checked(promise)
    if rows:
        report.fail(promise, 'in table "payouts"', f'{len(rows)} rows: {rows[:4]}')


def check_tables(run, sql):
    """Ask the oracles.  No actor may be running."""
    run.report.checked(FOLLOWS_MODEL)
    for promise in ORACLES:
        ask(run.report, sql, promise)
