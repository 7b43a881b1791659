"""The application: clients that pay, a visitor that only logs in, and analysts that give verdicts.

Each client has cards of its own, so SQL tells it the exact room under the limit: it pays exactly that, or a cent more.
Cards that all clients share are audited all the time.  Each login carries the sum that the worker must compute for it.
"""
import random
import re
import time

import psycopg2
import psycopg2.errors

import oracles
from bank import BLOCKED_SHOP, HONEST_CARDS, LIMIT, NEW_CARDS, SHARED_CARDS, ids
from report import Promise
from server import Session

CLIENTS = 5
REFUSED = 'RA001'
LEVELS = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE']
COLUMNS = 'id, card, shop, amount, kind, total'

# How a screen says that it could not decide, and those of its reasons that a lock can explain
UNCHECKED = re.compile(r'could not be|only in part|not known|too many|failed')
LOCK_CONFLICT = re.compile(r'deadlock detected|lock timeout|could not obtain lock|is locked')

# While REINDEX CONCURRENTLY runs, PostgreSQL can fail one of two concurrent INSERT ... ON CONFLICT with the same key.
# That happens on any table; here it takes two sessions that write the same held payment.
REINDEX_RACE = re.compile(r'duplicate key value violates unique constraint "review_pkey_cc(new|old)\d*"')


def _values(rows):
    return ', '.join(map(repr, rows))


class Actor:
    """Has a thread and a session for one round, in which act() is called again and again"""

    def __init__(self, run, number, round_number):
        self.run, self.report, self.number = run, run.report, number
        self.role = type(self).__name__.lower()
        self.sql = Session(run.server, f'{self.role}{number}')
        self.dice = random.Random(f'{run.options.seed} {round_number} {self.sql.name}')
        self.bank = None        # the one that it is working with

    def finish(self):
        self.sql.close()

    def chance(self, probability):
        return self.dice.random() < probability

    def shop(self):
        return self.dice.randrange(1, 100)

    def may_get(self, sqlstate):
        return sqlstate in ('40001', '40P01') or sqlstate in self.run.schedule.errors

    def handle_error(self, error):
        sqlstate = error.pgcode or 'lost'
        self.report.counts[f'{self.role} error {sqlstate}'] += 1
        message = str(error).partition('\n')[0]
        if not self.may_get(sqlstate) and not REINDEX_RACE.fullmatch(message):
            self.report.fail(Promise.NO_ERROR, f'{self.role} got [{sqlstate}] {message}',
                             f'{error} {self.sql.statement}')
        self.sql.roll_back()

    def decide(self, stream, key, verdict):
        """Give a verdict, at times in a transaction that stays open for a moment"""
        statement = f"SELECT risk_alert.{verdict}_event('{stream}', '{key}')"
        if self.chance(0.3):
            statement = f'BEGIN ISOLATION LEVEL {self.dice.choice(LEVELS)}; {statement}; SELECT pg_sleep(0.2); COMMIT'
        self.sql(statement)

    def pay(self, statement, want, copy_data=None, read_back=None):
        """Run a statement whose rows must all get the decision "want".  With None, the limit may go either way."""
        began = time.monotonic()
        refusal = ''
        try:
            rows = self.sql(statement, copy_data) if copy_data else self.sql(statement + ' RETURNING decision, skipped')
        except psycopg2.Error as error:
            if error.pgcode != REFUSED:
                raise
            rows, refusal = [('deny', None)], f'{error.diag.message_primary}: {error.diag.message_detail}'
        warnings = list(dict.fromkeys(self.sql.notices))
        locked = self.bank.was_locked_since(began)
        if copy_data and not refusal:
            rows = self.sql(read_back)
        said = ' '.join([*warnings, refusal])
        for got, skipped in rows:
            self.report.counts['payments'] += 1
            self.report.counts['payments with a known answer'] += want is not None
            if got == 'deny' and (skipped or warnings or UNCHECKED.search(refusal)):
                if want == 'approve':
                    self._judge_refusal(statement, f'{said} {skipped or ""}', locked)
            elif want not in (None, got) or (refusal and want is None and f'over the limit of {LIMIT}' not in refusal):
                self.report.fail(Promise.DECISION, f'{self.bank.schema}: {statement.split()[0]} got {got}, not {want}',
                                 f'{said} {statement} {copy_data or ""}')

    def _judge_refusal(self, statement, reason, locked):
        """A good payment could not be checked.  The screen must blame a lock, and there must have been one."""
        if locked and LOCK_CONFLICT.search(reason):
            self.report.note(f'good payment refused during a lock: {reason}')
        else:
            self.report.fail(Promise.NO_REFUSAL, reason, statement)

    def insert(self, payments, want):
        """Store payments, given as (card, shop, amount, kind, total), with one INSERT or COPY"""
        rows = [(next(ids), *payment) for payment in payments]
        table = f'{self.bank.schema}.pay'
        if self.chance(0.25):
            self.pay(f'COPY {table} ({COLUMNS}) FROM STDIN', want,
                     ''.join('\t'.join(map(str, row)) + '\n' for row in rows),
                     f'SELECT decision, skipped FROM {table} WHERE id IN ({_values(row[0] for row in rows)})')
        else:
            conflict = self.dice.choice(['', 'ON CONFLICT DO NOTHING'])
            self.pay(f'INSERT INTO {table} ({COLUMNS}) VALUES {_values(rows)} {conflict}', want)

    def room(self, card):
        return float(self.sql.value(f"""SELECT {LIMIT} - coalesce(sum(amount), 0) FROM {self.bank.schema}.pay
                                        WHERE card = {card} AND decision <> 'deny' AND NOT declined"""))

    def insert_logins(self, card, earlier, count):
        rows = [(next(ids), card, self.dice.choice([BLOCKED_SHOP, self.shop()]), 1, earlier + 1 + i, self.chance(0.2))
                for i in range(count)]
        self.sql(f'INSERT INTO {self.bank.schema}.logins (id, card, shop, failed, total, slow) VALUES {_values(rows)}')
        self.report.counts['logins'] += count


