"""The subcommand "suggest": chooses conditions on one period, and backtests them on a later one."""

import argparse
import re
from array import array
from collections.abc import Iterable
from datetime import datetime, timedelta
from importlib.util import find_spec
from math import sqrt
from typing import Any

import numpy as np

from .conditions import CATEGORIES, LEAST_FRAUDS, Input, Mask, find_conditions, find_giveaways
from .database import Column, Stream
from .model import Floats, Refusal
from .train import HELD_OUT

# These bound the memory.  Legitimate events are sampled, and more missed frauds are refused.
MOST_EVENTS = 200_000
MOST_VALUES = 5_000_000  # events times inputs
MOST_CODES = 10_000  # different values of an input that are told apart
LONGEST_TEXT = 100  # that a condition can name

Figures = dict[str, list[Any]]  # as Stream.backtest_conditions() returns them

TITLES = ["rule", "fired", "frauds", "precision", "recall", "alerts/day", "new/day", "new frauds"]


def run(stream: Stream, options: argparse.Namespace) -> None:
    """Prints conditions and their quality, and proposes them if asked to."""
    if not find_spec("sklearn"):
        raise Refusal("suggesting rules needs the Python package scikit-learn")
    if not stream.label:
        raise Refusal(
            f'stream "{stream.name}" has no label, or you may not read it',
            "Set one with risk_alert.alter_stream(), as in label => 'is_fraud'.",
        )
    if options.propose:
        stream.check_may_propose()
    columns = stream.read_columns()
    kinds = _choose_inputs(stream, columns, options.exclude)
    start, choose_until, test_from, end = _choose_periods(stream, options)
    print(f"Inputs: {', '.join(kinds)}\n")
    print(f"Choosing from {start} until {choose_until}", flush=True)
    sample = _read_sample(stream, kinds, start, choose_until, stream.has_active_rules())
    stream.connection.commit()  # hold no snapshot or lock during the search
    cautions = [
        f"WARNING: {x} alone finds nearly all frauds, so it may be set after a fraud is known."
        "  If so, leave it out with --exclude."
        for x in find_giveaways(*sample)
    ]
    for caution in cautions:
        print(caution, flush=True)
    conditions = find_conditions(*sample, options.rules)
    if not conditions:
        raise Refusal("no short condition separates the missed frauds", "Create more features.")

    print(f"Testing from {test_from} until {end}\n", flush=True)
    conditions, found = _test(stream, conditions, test_from, end)
    rules = dict(zip(stream.name_new_rules("suggested_", len(conditions)), conditions))
    for name, condition in rules.items():
        print(f"{name}: {condition}")
    table = _tabulate(rules, found, (end - test_from) / timedelta(days=1))
    print(f"\n{table}")
    if options.propose:
        note = f"Suggested rules, tested from {test_from} until {end}:\n{table}"
        _propose(stream, rules, "\n".join([note, *cautions, *stream.warnings]), (test_from, end))


def _propose(
    stream: Stream, rules: dict[str, str], note: str, period: tuple[datetime, datetime]
) -> None:
    """Files the rules that do not exist yet."""
    # Only a proposal shows the conditions in the form in which rules are stored
    proposal = stream.propose_shadow_rules(rules, note, period)
    repeated = stream.find_repeated_rules(proposal)
    if repeated:
        stream.connection.rollback()
        left_out = "".join(f"\n{x} is left out: it exists as {y}." for x, y in repeated.items())
        print(left_out)
        rules = {name: condition for name, condition in rules.items() if name not in repeated}
        if not rules:
            raise Refusal("all suggested rules exist already", "See the view risk_alert.rules.")
        proposal = stream.propose_shadow_rules(rules, note + left_out, period)
    stream.connection.commit()
    print(f"\nFiled as proposal {proposal}.")


def _mentions(text: str, names: Iterable[str]) -> bool:
    """Tells whether SQL may use one of the names.  A string that has the name counts too."""
    spellings = (re.escape(name.replace('"', '""')) for name in names)
    return any(re.search(rf"(?<!\w){name}(?!\w)", text, re.IGNORECASE) for name in spellings)


def _with_readers(names: set[str], columns: list[Column]) -> set[str]:
    """Adds to the names all that is computed from them, directly or not."""
    more = names | {c.name for c in columns if _mentions(c.definition, names)}
    return names if more == names else _with_readers(more, columns)


def _label_columns(stream: Stream, columns: list[Column]) -> set[str]:
    """Returns the columns that the label reads, also by way of a generated column."""
    stored = [c for c in columns if c.role in ("column", "screen")]
    sources = " ".join(c.definition for c in stored if _mentions(stream.label, [c.name]))
    return {c.name for c in stored if _mentions(f"{stream.label} {sources}", [c.name])}


def _choose_inputs(stream: Stream, columns: list[Column], excluded: list[str]) -> dict[str, str]:
    """Returns the kind of each expression that conditions may use."""
    for name in set(excluded) - {c.name for c in columns}:
        raise Refusal(f'stream "{stream.name}" has no column or feature "{name}"')
    label = _label_columns(stream, columns)
    telling = _with_readers(label, [c for c in columns if c.role == "column"])

    # The label delay hides the label from features, but not what is generated from the label
    hidden = {c.name for c in columns if stream.label_delay and not c.definition}
    visible = (telling - hidden) | {c.name for c in columns if c.role == "screen"}
    barred = telling | _with_readers(visible, columns) | set(excluded)
    usable = [c for c in columns if c.role in ("column", "feature") and c.name not in barred]
    kinds = {c.sql: c.kind for c in usable if c.kind}
    for expression in stream.default_inputs():
        if expression not in (c.quoted for c in columns) and not _mentions(expression, barred):
            kinds[expression] = "number"
    if not kinds:
        raise Refusal("no column or feature is left for conditions", "Create features.")
    return kinds


