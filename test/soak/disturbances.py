"""What administrators do while clients pay.  DISTURBANCES, at the end, is the list."""
import contextlib
import dataclasses
import math
import os
import signal
import threading
import time
import typing

import psycopg2
import psycopg2.errors

from actors import CLIENTS, COLUMNS, Actor
from bank import FILL_SHOPS, NEW_CARDS, PARTITIONS, ids
from server import FAST, IMMEDIATE, Session, wait_until

CANCELED = ('57014',)
DISCONNECTED = ('lost', '57P01', '57P02')
PLAIN, PARTITIONED = 0, 1

_server_is_down = threading.Lock()


@dataclasses.dataclass
class Disturbance:
    action: typing.Callable     # is called with the administrator
    errors: tuple = ()          # SQLSTATEs that it may cause in other sessions
    bank: int = None            # if it needs a certain one
    rest: int = 0               # it is not repeated for this many times its duration, so that payments go on


class Locking(str):
    """A statement that blocks readers of something that its bank's screen reads.  Nothing else excuses a refusal."""


class Schedule:
    """Deals the chosen disturbances like a deck of cards, so that each has its turn even in a short run"""

    def __init__(self, names, dice):
        self.errors = {sqlstate for name in names for sqlstate in DISTURBANCES[name].errors}
        self._names, self._dice = names, dice
        self._deck = []
        self._not_before = dict.fromkeys(names, 0)
        self._lock = threading.Lock()

    def begin(self):
        """Return the name of the next one, or None if there is nothing to do now"""
        with self._lock:
            self._deck = self._deck or self._dice.sample(self._names, len(self._names))
            name = self._deck.pop() if self._deck else None
            if name is None or time.monotonic() < self._not_before[name]:
                return None
            if DISTURBANCES[name].rest:
                self._not_before[name] = math.inf
            return name

    def end(self, name, duration):
        """The fewer disturbances were chosen, the sooner each returns"""
        share = len(self._names) / len(DISTURBANCES)
        self._not_before[name] = time.monotonic() + duration * DISTURBANCES[name].rest * share


class Administrator(Actor):
    words = None        # for the statements of the current disturbance

    def act(self):
        if self.run.stop.wait(self.dice.random() * 0.6) or not (name := self.run.schedule.begin()):
            return
        disturbance = DISTURBANCES[name]
        self.bank = self.dice.choice(self.run.banks) if disturbance.bank is None else self.run.banks[disturbance.bank]
        self.words = self._draw_words()
        began = time.monotonic()
        try:
            disturbance.action(self)
        finally:
            self.run.schedule.end(name, time.monotonic() - began)
        self.report.counts['disturbances'] += 1
        self.report.counts[f'did {name}'] += 1

    def may_get(self, sqlstate):
        """Administrators also meet each other's half-done work, such as a renamed column or a pending detach"""
        # 42804: a column was renamed between the creation of a partition and its ATTACH
        return super().may_get(sqlstate) or sqlstate in ('42703', '42804', '42P01', '42704', '55000', '55006', '55P03')

    def do(self, statement, **more):
        with self.bank.locking() if isinstance(statement, Locking) else contextlib.nullcontext():
            return self.sql(self.bank.format(statement, **self.words, **more))

    def insist(self, statement):
        """Repeat a statement that cleans up until it has succeeded"""
        def attempt():
            try:
                self.do(statement)
            except psycopg2.Error as error:
                self.handle_error(error)
                return False
            return True
        wait_until(attempt)

    def _draw_words(self):
        dice, schema, n = self.dice, self.bank.schema, next(ids)
        watched = dice.choice(['pay', 'logins'])
        table = dice.choice([watched, watched, 'shops'])
        return {
            'n': n,
            'table': f'{schema}.{table}',
            'leaf': f'{schema}.{table}' + (f'_{dice.randrange(PARTITIONS)}' if self.bank.partitioned else ''),
            'indexed': '(shop) INCLUDE (blocked, cap)' if table == 'shops' else '(card, at) INCLUDE (id, shop)',
            'watched': f'{schema}.{watched}',
            'stream': f'{schema}_{watched}',
            'ours': 'risk_alert.' + dice.choice(['alert', 'alert_event', 'queue_0', 'review', 'refused_event']),
            'future': f"FOR VALUES FROM (date '2100-01-01' + {n}) TO (date '2100-01-02' + {n})",
            'client': f"pg_stat_activity WHERE application_name = 'client{dice.randrange(CLIENTS)}'",
            'workers': "pg_stat_activity WHERE backend_type LIKE 'risk_alert%' AND datname IS NOT NULL"
                       f' AND pid % 2 = {dice.randrange(2)}',
            'briefly': f'SELECT pg_sleep({dice.random() / 2})',
            'long': f'SELECT pg_sleep({self.run.options.lock_seconds})'}      # stands for a large table


