"""All the SQL that the package runs."""

import sys
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

import numpy as np
import psycopg
from psycopg import sql
from psycopg.types.json import Jsonb

from .model import Floats, Model, Refusal, Rows, Value


@dataclass
class Events:
    """The result of training_data(), by column."""

    keys: list[str]
    times: list[datetime]
    labels: Floats
    rows: list[list[Value]]


def _print_notice(notice: psycopg.errors.Diagnostic) -> None:
    """Shows the server's warnings, as psql does."""
    parts = {
        notice.severity: notice.message_primary,
        "DETAIL": notice.message_detail,
        "HINT": notice.message_hint,
    }
    for label, text in parts.items():
        if text:
            print(f"{label}: {text}", file=sys.stderr)


def connect(dsn: str) -> psycopg.Connection[Any]:
    """Opens a connection.  As a context manager, it commits only if there was no exception."""
    connection = psycopg.connect(dsn, fallback_application_name="risk-alert-model")
    connection.add_notice_handler(_print_notice)
    # Inputs are evaluated in UTC, and psycopg can parse only these styles
    connection.execute("SET TimeZone = UTC; SET DateStyle = ISO; SET IntervalStyle = postgres")
    return connection


class Stream:
    """A stream of risk_alert."""

    def __init__(self, connection: psycopg.Connection[Any], name: str) -> None:
        self.connection = connection
        self.name = name
        found = self._query(
            "SELECT table_name, event_time, amount, label, label_delay"
            " FROM risk_alert.streams WHERE stream = %s",
            name,
        )
        if not found:
            raise Refusal(f'stream "{name}" does not exist', "See the view risk_alert.streams.")
        self.table, self.time_column, self.amount, self.label, self.label_delay = found[0]

    def _query(self, query: Any, *arguments: object) -> list[Any]:
        return self.connection.execute(query, arguments or None).fetchall()

    def check_may_load(self) -> None:
        """Fails unless the user may load models."""
        if not self._query(
            "SELECT bool_or(has_function_privilege(oid, 'EXECUTE')) FROM pg_proc"
            " WHERE pronamespace = 'risk_alert'::regnamespace AND proname = 'load_model'"
        )[0][0]:
            raise Refusal("you may not load models", "Connect as a member of risk_alert_admin.")

    def quote(self, names: list[str]) -> list[str]:
        """Returns names as SQL identifiers."""
        return [row[0] for row in self._query("SELECT quote_ident(unnest(%s::text[]))", names)]

    def parse_time(self, text: str | None) -> datetime | None:
        """Reads a time as PostgreSQL does."""
        time: datetime | None = self._query("SELECT %s::timestamptz", text)[0][0]
        return time

    def parse_interval(self, text: str) -> timedelta:
        """Reads an interval as PostgreSQL does."""
        interval: timedelta = self._query("SELECT %s::interval", text)[0][0]
        return interval

    def default_inputs(self) -> list[str]:
        """Returns the amount and the features, in forms that trees can use.

        A time is replaced by the seconds since then.  An average of the amount also yields the
        amount's ratio to it, which trees could only approximate with many splits.
        """
        inputs = self.quote([self.amount] if self.amount else [])
        ratios = {f"avg({amount})": amount for amount in inputs}
        (event_time,) = self.quote([self.time_column])
        for name, category, aggregate in self._query(
            "SELECT quote_ident(f.feature), t.typcategory::text, f.aggregate"
            " FROM risk_alert.features f"
            " JOIN pg_catalog.pg_type t ON t.oid = f.result_type::text::regtype"
            ' WHERE f.stream = %s ORDER BY f.feature COLLATE "C"',
            self.name,
        ):
            if category == "D":
                inputs.append(f"extract(epoch FROM {event_time}) - extract(epoch FROM {name})")
            elif category == "T":
                inputs.append(f"extract(epoch FROM {name})")
            else:
                inputs.append(name)
            if aggregate in ratios:
                inputs.append(f"{ratios[aggregate]} / NULLIF({name}, 0)")
        return inputs

    def read_events(
        self,
        inputs: list[str],
        label: str | None,
        delay: timedelta | None,
        start: datetime | None,
        end: datetime | None,
    ) -> Events:
        """Returns past events in order of time.  A label that is NULL becomes NaN."""
        keys, times, labels, rows = [], [], [], []
        for key, time, fraud, numbers, texts in self.connection.cursor().stream(
            "SELECT event_key, event_time, label, inputs, categories"
            " FROM risk_alert.training_data(%s, %s::text[], %s, %s, %s, %s)",
            (self.name, inputs, label, delay or None, start, end),
            binary=True,
        ):
            keys.append(key)
            times.append(time)
            labels.append(fraud)
            rows.append(
                [n if t is None else t for n, t in zip(numbers, texts)] if texts else numbers
            )
        return Events(keys, times, np.array(labels, dtype=np.float64), rows)

    def read_latest(self, inputs: list[str], count: int) -> list[list[Value]]:
        """Returns the inputs of the latest events, whether they have a label or not."""
        start = self._query(
            sql.SQL(
                "SELECT min(t)::timestamptz FROM (SELECT {0} AS t FROM {1}"
                " WHERE {0} <= now() ORDER BY 1 DESC LIMIT {2}) latest"
            ).format(sql.Identifier(self.time_column), sql.SQL(self.table), count)
        )[0][0]
        return self.read_events(inputs, "false", None, start, None).rows[-count:]

    def score_champions(
        self, label: str | None, delay: timedelta, start: datetime, end: datetime
    ) -> dict[str, dict[tuple[str, datetime], float]]:
        """Returns the probabilities of the active models, by "name@version" and event."""
        active = (
            "SELECT model, version FROM risk_alert.models WHERE stream = %s AND status = 'active'"
        )
        scores: dict[str, dict[tuple[str, datetime], float]] = {}
        if self._query(active, self.name):
            for model, key, time, probability in self._query(
                "SELECT model || '@' || version, event_key, event_time, COALESCE(probability, 0)"
                " FROM risk_alert.backtest_models(%s, %s, %s, %s, %s)"
                f" WHERE (model, version) IN ({active})",
                *(self.name, start, end, label, delay or None, self.name),
            ):
                scores.setdefault(model, {})[key, time] = probability
        return scores

    def load_model(
        self, name: str, model: Model, inputs: list[str], points: int | None, status: str
    ) -> int:
        """Loads a model in the open transaction, and returns its version."""
        calibration = None if model.calibration is None else Jsonb(model.calibration)
        version: int = self._query(
            "SELECT risk_alert.load_model(%s, %s, %s::bytea, inputs => %s::text[],"
            " points => %s::int, status => %s, calibration => %s::jsonb)",
            *(self.name, name, model.definition, inputs, points, status, calibration),
        )[0][0]
        return version

    def predict(self, model: str, rows: Rows) -> Floats:
        """Returns the probabilities that the database computes."""
        found = self._query(
            "SELECT probability FROM risk_alert.predict_rows(%s, %s, %s) ORDER BY row_number",
            *(self.name, model, Jsonb(rows)),
        )
        return np.array([row[0] for row in found], dtype=np.float64)
