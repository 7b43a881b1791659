"""A stream of made-up events, and checks that the tests share."""

import io
import pickle
import tempfile
import unittest
from contextlib import redirect_stderr, redirect_stdout
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import psycopg

from risk_alert_model.cli import main

MANUAL = Path(__file__).parents[2] / "doc" / "exact" / "models.md"

# One event an hour.  A missing x or country tells something about the label, as do 0 and -999.
SETUP = """
CREATE EXTENSION IF NOT EXISTS risk_alert;
CREATE TABLE events (id int PRIMARY KEY, at timestamptz, card int, amount numeric, x float8,
                     y float8, country text, shop int, fraud bool);
CREATE INDEX ON events (card, at);
SELECT setseed(0.1);
INSERT INTO events
SELECT n, '2020-01-01Z'::timestamptz + n * interval '1 hour', n % 20, amount, x, y, country, shop,
       random() < 0.02 + 0.5 * (amount > 90)::int + 0.5 * (x IS NULL)::int
                  + 0.2 * COALESCE(x > 2, false)::int + 0.2 * COALESCE(y > 1000.8, false)::int
                  + 0.6 * COALESCE(country IN ('AT', 'Ö'), false)::int + 0.5 * (shop = 30)::int
  FROM (SELECT n, round(100 * random()::numeric, 2) AS amount,
               (ARRAY[NULL, -999, -2, -1, 0, 0, 0.1, 1, 2, 3])[1 + floor(10 * random())] AS x,
               CASE WHEN random() > 0.1 THEN 1000 + random() END AS y,
               (ARRAY[NULL, 'AT', 'BE', 'CH', 'DE', 'F"R', 'GB', 'IT', 'NL', 'Ö'])
                   [1 + floor(10 * random())] AS country,
               10 * floor(8 * random()) AS shop
          FROM generate_series(0, 1999) n) made;
SELECT risk_alert.watch('events', 'at', amount => 'amount', label => 'fraud',
                        label_delay => '2 days');
SELECT risk_alert.create_feature('events', 'usual', 'card', 'avg(amount)', '3 days');
SELECT risk_alert.create_feature('events', 'previous', 'card', 'lag(at)', '3 days');
"""


@cache
def _connect() -> psycopg.Connection[Any]:
    connection = psycopg.connect(autocommit=True)
    connection.execute(SETUP)
    return connection


def query(text: str, *arguments: object) -> list[Any]:
    """Runs a query.  The first call creates the stream."""
    cursor = _connect().execute(text, arguments or None)
    return cursor.fetchall() if cursor.description else []


def read_table(*expressions: str) -> Any:
    """Returns numeric expressions for all events, computed by plain SQL."""
    columns = ", ".join(f"({expression})::float8" for expression in expressions)
    return np.array(query(f"SELECT {columns} FROM events ORDER BY id"), dtype=float)


def read_labels() -> Any:
    """Returns the labels of all events."""
    return read_table("fraud::int")[:, 0].astype(int)


def read_scores(model: str = "m") -> Any:
    """Returns the probabilities that a model gives all events in a backtest."""
    found = query(
        "SELECT probability FROM risk_alert.backtest_models('events')"
        " WHERE model = %s ORDER BY event_time",
        model,
    )
    return np.array(found, dtype=float)[:, 0]


class Case(unittest.TestCase):
    """Each test has a directory, and starts without models.  Its model is named "m"."""

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)
        self.drop_models()

    def drop_models(self) -> None:
        """Drops all models of the stream."""
        for (model,) in query("SELECT DISTINCT model FROM risk_alert.models"):
            query("SELECT risk_alert.drop_model('events', %s)", model)

    def run_command(self, *arguments: str, status: int = 0) -> str:
        """Runs the command, checks its exit status, and returns all that it printed."""
        output = io.StringIO()
        with redirect_stdout(output), redirect_stderr(output):
            actual = main(arguments)
        self.assertEqual(actual, status, output.getvalue())
        return output.getvalue()

    def load(self, fitted: Any, *inputs: str, status: int = 0) -> str:
        """Loads a file, or an object by way of a pickle, as the only model."""
        self.drop_models()
        path = fitted
        if not isinstance(fitted, Path):
            path = self.directory / "model.pkl"
            path.write_bytes(pickle.dumps(fitted))
        options = [f"--input={expression}" for expression in inputs]
        return self.run_command("load", "events", "m", str(path), *options, status=status)

    def check_scores(self, expected: Any) -> None:
        """Compares the model's probabilities for all events."""
        self.assertGreater(np.ptp(expected), 0.05)
        np.testing.assert_allclose(read_scores(), expected, rtol=0, atol=1e-6)

    def check_classifier(self, classifier: Any, *inputs: str) -> None:
        """Fits and loads a classifier, and compares it with its predict_proba()."""
        inputs = inputs or ("amount", "x", "y")
        table = read_table(*inputs)
        self.load(classifier.fit(table, read_labels()), *inputs)
        self.check_scores(classifier.predict_proba(table)[:, 1])

    def check_refused(self, message: str, fitted: Any, *inputs: str) -> None:
        """Checks that loading fails with a message, and leaves nothing behind."""
        self.assertIn(message, self.load(fitted, *inputs, status=1))
        self.assertEqual(query("SELECT * FROM risk_alert.models"), [])

    def check_advice(self, training: str, fitted: Any, expected: Any) -> None:
        """Checks the right and the wrong input in a row of the manual's table."""
        (row,) = (
            r for r in MANUAL.read_text("utf-8").splitlines() if r.startswith(f"| {training}")
        )
        right, wrong = (cell.strip(" `") for cell in row.split("|")[2:4])
        self.load(fitted, right)
        self.check_scores(expected)
        self.load(fitted, wrong)
        self.assertGreater(np.abs(read_scores() - expected).max(), 0.01)