def one_of(*alternatives, **properties):
    """A disturbance that draws an alternative: a statement, or a list of statements that are run one by one"""
    def action(admin):
        drawn = admin.dice.choice(alternatives)
        for statement in [drawn] if isinstance(drawn, str) else drawn:
            admin.do(statement)
    return Disturbance(action, **properties)


def everywhere(statement):
    """A disturbance that locks something that the screens of both banks read"""
    def action(admin):
        with admin.run.banks[PLAIN].locking(), admin.run.banks[PARTITIONED].locking():
            admin.do(statement)
    return Disturbance(action)


def build_backlog(admin):
    """Hold up the worker with a table that no screen reads, while many payments commit"""
    for bank in admin.run.banks:
        bank.rush = True
    try:
        admin.do('BEGIN; LOCK plain.ratings, part.ratings; SELECT pg_sleep(6); COMMIT')
    finally:
        for bank in admin.run.banks:
            bank.rush = False


def reload_often(admin):
    """Change referenced tables in quick succession, to hit the moments between the worker's steps"""
    for _ in range(10):
        admin.do('TRUNCATE {schema}.ratings; INSERT INTO {schema}.ratings SELECT generate_series(0, 99), false')
        for _ in range(40):     # a held stream is tried again only after 20 ms, and GRANT must commit just then
            admin.do('LOCK ONLY plain.shops, ONLY part.shops IN SHARE UPDATE EXCLUSIVE MODE; '
                     'GRANT SELECT ON plain.shops, part.shops TO reader')
            time.sleep(admin.dice.random() / 100)


def interrupt_detach(admin):
    """Leave a partition "detach pending".  No query sees its payment any more, so the limit must not count it."""
    card = NEW_CARDS + admin.words['n']
    at = f"to_timestamp({admin.bank.opened}) - interval '5 h' - interval '{admin.words['n']} us'"
    try:
        admin.do(Locking("CREATE TABLE part.p{n} PARTITION OF part.pay FOR VALUES FROM ({at}) TO ({at} + '1 us')"),
                 at=at)
        admin.do('INSERT INTO part.gone VALUES ({n})')
        admin.pay(f"INSERT INTO part.pay ({COLUMNS}, at) VALUES ({admin.words['n']}, {card}, 1, 900, 'own', 0, {at})",
                  'approve')
        for _ in range(3):      # gets the card's window into the cache
            admin.insert([(card, 1, 1, 'own', 0)], 'approve')
            admin.do("SELECT risk_alert.drain('1 s')")
        with Session(admin.run.server, 'report') as report, Session(admin.run.server, 'detach') as detach:
            detach("SET statement_timeout = '500 ms'")
            report('BEGIN; LOCK ONLY part.pay IN ACCESS SHARE MODE')
            with contextlib.suppress(psycopg2.errors.QueryCanceled):
                detach(f"ALTER TABLE part.pay DETACH PARTITION part.p{admin.words['n']} CONCURRENTLY")
        if admin.do("SELECT 1 FROM pg_inherits WHERE inhrelid = 'part.p{n}'::regclass AND inhdetachpending"):
            admin.report.counts['pending detaches'] += 1
            admin.insert([(card, 1, admin.room(card), 'own', 0)], 'approve')
            admin.do(Locking('ALTER TABLE part.pay DETACH PARTITION part.p{n} FINALIZE'))
    finally:
        admin.insist(Locking('DROP TABLE IF EXISTS part.p{n}'))