class Client(Actor):
    clean = False       # its last transaction is known to have ended

    def act(self):
        if not self.clean:
            self._recover()
        self.clean = False
        self.bank = self.dice.choice(self.run.banks)
        if 'timeout' in self.run.options.disturbances:
            self.sql(f'SET statement_timeout = {self.dice.randrange(1, 30) if self.chance(0.1) else 0}')
        if self.bank.rush and self.chance(0.5):
            self.pay_in_bulk()
        elif self.chance(0.02):
            self.dice.choice([self.pay_in_bulk, self.log_in_bulk])()
        elif self.chance(0.5):
            self._take_step(exact=True)
        else:
            self._run_transaction(self.dice.choice(['READ COMMITTED'] * 6 + ['REPEATABLE READ', 'SERIALIZABLE']))
        self.clean = True

    def finish(self):
        self._recover()
        super().finish()

    def _recover(self):
        """Wait until this client's former backend is gone, and commit what it has prepared"""
        self.sql('RESET statement_timeout')
        self.sql(f'SELECT pg_advisory_lock({self.number})')
        if self.sql(f"SELECT 1 FROM pg_prepared_xacts WHERE gid = '{self.sql.name}'"):
            self.sql(f"COMMIT PREPARED '{self.sql.name}'")

    def _run_transaction(self, level):
        self.sql(f'BEGIN ISOLATION LEVEL {level}')
        for _ in range(self.dice.randrange(1, 4)):
            savepoint = self.chance(0.4)
            if savepoint:
                self.sql('SAVEPOINT s')
            self._take_step(exact=level == 'READ COMMITTED')
            refused = self.sql.connection.info.transaction_status == psycopg2.extensions.TRANSACTION_STATUS_INERROR
            if savepoint:
                self.sql('ROLLBACK TO s' if refused or self.chance(0.4) else 'RELEASE s')
            elif refused:
                self.sql('ROLLBACK')
                return
        end = 'ROLLBACK' if self.chance(0.2) else 'COMMIT'
        if self.chance(0.125):
            self.sql(f"PREPARE TRANSACTION '{self.sql.name}'")
            self.sql(f'SELECT pg_sleep({self.dice.random() / 5})')
            end += f" PREPARED '{self.sql.name}'"
        self.sql(end)

    def _take_step(self, exact):
        """Draw a step by its weight.  With "exact", our queries see the same rows as the screen."""
        steps = {self.pay_honestly: 2, self.pay_blocked_shop: 1, self.pay_shared_card: 2, self.change_shared_card: 1}
        if exact:
            steps.update({self.use_own_card: 5, self.probe_logins: 1, self.log_in: 2})
        self.dice.choices(list(steps), steps.values())[0]()

    # The steps

    def pay_honestly(self, count=None):
        cards = sorted(self.dice.sample(HONEST_CARDS, count or self.dice.choice([1, 1, 1, 3, 8])))
        shop = self.shop()
        self.insert([(card, shop, 0.01, 'slow' if self.chance(0.3) else 'honest', 0) for card in cards], 'approve')

    def pay_in_bulk(self):
        self.pay_honestly(60)

    def pay_blocked_shop(self):
        self.insert([(self.dice.choice(HONEST_CARDS), BLOCKED_SHOP, 1, 'blocked', 0)], 'deny')

    def pay_shared_card(self):
        card, shop = self._shared_card(), self.shop()
        self.insert([(card, shop, self.dice.randrange(50, 400), self.dice.choice(['shared', 'held']), 0)
                     for _ in range(self.dice.choice([1, 1, 2]))], None)

    def change_shared_card(self):
        if self.chance(1 / 3):
            self._raise_payment(self._shared_card(), 'shared', self.dice.randrange(1, 300), None)
        else:
            self._undo_payment(self._shared_card(), self.dice.choice(['shared', 'held']))

    def use_own_card(self):
        card = self._own_card()
        room = self.room(card)
        amount, want = self.dice.choice([(room, 'approve'), (room + 0.01, 'deny'), (min(room, 150), 'approve')])
        if room <= 0 or self.chance(0.2):
            self._undo_payment(card, 'own')
        elif self.chance(0.3):
            self._raise_payment(card, 'own', amount, want)
        else:
            self.insert([(card, self.shop(), amount, 'own', 0)], want)

    def probe_logins(self):
        """The rule "guessed" denies this payment if its screen counts more logins than the payment says"""
        card = self._own_card()
        fewer, want = self.dice.choice([(0, 'approve'), (1, 'deny')])
        self.insert([(card, self.shop(), 0, 'probe', self._count_logins(card) - fewer)], want)

    def log_in(self):
        card = self._own_card()
        self.insert_logins(card, self._count_logins(card), self.dice.choice([1, 1, 1, 3, 10]))

    def log_in_bulk(self):
        """Takes a new card, since later rows may overtake a large transaction"""
        self.insert_logins(NEW_CARDS + next(ids), 0, 80)

    # Parts of steps

    def _own_card(self):
        return self.number * 4 + self.dice.randrange(4)

    def _shared_card(self):
        """One of four cards, which are replaced before long so that there is room to compete for"""
        return SHARED_CARDS + int(time.time()) - self.bank.opened + self.dice.randrange(4)

    def _count_logins(self, card):
        return self.sql.value(f'SELECT sum(failed) FROM {self.bank.schema}.logins WHERE card = {card}')

    def _pick_payment(self, card, kind):
        return f"""id = (SELECT id FROM {self.bank.schema}.pay WHERE card = {card} AND kind = '{kind}'
                         AND decision <> 'deny' AND NOT declined ORDER BY id % {self.dice.randrange(2, 9)} LIMIT 1)"""

    def _raise_payment(self, card, kind, by, want):
        # an upsert could bring back a shared payment that another client is deleting
        if kind == 'shared' or self.chance(0.5):
            statement = 'UPDATE {schema}.pay SET amount = amount + {by} WHERE {picked}'
        else:
            statement = """INSERT INTO {schema}.pay ({columns}, at)
                SELECT id, card, shop, amount + {by}, kind, total, at FROM {schema}.pay WHERE {picked}
                ON CONFLICT ({key}) DO UPDATE SET amount = EXCLUDED.amount"""
        self.pay(self.bank.format(statement, columns=COLUMNS, by=by, picked=self._pick_payment(card, kind)), want)

    def _undo_payment(self, card, kind):
        if kind == 'held' or self.chance(0.5):
            statement = 'UPDATE {schema}.pay SET declined = true WHERE {picked}'
        else:
            statement = """WITH deleted AS (DELETE FROM {schema}.pay WHERE {picked} RETURNING id)
                INSERT INTO {schema}.gone TABLE deleted"""
        self.sql(self.bank.format(statement, picked=self._pick_payment(card, kind)))


class Visitor(Actor):
    """Logins have no screen, so the worker still gets events while a lock holds up all clients"""

    def act(self):
        self.bank = self.dice.choice(self.run.banks)
        self.insert_logins(NEW_CARDS + next(ids), 0, 1)
        self.run.stop.wait(0.05)


class Analyst(Actor):
    def act(self):
        self.run.stop.wait(0.3)
        self.bank = self.dice.choice(self.run.banks)
        oracles.ask(self.report, self.sql, self.bank, oracles.WITHIN_LIMIT)
        stream = self.bank.format('{pay}')
        for key, in self.sql(f"""SELECT event_key FROM risk_alert.reviews
                                 WHERE stream = '{stream}' AND state = 'waiting' ORDER BY deadline LIMIT 3"""):
            try:
                self.decide(stream, key, self.dice.choice(['approve', 'deny']))
                self.report.counts['verdicts'] += 1
            except psycopg2.errors.ObjectNotInPrerequisiteState as error:
                self.sql.roll_back()
                if 'already' not in str(error):     # a colleague or the deadline may have been faster
                    raise
