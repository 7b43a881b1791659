"""All the SQL that the package runs."""

import sys
from collections.abc import Iterator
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


@dataclass
class Column:
    """A column of a stream's table, a feature or a model: a name that conditions can use."""

    name: str
    quoted: str
    role: str  # "column", "key" (also the event time), "screen" (its output), "feature" or "model"
    kind: str | None  # "number", "boolean", "category" or "entity"; None for other types
    sql: str  # an expression for it that can be compared with a literal
    definition: str  # the SQL that it is computed from, if any


# A domain has the output function of its base type.
COLUMNS = r"""
WITH s AS (SELECT *, table_name::regclass AS relation FROM risk_alert.streams WHERE stream = %s),
f AS (SELECT f.* FROM risk_alert.features f JOIN s USING (stream)),
screens AS (
    SELECT '\x00' || tgargs AS arguments FROM s, pg_trigger
     WHERE tgfoid = 'risk_alert.screen()'::regprocedure
       AND relation IN (tgrelid, pg_partition_root(tgrelid))),
names (name, place, type, role, definition) AS (
    SELECT attname, attnum, atttypid,
           CASE WHEN attname = ANY (key || event_time) THEN 'key'
                WHEN EXISTS (
                    SELECT FROM screens, unnest('{"",skipped_column=,result_column=}'::text[]) o
                     WHERE position('\x00' || convert_to(o || attname, getdatabaseencoding())
                                    || '\x00' IN arguments) > 0) THEN 'screen'
                ELSE 'column' END,
           pg_get_expr(adbin, adrelid)
      FROM s JOIN pg_attribute ON attrelid = relation AND attnum > 0 AND NOT attisdropped
      LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) AND attgenerated <> ''
    UNION ALL
    SELECT feature, NULL, result_type, 'feature',
           concat_ws(' ', aggregate, filter, since, entity_sql, lookup_sql,
                     (SELECT string_agg(quote_ident(e), ' ') FROM unnest(entity || lookup) e))
      FROM f
    UNION ALL
    SELECT model, NULL, NULL, 'model', array_to_string(m.inputs, ' ')
      FROM risk_alert.models m JOIN s USING (stream) WHERE status = 'active')
SELECT name, quote_ident(name), role,
       CASE WHEN typcategory = 'B' THEN 'boolean'
            WHEN typcategory NOT IN ('S', 'E', 'I')
             AND typoutput::text !~ '^(int[248]|float[48]|numeric_|uuid_)out$' THEN NULL
            WHEN name IN (SELECT unnest(entity) FROM s UNION SELECT unnest(lookup) FROM f)
            THEN 'entity'
            WHEN typcategory = 'N' THEN 'number'
            WHEN type IS NOT NULL THEN 'category' END,
       quote_ident(name) || CASE WHEN (typtype, typcategory) = ('d', 'E') THEN '::text' ELSE '' END,
       COALESCE(definition, '')
  FROM names LEFT JOIN pg_type t ON t.oid = type ORDER BY place, name COLLATE "C"
"""

