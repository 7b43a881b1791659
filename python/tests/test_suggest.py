"""The subcommand "suggest"."""

import re
from itertools import product
from unittest.mock import patch

import numpy as np

from risk_alert_model.conditions import Input, Term, find_conditions

from .common import Case, query

# One event in ten minutes, with four kinds of fraud and some that nothing explains.  All values of
# "Big %s" are the same in float32.  February is the test, and its frauds are less regular.
SETUP = r"""
CREATE TYPE tier AS ENUM ('gold', 'plain');
CREATE DOMAIN level AS tier;
CREATE TABLE "Odd %s" (id int PRIMARY KEY, at timestamptz, card int, amount numeric,
                       "Big %s" float8, "a""b" text, "order" bool, x real, tier level, doc jsonb,
                       "Fraud" bool, copy int GENERATED ALWAYS AS ("Fraud"::int) STORED,
                       score int, decision text, skipped text);
CREATE INDEX ON "Odd %s" (card, at);
SELECT setseed(0.2);
INSERT INTO "Odd %s"
SELECT n, at, n % 50, amount, big, ab, o, x, 'plain', '{}',
       CASE WHEN n % 97 = 0 THEN NULL WHEN at >= '2020-02-01Z' AND random() < 0.1 THEN n % 3 = 0
            ELSE (amount > 97 OR big > 1e9 + 0.96 OR ab = 'O''Neil\ %s' OR (x IS NULL AND NOT o)
                  OR random() < 0.003) IS TRUE END
  FROM (SELECT n, '2020-01-01Z'::timestamptz + n * interval '10 minutes' AS at,
               ceil(100 * random()) AS amount, 1e9 + floor(100 * random()) / 100 AS big,
               CASE WHEN random() < 0.03 THEN 'O''Neil\ %s' ELSE nullif(n % 7, 0)::text END AS ab,
               (ARRAY[true, false, NULL])[1 + floor(3 * random())] AS o,
               CASE WHEN random() > 0.1 THEN random() END AS x
          FROM generate_series(0, 5903) n) made;
UPDATE "Odd %s" SET score = copy, decision = (ARRAY['approve', 'deny'])[copy + 1], skipped = copy;
SELECT risk_alert.watch('"Odd %s"', 'at', name => 'odd', amount => 'amount', label => '"Fraud"',
                        label_delay => '2 days');
SELECT risk_alert.add_screen('odd', 'score', 'decision', skipped_column => 'skipped');
SELECT risk_alert.create_feature('odd', 'usual', 'card', 'avg(amount)', '3 days');
SELECT risk_alert.create_feature('odd', 'risk', 'card', 'avg("Fraud"::int)', '9 days');
SELECT risk_alert.create_feature('odd', 'copies', 'card', 'sum(copy)', '1 hour');
SELECT risk_alert.create_feature('odd', 'scores', 'card', 'sum(score)', '1 hour');
SELECT risk_alert.create_rule('odd', 'suggested_1', 'amount > 97');
CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst;
GRANT SELECT ON "Odd %s" TO ann;
"""
PLANTED = [
    '"Big %s" > 1000000000.96',
    r""""a""b" = E'O''Neil\\ %s'""",
    'NOT "order" AND x IS NULL',
]


def read_conditions(report: str) -> dict[str, str]:
    """Returns the printed conditions by name."""
    return dict(re.findall(r"^(suggested_\d+): (.*)", report, re.MULTILINE))


def read_planted(report: str) -> list[str]:
    """Returns the printed conditions and their terms in a fixed order."""
    return sorted(" AND ".join(sorted(x.split(" AND "))) for x in read_conditions(report).values())