def _choose_periods(
    stream: Stream, options: argparse.Namespace
) -> tuple[datetime, datetime, datetime, datetime]:
    """Returns the start and end of both periods.  The label delay lies between them."""
    start, test_from, end = (
        stream.parse_time(getattr(options, name)) for name in ("from", "test_from", "until")
    )
    first, late, last = stream.find_period(start, end, 1 - HELD_OUT)
    start, test_from = start or first, test_from or late
    choose_until = test_from - (stream.label_delay or timedelta(0))
    if not start < choose_until <= test_from < last:
        raise Refusal(
            f"a test from {test_from} leaves no events to choose on, or none to test on",
            f"Labels are known from {first} until {last}, and the label delay before the test is"
            " left out.  Choose the periods with --from, --test-from and --until.",
        )
    return start, choose_until, test_from, last


def _read_sample(
    stream: Stream, kinds: dict[str, str], start: datetime, end: datetime, ask_rules: bool
) -> tuple[list[Input], Mask, Floats]:
    """Returns the inputs, labels and weights of a sample of the events that raise no alert."""
    most = min(MOST_EVENTS, MOST_VALUES // len(kinds))
    expressions = [f"{x}::text" if kind in CATEGORIES else x for x, kind in kinds.items()]
    codes: list[dict[str, int]] = [{} for _ in kinds]  # 0 stands for all other values
    values = array("d")
    events = all_frauds = missed = legitimate = 0
    for *counts, numbers, texts in stream.sample_missed(expressions, start, end, ask_rules, most):
        events, all_frauds, missed, legitimate = counts
        for i, text in enumerate(texts or []):
            if text is not None:
                if len(codes[i]) < MOST_CODES and len(text) <= LONGEST_TEXT and text.isprintable():
                    codes[i].setdefault(text, len(codes[i]) + 1)
                numbers[i] = codes[i].get(text, 0)
        if numbers:
            values.extend(np.nan if number is None else number for number in numbers)
    print(f"{events:,} labelled events, {all_frauds:,} frauds, {missed:,} missed by active rules")
    longer = "Choose a longer period with --from and --test-from."
    if not all_frauds:
        raise Refusal("the period has no frauds", longer)
    if missed < LEAST_FRAUDS:
        raise Refusal(
            f"the active rules miss {missed} frauds of the period",
            f"Suggestions need at least {LEAST_FRAUDS}.  {longer}",
        )
    if not legitimate:
        raise Refusal(
            "no event without an alert is labelled genuine",
            "The label must be false for genuine events, not NULL.  Set one with"
            " risk_alert.alter_stream(), as in label => 'is_fraud IS TRUE'.",
        )
    if missed > most:
        raise Refusal(f"at most {most:,} missed frauds fit in memory", "Pass a later --from.")

    table = np.frombuffer(values).reshape(-1, len(kinds))
    frauds = np.arange(len(table)) < missed
    inputs = [
        Input(x, kind, table[:, i].copy(), [None, *stream.quote_values(list(codes[i]))])
        for i, (x, kind) in enumerate(kinds.items())
    ]
    return inputs, frauds, np.where(frauds, 1, legitimate / max(len(table) - missed, 1))


def _any_of(conditions: Iterable[str]) -> str:
    return " OR ".join(f"({x})" for x in conditions)


def _test(
    stream: Stream, conditions: list[str], start: datetime, end: datetime
) -> tuple[list[str], Figures]:
    """Returns the conditions that hold on the later period, and a backtest of them."""
    found = stream.backtest_conditions([*conditions, _any_of(conditions), "true"], start, end)
    kept = [x for x in conditions if _holds(found[x], found["true"], found[_any_of(conditions)])]
    if not kept:
        raise Refusal(
            "each condition that fits the earlier period fails on the later one",
            "Frauds may have changed.  Create features that describe them, or pass a later --from.",
        )
    if len(kept) < len(conditions):
        print(f"Left out {len(conditions) - len(kept)} of {len(conditions)}, which fail there.\n")
        found |= stream.backtest_conditions([_any_of(kept)], start, end)
    return kept, found


def _holds(condition: list[Any], all_events: list[Any], together: list[Any]) -> bool:
    """Tells whether a condition beats chance, and does not lower the F1 of all together."""
    _, frauds, precision, _, _, new_frauds, _ = condition
    if not new_frauds:
        return False
    by_chance = frauds / precision * all_events[2]
    half_f1 = together[2] * together[3] / (together[2] + together[3])
    return bool(frauds >= by_chance + 2 * sqrt(by_chance) and precision >= half_f1)


def _tabulate(rules: dict[str, str], found: Figures, days: float) -> str:
    """Returns a table of what a backtest has found for each condition, and for all together."""
    rules = {**rules, "any of them": _any_of(rules.values())}
    rows = [[*TITLES, "unlabelled"]]
    for name, condition in rules.items():
        fired, frauds, precision, recall, new, new_frauds, unlabelled = found[condition]
        shares = ("-" if share is None else f"{share:.3f}" for share in (precision, recall))
        rates = (f"{count / days:.1f}" for count in (fired, new))
        rows.append([name, *map(str, (fired, frauds, *shares, *rates, new_frauds, unlabelled))])
    if rows[-1][-1] == "0":
        rows = [row[:-1] for row in rows]
    widths = [max(map(len, column)) for column in zip(*rows)]
    lines = ([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])] for row in rows)
    return "\n".join("  ".join(cells) for cells in lines)