# Each row has the four counts, and the inputs of one event.  Without events, there is one row.
SAMPLE = """
WITH events AS (
    SELECT t.*, a.event_key IS NULL AS missed
      FROM risk_alert.training_data(%(stream)s, %(inputs)s::text[],
                                    from_time => %(start)s, to_time => %(end)s) t
      LEFT JOIN (SELECT DISTINCT event_key, event_time
                   FROM risk_alert.backtest_events(%(stream)s, %(start)s, %(end)s)
                  WHERE %(ask_rules)s AND decision IN ('review', 'deny')) a
           USING (event_key, event_time)
     WHERE label IS NOT NULL),
counts AS (
    SELECT count(*), count(*) FILTER (WHERE label), count(*) FILTER (WHERE missed AND label) AS n,
           count(*) FILTER (WHERE missed AND NOT label) FROM events)
SELECT counts.*, inputs, categories FROM counts LEFT JOIN LATERAL (
    SELECT *, hashtextextended(event_key, 1) AS hash FROM events WHERE missed AND n <= %(most)s
     ORDER BY label DESC, hash LIMIT n + %(most)s) sample ON true
 ORDER BY label DESC, hash
"""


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
        self.warnings: list[str] = []  # that the server has sent
        connection.add_notice_handler(self._keep_warning)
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

    def _keep_warning(self, notice: psycopg.errors.Diagnostic) -> None:
        text = f"WARNING: {notice.message_primary}. {notice.message_detail or ''}".strip()
        if notice.severity_nonlocalized == "WARNING" and text not in self.warnings:
            self.warnings.append(text)

    def _check_may_call(self, function: str, action: str, role: str) -> None:
        if not self._query(
            "SELECT bool_or(has_function_privilege(oid, 'EXECUTE')) FROM pg_proc"
            " WHERE pronamespace = 'risk_alert'::regnamespace AND proname = %s",
            function,
        )[0][0]:
            raise Refusal(f"you may not {action}", f"Connect as a member of {role}.")

    def check_may_load(self) -> None:
        """Fails unless the user may load models."""
        self._check_may_call("load_model", "load models", "risk_alert_admin")

    def check_may_propose(self) -> None:
        """Fails unless the user may propose changes."""
        self._check_may_call("propose_changes", "propose changes", "risk_alert_analyst")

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

    def quote_values(self, values: list[str]) -> list[str]:
        """Returns texts as SQL literals."""
        return [row[0] for row in self._query("SELECT quote_literal(unnest(%s::text[]))", values)]

    def read_columns(self) -> list[Column]:
        """Returns the table's columns, the features and the active models."""
        return [Column(*row) for row in self._query(COLUMNS, self.name)]

    def has_active_rules(self) -> bool:
        active = "SELECT 1 FROM risk_alert.rules WHERE stream = %s AND status = 'active'"
        return bool(self._query(active, self.name))

    def find_period(
        self, start: datetime | None, end: datetime | None, share: float
    ) -> tuple[datetime, datetime, datetime]:
        """Returns when known labels begin, when a share of them has passed, and when they end."""
        first, late, last = self._query(
            sql.SQL(
                "SELECT min(t), percentile_disc({share}::float8) WITHIN GROUP (ORDER BY t),"
                " LEAST(COALESCE({end}, max(t + step)), min(known))"
                " FROM (SELECT {time}::timestamptz, now() - {delay}::interval, CASE"
                " pg_typeof({time}) WHEN 'date'::regtype THEN interval '1 day' ELSE '1 second' END"
                " FROM {table}) e (t, known, step) WHERE isfinite(t) AND t < LEAST({end}, known)"
                " AND t >= COALESCE({start}, t)"
            ).format(
                time=sql.Identifier(self.time_column),
                table=sql.SQL(self.table),
                delay=self.label_delay or timedelta(0),
                start=start,
                end=end,
                share=share,
            )
        )[0]
        if first is None:
            raise Refusal(
                "there are no events with a known label", "Check the period and label delay."
            )
        return first, late, last

    def sample_missed(
        self, inputs: list[str], start: datetime, end: datetime, ask_rules: bool, most: int
    ) -> Iterator[Any]:
        """Yields events that raise no alert: first the frauds, then at most so many others.

        Each begins with the counts of labelled events, of frauds, and of frauds and other events
        without an alert.  If more frauds than "most" are missed, only the counts are yielded.
        """
        period = {"stream": self.name, "start": start, "end": end}
        arguments = {**period, "inputs": inputs, "ask_rules": ask_rules, "most": most}
        return self.connection.cursor().stream(SAMPLE, arguments, binary=True)

    def backtest_conditions(
        self, conditions: list[str], start: datetime, end: datetime
    ) -> dict[str, list[Any]]:
        """Returns some figures of rule_variants(), and the unlabelled events, by condition."""
        found = self._query(
            'SELECT condition, fired, true_positives, "precision", recall, new_alerts,'
            " new_true_positives, fired - true_positives - false_positives"
            " FROM risk_alert.rule_variants(%s, %s::text[], %s, %s)",
            *(self.name, conditions, start, end),
        )
        return {condition: figures for condition, *figures in found}

    def name_new_rules(self, prefix: str, count: int) -> list[str]:
        """Returns numbered names that no rule has."""
        rules = self._query("SELECT rule FROM risk_alert.rules WHERE stream = %s", self.name)
        names = (f"{prefix}{n + 1}" for n in range(len(rules) + count))
        return [name for name in names if (name,) not in rules][:count]

    def find_repeated_rules(self, proposal: int) -> dict[str, str]:
        """Returns the proposed rules whose condition a shadow or active rule has, and its name."""
        return dict(
            self._query(
                "SELECT d.name, r.rule::text FROM risk_alert.proposal_diff(%s) d"
                " JOIN risk_alert.rules r ON r.condition = d.new AND r.stream = %s"
                " WHERE d.attribute = 'condition' AND r.status IN ('shadow', 'active') ORDER BY 1",
                *(proposal, self.name),
            )
        )

    def propose_shadow_rules(
        self, rules: dict[str, str], note: str, period: tuple[datetime, datetime]
    ) -> int:
        """Files a proposal in the open transaction, and returns its identifier."""
        proposal: int = self._query(
            "SELECT risk_alert.propose_changes(%s, string_agg(format(%s, %s::text, n, c), %s), %s,"
            " from_time => %s, to_time => %s) FROM unnest(%s::text[], %s::text[]) rules (n, c)",
            *(self.name, "SELECT risk_alert.create_rule(%L, %L, %L, status => 'shadow');"),
            *(self.name, "\n", note, *period, list(rules), list(rules.values())),
        )[0][0]
        return proposal
