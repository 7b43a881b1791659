"""The tables and rules.  Two banks have a schema each, one with plain and one with partitioned tables."""
import contextlib
import dataclasses
import itertools
import math
import time

LIMIT = 1000                # of each card, for a day
BLOCKED_SHOP = 0
PARTITIONS = 3

# Ranges of cards.  Those below SHARED_CARDS belong to one actor each, and those from NEW_CARDS on are used once.
SHARED_CARDS = 1000
HONEST_CARDS = range(1000000, 1009000)      # these stay far below the limit
NEW_CARDS = 2000000

ids = itertools.count(1)    # for rows, cards and names

TABLES = """
CREATE SCHEMA {schema};
SET search_path = {schema}, risk_alert;
CREATE TABLE shops (shop int PRIMARY KEY, blocked bool, cap int, rate int, spare int) {by_shop};
CREATE TABLE ratings (shop int PRIMARY KEY, risky bool);    -- only a shadow rule reads this
CREATE TABLE pay (id bigint, card int, shop int, amount numeric(12,2), kind text, total int, spare int,
  declined bool NOT NULL DEFAULT false, land text DEFAULT 'DE', score int, decision text, skipped text,
  at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY ({key})) {by_time};
CREATE TABLE logins (id bigint, card int, shop int, failed int, total int, slow bool, spare int, land text DEFAULT 'DE',
  at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY ({key})) {by_time};
CREATE INDEX ON pay (card, at);
CREATE INDEX ON pay (shop, at);
CREATE INDEX ON logins (card, at);
CREATE TABLE gone (id bigint);      -- payments that were deleted
CREATE TABLE verdicts (id bigint, decision text);
CREATE FUNCTION hear() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN INSERT INTO {schema}.verdicts VALUES (NEW.id, NEW.decision); RETURN NULL; END';
CREATE TRIGGER hear AFTER UPDATE ON pay FOR EACH ROW WHEN (NEW.kind = 'held' AND OLD.decision <> NEW.decision)
  EXECUTE FUNCTION hear()"""

FILL_SHOPS = 'INSERT INTO {schema}.shops SELECT g, g = {blocked_shop}, {limit}, 1 FROM generate_series(0, {shops}) g'

HISTORY = """
INSERT INTO ratings SELECT g, false FROM generate_series(0, 99) g;
INSERT INTO pay (id, card, shop, amount, kind, at)
  SELECT -g, {honest_cards} + g % 6000, 1 + g % 99, 1, 'old', now() - g * interval '1 s'
  FROM generate_series(1, 11000) g;
INSERT INTO logins (id, card, shop, failed, at)
  SELECT -g, g % 20, 1, 1, now() - g * interval '1 s' FROM generate_series(1, 2500) g;
ANALYZE pay, logins, shops, ratings"""

RULES = """
SELECT watch('logins', 'at', name => '{logins}');
SELECT create_reference('{logins}', 'ref', 'shops', 'ref.shop = event.shop');
SELECT create_feature('{logins}', 'fails', 'card', 'sum(failed)', '1 day');
-- A rule on sums alone is also tried at the times of later rows, where "total" is out of date
SELECT create_feature('{logins}', 'fewest', 'card', 'min(failed)', '1 day');
SELECT create_rule('{logins}', 'wrong_sum', 'fails <> total OR fewest < 0');
SELECT create_rule('{logins}', 'blocked', $$ref.blocked OR land = 'XX'$$);
SELECT create_rule('{logins}', 'waits', 'slow', wait => '2 s');

SELECT watch('pay', 'at', name => '{pay}', amount => 'amount');
SELECT create_reference('{pay}', 'ref', 'shops', 'ref.shop = event.shop');
SELECT create_reference('{pay}', 'rating', 'ratings', 'rating.shop = event.shop');
SELECT add_screen('{pay}', 'score', 'decision', '{on_deny}', '{concurrency}', on_failure => 'closed',
  skipped_column => 'skipped', updates => {updates});
SELECT create_limit('{pay}', 'daily', 'card', '{amount}', '1 day', 'ref.cap'::text, filter => 'NOT declined');
SELECT create_feature('{pay}', 'fails', 'card', 'sum(failed)', '1 day', source => '{logins}');
SELECT create_feature('{pay}', 'lands', 'card', 'count(DISTINCT land)', '1 hour');
SELECT create_feature('{pay}', 'busy', 'shop', 'count(*)', '1 day');
SELECT create_rule('{pay}', 'guessed', $$kind = 'probe' AND fails > total$$, 100);
SELECT create_rule('{pay}', 'blocked', 'ref.blocked', 100);
SELECT create_rule('{pay}', 'odd', 'lands > 1 OR busy < 1', 1);
SELECT create_rule('{pay}', 'held', $$kind = 'held'$$, decision => 'review');
SELECT create_rule('{pay}', 'waits', $$kind = 'slow' AND ref.cap > 0$$, wait => '2 s');
SELECT create_rule('{pay}', 'on_trial', 'rating.risky', status => 'shadow');
SELECT alter_stream('{pay}', reads_decision => true, review_within => '3 s', on_review_timeout => '{deadline}', set_later => 'declined')"""