class Suggesting(Case):
    @classmethod
    def setUpClass(cls) -> None:
        query("SELECT;" + SETUP)

    def suggest(self, *options: str, status: int = 0) -> str:
        return self.run_command("suggest", "odd", "--test-from=2020-02-01", *options, status=status)

    def alter(self, label: str, delay: str) -> None:
        """Changes the stream's label until the test ends."""
        change = "SELECT risk_alert.alter_stream('odd', label => %s, label_delay => %s)"
        self.addCleanup(query, change, '"Fraud"', "2 days")
        query(change, label, delay)

    def test_the_missed_frauds_are_found_with_the_figures_of_a_backtest(self) -> None:
        report = self.suggest("--until=2020-02-11")
        self.assertEqual(read_planted(report), PLANTED)
        rules = read_conditions(report)
        for name, condition in {**rules, "any of them": " OR ".join(rules.values())}.items():
            (expected,) = query(
                'SELECT fired, true_positives, "precision", recall, fired / 10.0::float8,'
                " new_alerts / 10.0::float8, new_true_positives"
                " FROM risk_alert.rule_variants('odd', ARRAY[%s], '2020-02-01Z', '2020-02-11Z')",
                condition,
            )
            printed = re.findall(f"^{name} +(.*)", report, re.MULTILINE)[0].split()
            np.testing.assert_allclose(np.array(printed, dtype=float), expected, atol=0.00051)
        (counts,) = query(
            'SELECT count("Fraud"), sum(copy), sum(copy * (amount <= 97)::int)'
            """ FROM "Odd %s" WHERE at < '2020-01-30Z'"""
        )
        self.assertIn("{:,} labelled events, {} frauds, {} missed".format(*counts), report)

    def test_fired_events_without_a_label_are_counted(self) -> None:
        self.alter('CASE WHEN id % 3 > 0 THEN "Fraud" END', "2 days")
        report = self.suggest()
        self.assertIn("new frauds  unlabelled\n", report)
        fired = " OR ".join(read_conditions(report).values())
        ((expected,),) = query(
            f'SELECT count(*) FROM "Odd %s" WHERE ({fired})'
            """ AND (id % 3 = 0 OR "Fraud" IS NULL) AND at >= '2020-02-01Z'"""
        )
        self.assertRegex(report, f"any of them .* {expected}\n")

    def test_each_form_of_term_means_the_same_in_sql(self) -> None:
        values = np.array([np.nan, 0, 1, 2, 3])
        for x, column in [
            (Input("v", "number", values * 10 - 20.5, []), "NULL, -20.5, -10.5, -0.5, 9.5"),
            (Input("v", "boolean", values[:3], []), "NULL, false, true"),
            (Input("v", "category", values, ["'a'", None, "'c'", "'d'"]), "NULL,'a','?','c','d'"),
        ]:
            forms = product((True, False), x.values[1:-1].tolist(), (True, False))
            for form in [*forms, (True, -np.inf, False), (False, -np.inf, True)]:
                term = Term(x, *form)
                found = query(f"SELECT ({term}) IS TRUE FROM unnest(ARRAY[{column}]) v")
                self.assertEqual([row[0] for row in found], term.holds().tolist(), term)

    def test_a_column_that_gives_the_label_away_is_warned_of(self) -> None:
        self.assertNotIn("alone finds", self.suggest())
        self.addCleanup(query, 'ALTER TABLE "Odd %s" DROP refund, DROP scenario, DROP settled')
        query(
            'ALTER TABLE "Odd %s" ADD refund text, ADD scenario int, ADD settled int;'
            """UPDATE "Odd %s" SET refund = CASE copy WHEN 1 THEN 'full' ELSE 'none' END,"""
            " scenario = copy * (1 + id - id / 3 * 3), settled = nullif(copy, 1)"
        )
        warned = re.findall(r"WARNING: (\S+) alone finds", self.suggest())
        self.assertEqual(warned, ["refund", "scenario", "settled"])

    def test_a_small_entity_is_not_learned_by_heart(self) -> None:
        frauds = np.arange(20_000) < 10
        for kind, expected in {"category": ["v = 'a'"], "entity": []}.items():
            x = Input("v", kind, frauds.astype(float), [None, "'a'"])
            self.assertEqual(find_conditions([x], frauds, np.ones(len(frauds)), 5), expected)

    def test_nothing_that_tells_the_label_is_an_input(self) -> None:
        inputs = 'Inputs: card, amount, "Big %s", "a""b", "order", x, tier::text, '
        self.assertIn(inputs + "risk, usual, amount / NULLIF(usual, 0)\n", self.suggest())
        self.alter("copy = 1", "0")
        self.assertIn(inputs[:-2] + "\n", self.suggest("--exclude=usual"))

    def test_later_labels_play_no_part_in_choosing(self) -> None:
        before = self.suggest()
        self.alter(""""Fraud" OR (at >= '2020-01-30Z' AND card < 5)""", "2 days")
        after = self.suggest()
        self.assertEqual(read_conditions(after), read_conditions(before))
        self.assertNotEqual(after.splitlines()[-1], before.splitlines()[-1])

    def test_a_condition_that_fails_on_the_later_period_is_not_printed(self) -> None:
        self.addCleanup(query, 'ALTER TABLE "Odd %s" DROP ended')
        query(
            'ALTER TABLE "Odd %s" ADD ended bool;'
            """UPDATE "Odd %s" SET ended = at >= '2020-01-30Z' AND "Big %s" > 1e9 + 0.96"""
        )
        self.alter('"Fraud" AND NOT ended', "2 days")
        report = self.suggest()
        self.assertEqual(read_planted(report), PLANTED[1:])
        self.assertIn("Left out 1 of 3", report)
        self.alter("""CASE WHEN at < '2020-01-30Z' THEN "Fraud" ELSE card < 40 END""", "2 days")
        report = self.suggest(status=1)
        self.assertIn("fails on the later one", report)
        self.assertEqual(read_conditions(report), {})

    def test_a_rule_cannot_catch_frauds_by_labels_that_were_not_known(self) -> None:
        missed = re.findall(r"\d+ frauds, \d+ missed", self.suggest())
        query("SELECT risk_alert.create_rule('odd', 'knowing', %s)", '"Fraud"')
        self.addCleanup(query, "SELECT risk_alert.drop_rule('odd', 'knowing')")
        self.assertIn(missed[0], self.suggest())

    def test_an_analyst_proposes_shadow_rules(self) -> None:
        report = self.suggest("--propose", "--dsn=user=ann", "--rules=3")
        rules = "SELECT rule, condition FROM risk_alert.rules WHERE status = 'shadow' ORDER BY 1"
        self.assertEqual(query(rules), [])
        query("SELECT risk_alert.approve_changes(%s)", re.findall(r"proposal (\d+)", report)[0])
        created = dict(query(rules))
        self.assertEqual(list(created), ["suggested_2", "suggested_3", "suggested_4"])
        for name, condition in read_conditions(report).items():
            differs = f"({condition}) IS DISTINCT FROM ({created[name]})"
            self.assertEqual(query(f'SELECT id FROM "Odd %s" WHERE {differs}'), [])

        again = self.suggest("--propose", "--dsn=user=ann", "--rules=3", status=1)
        self.assertIn("all suggested rules exist already", again)
        query("SELECT risk_alert.drop_rule('odd', 'suggested_4')")
        again = self.suggest("--propose", "--dsn=user=ann", "--rules=3")
        self.assertIn("suggested_4 is left out: it exists as suggested_2.", again)
        query("SELECT risk_alert.approve_changes(%s)", re.findall(r"proposal (\d+)", again)[0])
        self.assertEqual([row[1] for row in query(rules)], list(created.values()))
        query(f"SELECT risk_alert.drop_rule('odd', rule) FROM ({rules}) r")

    def test_the_note_of_a_proposal_has_the_warnings(self) -> None:
        query("SELECT risk_alert.create_rule('odd', 'failing', '1 / card > 1')")
        self.addCleanup(query, "SELECT risk_alert.drop_rule('odd', 'failing')")
        report = self.suggest("--propose")
        ((note,),) = query("SELECT note FROM risk_alert.proposals WHERE status = 'open'")
        self.assertIn('WARNING: rule "failing" has failed', note)
        for warning in re.findall("WARNING: .*", report):
            self.assertIn(warning, note)

    def test_a_reader_learns_at_once_that_it_may_not_propose(self) -> None:
        query("SELECT; CREATE ROLE eve LOGIN IN ROLE risk_alert_reader")
        report = self.suggest("--propose", "--dsn=user=eve", status=1)
        self.assertIn("you may not propose changes", report)
        self.assertNotIn("Choosing", report)

    def test_legitimate_events_are_sampled_and_too_many_frauds_refused(self) -> None:
        with patch("risk_alert_model.suggest.MOST_EVENTS", 1000):
            self.assertEqual(read_planted(self.suggest()), PLANTED)
        with patch("risk_alert_model.suggest.MOST_EVENTS", 100):
            self.assertIn("at most 100 missed frauds", self.suggest(status=1))

    def test_what_cannot_work_is_explained(self) -> None:
        for option, message in {
            "--exclude=nothing": 'no column or feature "nothing"',
            "--from=2020-01-31": "leaves no events to choose on",
            "--until=2020-01-20": "or none to test on",
            "--from=2021-01-01": "no events with a known label",
        }.items():
            self.assertIn(message, self.suggest(option, status=1))
        for label, message in {
            '"Fraud" AND false': "has no frauds",
            '"Fraud" AND NULL': "has no frauds",
            'NULLIF("Fraud", false)': "is labelled genuine",
            "id % 100 = 1": "no short condition",
            "": "has no label",
        }.items():
            self.alter(label, "2 days" if label else "0")
            self.assertIn(message, self.suggest("--exclude=card", "--propose", status=1))
        self.alter('"Fraud"', "2 days")
        query("SELECT risk_alert.create_rule('odd', 'always', 'true')")
        self.addCleanup(query, "SELECT risk_alert.drop_rule('odd', 'always')")
        self.assertIn("the active rules miss 0 frauds", self.suggest(status=1))

    def test_dates_and_the_default_periods(self) -> None:
        query(
            "SELECT; CREATE TABLE days AS SELECT n AS id, '2020-03-01'::date - n / 20 AS day,"
            " n % 20 AS shop, n % 20 IN (3, 13) AS bad FROM generate_series(0, 1139) n;"
            " ALTER TABLE days ADD PRIMARY KEY (id);"
            " SELECT risk_alert.watch('days', 'day', entity => 'shop', label => 'bad')"
        )
        report = self.run_command("suggest", "days")
        self.assertIn("suggested_1: shop IN ('13', '3')\n", report)
        self.assertRegex(report, r"suggested_1 +24 +24 +1.000 +1.000 +2.0 ")