def storm(admin):
    """Make many attempts that are refused or held, on one card or on many"""
    first = NEW_CARDS * 100 + admin.words['n'] * 1000
    payee, amount = admin.dice.choice([('thief', 1), ('shop', 900)])
    admin.sql(f"""DO $$ BEGIN FOR i IN 0 .. 299 LOOP
        BEGIN
            INSERT INTO life.payouts (id, card, payee, amount, status)
                VALUES ({first} + i, {first} + i * {admin.dice.randrange(2)}, '{payee}', {amount}, 'sent');
            RAISE 'an attempt of a storm has passed';
        EXCEPTION WHEN SQLSTATE 'RA001' OR SQLSTATE 'RA003' THEN
        END;
    END LOOP; END $$""")


def crash_backend(admin):
    with _server_is_down, Session(admin.run.server, 'victim') as victim:
        admin.do('SELECT 1')
        os.kill(victim.value('SELECT pg_backend_pid()'), signal.SIGKILL)
        with contextlib.suppress(psycopg2.Error):       # the postmaster ends this session too
            admin.do("SELECT pg_sleep_for('1 day')")
        admin.insist('SELECT 1')
        admin.run.stop.wait(2)


def restart_server(admin):
    with _server_is_down:
        admin.sql.close()
        admin.run.server.stop(admin.dice.choice([FAST, IMMEDIATE]))
        admin.run.server.start()
        admin.run.stop.wait(2)


# GRANT takes no lock, and fails with an internal error if another administrator changes the table
_ALONE = 'LOCK ONLY {table} IN SHARE UPDATE EXCLUSIVE MODE; '
_ATTACH = ['CREATE TABLE part.p{n} (LIKE {watched})', 'ALTER TABLE {watched} ATTACH PARTITION part.p{n} {future}']