@dataclasses.dataclass
class Bank:
    schema: str
    shops: int
    on_deny: str
    concurrency: str
    updates: bool
    deadline: str
    amount: str

    def __post_init__(self):
        self.partitioned = self.schema == 'part'
        self.opened = int(time.time())
        self.rush = False       # clients send many payments, to build up a backlog
        self._locks = []        # [from, until]

    def format(self, text, **more):
        """Fill in a statement.  {pay} and {logins} are the names of the streams."""
        return text.format(
            **vars(self), **more, pay=f'{self.schema}_pay', logins=f'{self.schema}_logins',
            key='id, at' if self.partitioned else 'id',
            limit=LIMIT, blocked_shop=BLOCKED_SHOP, honest_cards=HONEST_CARDS.start)

    def create(self, sql, seconds):
        sql(self.format(TABLES, by_time='PARTITION BY RANGE (at)' if self.partitioned else '',
                        by_shop='PARTITION BY HASH (shop)' if self.partitioned else ''))
        if self.partitioned:
            self._create_partitions(sql, seconds)
        for statements in FILL_SHOPS, HISTORY, RULES:
            sql(self.format(statements))
        if not self.partitioned:
            self._check_index_is_read(sql)

    def _create_partitions(self, sql, seconds):
        """New rows change their partition during the run.  Times outside the bounds are left to the disturbances."""
        bounds = [f'to_timestamp({self.opened + offset})' for offset in (-4 * 3600, -600, seconds // 2 + 5)]
        bounds.append("'2100-01-01'")
        for i in range(PARTITIONS):
            for table in 'pay', 'logins':
                sql(f'CREATE TABLE {table}_{i} PARTITION OF {table} FOR VALUES FROM ({bounds[i]}) TO ({bounds[i + 1]})')
            sql(f'CREATE TABLE shops_{i} PARTITION OF shops FOR VALUES WITH (MODULUS {PARTITIONS}, REMAINDER {i})')

    def _check_index_is_read(self, sql):
        """A REINDEX of the shops tests nothing unless look-ups use the index"""
        scans = "SELECT pg_stat_get_xact_numscans('shops_pkey'::regclass)"
        before = sql.value('BEGIN; ' + scans)
        sql("INSERT INTO pay (id, card, shop, amount, kind, total) VALUES (0, 0, 1, 1, 'own', 0)")
        if sql.value(scans) == before:
            raise RuntimeError('the shops are not read through their index')
        sql('ROLLBACK')

    @contextlib.contextmanager
    def locking(self):
        """Wraps a statement that awaits or holds a lock that blocks this bank's screen"""
        span = [time.monotonic(), math.inf]
        self._locks.append(span)
        try:
            yield
        finally:
            span[1] = time.monotonic()

    def was_locked_since(self, moment):
        return any(until >= moment for _, until in self._locks)


def draw_banks(dice):
    """Return the plain and the partitioned bank.  Between them they have both values of each option."""
    options = [('mark', 'error'), ('pending', 'serial'), (True, False), ('approve', 'deny'),
               ('amount', 'amount * ref.rate')]
    first, second = zip(*(dice.sample(values, 2) for values in options))
    return [Bank('plain', 20000, *first), Bank('part', 99, *second)]