# The words in braces come from Administrator._draw_words() and Bank.format()
DISTURBANCES = {
    # Maintenance
    'analyze': one_of('ANALYZE {table}', 'VACUUM {table}', 'VACUUM (FREEZE) {leaf}'),
    'vacuum_full': one_of(Locking('VACUUM FULL {table}'), Locking('VACUUM FULL {leaf}')),
    'vacuum_ours': one_of('VACUUM FULL {ours}', 'REINDEX TABLE CONCURRENTLY {ours}'),
    'vacuum_rules': everywhere('VACUUM FULL risk_alert.rule'),
    'vacuum_catalog': everywhere('VACUUM FULL pg_class'),
    'invalidations': one_of("DO 'BEGIN FOR i IN 1..80 LOOP CREATE TEMP TABLE t (a text); DROP TABLE t; END LOOP; END'"),
    'reindex': one_of('REINDEX TABLE CONCURRENTLY {leaf}', Locking('REINDEX TABLE {leaf}')),
    'lock': one_of(Locking('BEGIN; LOCK {table}; {briefly}; COMMIT'), Locking('BEGIN; LOCK {leaf}; {briefly}; COMMIT')),
    'long_reindex': one_of(Locking('BEGIN; REINDEX TABLE plain.shops; {long}; COMMIT'), bank=PLAIN, rest=8),
    'long_lock': one_of(Locking('BEGIN; LOCK part.shops_0; {long}; COMMIT'),
                        Locking('BEGIN; LOCK {leaf}; {long}; COMMIT'),
                        Locking('BEGIN; LOCK {table}; {long}; COMMIT'), bank=PARTITIONED, rest=8),
    'backlog': Disturbance(build_backlog, rest=10),
    'reload': one_of(Locking('BEGIN; TRUNCATE {schema}.shops; ' + FILL_SHOPS + '; COMMIT'),
                     'BEGIN; DELETE FROM {schema}.shops; ' + FILL_SHOPS + '; COMMIT',
                     Locking('BEGIN; TRUNCATE {table}; ROLLBACK')),
    'reload_often': Disturbance(reload_often, rest=2),

    # Migrations
    'grant': one_of([_ALONE + 'GRANT SELECT ON {table} TO reader', _ALONE + 'REVOKE SELECT ON {table} FROM reader'],
                    ['CREATE ROLE r{n}', 'DROP ROLE r{n}']),
    'index': one_of(['CREATE INDEX CONCURRENTLY i{n} ON {leaf} {indexed}', '{briefly}',
                     'DROP INDEX CONCURRENTLY {schema}.i{n}']),
    'column': one_of([Locking('ALTER TABLE {table} ADD c{n} int DEFAULT 1'), Locking('ALTER TABLE {table} DROP c{n}')]),
    'rename': one_of([Locking('ALTER TABLE {watched} RENAME land TO country'),
                      Locking('ALTER TABLE {watched} RENAME country TO land')]),
    'rewrite': one_of([Locking('ALTER TABLE {table} ALTER spare TYPE bigint'),
                       Locking('ALTER TABLE {table} ALTER spare TYPE int')]),
    'partition': one_of(
        [*_ATTACH, Locking('ALTER TABLE {watched} DETACH PARTITION part.p{n}'), 'DROP TABLE part.p{n}'],
        [*_ATTACH, Locking('ALTER TABLE {watched} DETACH PARTITION part.p{n} CONCURRENTLY'), 'DROP TABLE part.p{n}'],
        [Locking('CREATE TABLE part.p{n} PARTITION OF {watched} {future}'), Locking('TRUNCATE part.p{n}'),
         Locking('DROP TABLE part.p{n}')], bank=PARTITIONED),
    'interrupted_detach': Disturbance(interrupt_detach, bank=PARTITIONED, rest=3),

    # Changes of the configuration
    'rules': one_of(["SELECT risk_alert.create_rule('{stream}', 'r{n}', 'card < 0')",
                     "SELECT risk_alert.drop_rule('{stream}', 'r{n}')"],
                    "SELECT risk_alert.alter_stream('{stream}')",
                    "SELECT risk_alert.alter_screen('{pay}', updates => {updates})"),
    'features': one_of(["SELECT risk_alert.create_feature('{stream}', 'f{n}', 'card', 'max(shop)', '1 hour')",
                        "SELECT risk_alert.create_rule('{stream}', 'r{n}', 'f{n} < 0', 1)",
                        "SELECT risk_alert.drop_rule('{stream}', 'r{n}')",
                        "SELECT risk_alert.drop_feature('{stream}', 'f{n}')"]),
    'limits': one_of("SELECT risk_alert.alter_limit('{pay}', 'daily', within => interval '1 day {n} seconds')",
                     "SELECT risk_alert.alter_limit('{pay}', 'daily', maximum => 'ref.cap + 0 * {n}'::text)"),

    # Attacks
    'storm': Disturbance(storm, rest=8),

    # Interruptions
    'timeout': one_of([], errors=CANCELED),     # clients set a statement_timeout themselves
    'cancel': one_of('SELECT pg_cancel_backend(pid) FROM {client}', errors=CANCELED),
    'terminate': one_of('SELECT pg_terminate_backend(pid) FROM {client}', errors=DISCONNECTED),
    'worker': one_of('SELECT pg_cancel_backend(pid) FROM {workers}', 'SELECT pg_terminate_backend(pid) FROM {workers}'),
    'crash': Disturbance(crash_backend, errors=DISCONNECTED, rest=15),
    'restart': Disturbance(restart_server, errors=DISCONNECTED, rest=15),
}
