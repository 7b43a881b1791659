"""The command risk-alert-model."""

import argparse
import sys
import warnings
from collections.abc import Sequence
from datetime import timedelta
from pathlib import Path

import numpy as np
import psycopg

from . import __version__, quality, suggest, train
from .convert import read_model
from .database import Events, Stream, connect
from .model import Refusal
from .verify import REAL_ROWS, load_verified, warn_of_rounding, warn_of_unknown_categories


def main(arguments: Sequence[str] | None = None) -> int:
    """Runs the command and returns its exit status."""
    options = _make_parser().parse_args(arguments)
    # Samples are passed by position, also to a model that was fitted on a data frame
    warnings.filterwarnings("ignore", message="X does not have valid feature names")
    try:
        with connect(options.dsn) as connection:
            options.run(Stream(connection, options.stream), options)
    except KeyboardInterrupt:
        return 130
    except Exception as error:  # the libraries and unpickling can raise anything
        if options.traceback:
            raise
        print(f"risk-alert-model: error: {_explain(error)}", file=sys.stderr)
        return 1
    return 0


def _explain(error: Exception) -> str:
    """Returns an error's message for the user."""
    if isinstance(error, psycopg.Error) and error.diag.message_primary:
        more = {"DETAIL": error.diag.message_detail, "HINT": error.diag.message_hint}
        lines = [f"{label}: {text}" for label, text in more.items() if text]
        return "\n".join([error.diag.message_primary, *lines])
    if isinstance(error, ModuleNotFoundError):
        return f'this model needs the Python module "{error.name}", which is not installed'
    if isinstance(error, (Refusal, OSError, psycopg.Error)):
        return str(error)
    message = str(error).partition("Stack trace:")[0].strip()
    return f"{type(error).__name__}: {message}\nHINT: --traceback shows where this happened."


def _load(stream: Stream, options: argparse.Namespace) -> None:
    """Runs the subcommand "load"."""
    model = read_model(options.file)
    inputs = options.input or stream.quote(model.names or [])
    if len(inputs) != model.width:
        raise Refusal(
            f"the model has {model.width} inputs, not {len(inputs)}"
            if inputs
            else f"the model does not name its {model.width} inputs",
            "Pass --input for each, in the model's order.",
        )
    if model.coded and not options.input:
        raise Refusal(
            "the model knows its categories only by their codes, not by the columns' values",
            "Pass --input for each input, with an expression that gives the category's code."
            "  Or train on the dtype category, with LightGBM or XGBoost 3.1 or later.",
        )
    if options.category and not model.place_categories:
        raise Refusal("--category applies only to LightGBM with categories of pandas")
    for category in options.category:
        if category not in inputs:
            raise Refusal(f'"{category}" is not an input', f"The inputs are: {', '.join(inputs)}.")
    rows = stream.read_latest(inputs, REAL_ROWS)
    if model.place_categories:
        model.place_categories(rows, [i for i, x in enumerate(inputs) if x in options.category])
    load_verified(stream, options.name, model, inputs, rows, options.points, options.status)
    warn_of_unknown_categories(model, inputs, rows)
    warn_of_rounding(model, inputs, rows)


def _train(stream: Stream, options: argparse.Namespace) -> None:
    """Runs the subcommand "train"."""
    library = train.choose_library(options.library)
    stream.check_may_load()
    inputs = [] if options.no_default_inputs else stream.default_inputs()
    inputs = [i for i in inputs + options.input if i not in options.category]
    inputs = list(dict.fromkeys(inputs + [_as_category(stream, i) for i in options.category]))
    if not inputs:
        raise Refusal("the model would have no inputs", "Create features, or pass --input.")
    if not (options.label or stream.label):
        raise Refusal(f'stream "{stream.name}" has no label', "Pass --label and --label-delay.")
    delay = stream.label_delay or timedelta(0)
    if options.label_delay:
        delay = stream.parse_interval(options.label_delay)
        if delay <= timedelta(0) and (delay or stream.label_delay):
            raise Refusal("--label-delay must be positive", "Pass --label-delay '1 second'.")
    start, validate_from, train_until, test_from, end = (
        stream.parse_time(getattr(options, name))
        for name in ("from", "validate_from", "train_until", "test_from", "until")
    )

    # The test's condition is evaluated as one more input, which the model does not get
    condition = f"({options.test_where}) IS TRUE"
    events = stream.read_events([*inputs, condition], options.label, delay, start, end)
    stream.connection.commit()  # hold no snapshot or lock during training
    wanted = [row.pop() for row in events.rows]
    inputs = _drop_empty_inputs(inputs, events)
    periods = train.split_by_time(events, delay, validate_from, train_until, test_from)
    periods.test = [i for i in periods.test if wanted[i]]
    print(f"Training {library} on {', '.join(inputs)}\n")
    for name, period in vars(periods).items():
        print(train.describe_period(name, events, period), flush=True)
    print()

    model = train.fit(events, periods, library)
    rows = [events.rows[i] for i in periods.test]
    champions = _score_champions(stream, events, periods.test, options.label, delay)
    samples = rows[:: len(rows) // REAL_ROWS + 1]
    loaded = load_verified(stream, options.name, model, inputs, samples, options.points, "shadow")
    scores = {f"{loaded} (new)": model.predict(rows).tolist(), **champions}
    labels = events.labels[periods.test]
    measures = {
        title: quality.measure(labels, np.array(probabilities), options.alert_rate)
        for title, probabilities in scores.items()
    }
    print(f"\n{quality.format_table(measures)}")


def _drop_empty_inputs(inputs: list[str], events: Events) -> list[str]:
    """Removes the inputs that are always NULL from the events, and returns the others."""
    empty = [i for i in range(len(inputs)) if all(row[i] is None for row in events.rows)]
    if not events.rows:
        return inputs
    if len(empty) == len(inputs):
        raise Refusal("every input is NULL for all events", "Create features, or pass --input.")
    for i in reversed(empty):
        print(f'WARNING: input "{inputs[i]}" is always NULL, and is left out', file=sys.stderr)
        for row in events.rows:
            del row[i]
    return [expression for i, expression in enumerate(inputs) if i not in empty]


def _as_category(stream: Stream, expression: str) -> str:
    """Returns an input that gives the expression's value as text, the same for 4 and 4.0."""
    # COALESCE turns a domain into its base type
    types = stream.read_latest([f"pg_typeof(COALESCE({expression}, NULL))::text"], 1)
    if types and types[0][0] in ("numeric", "real", "double precision"):
        return f"trim_scale(({expression})::numeric)::text"
    return f"({expression})::text"


def _score_champions(
    stream: Stream, events: Events, test: list[int], label: str | None, delay: timedelta
) -> dict[str, list[float]]:
    """Returns each active model's probabilities for the test events, by column title."""
    start, end = events.times[test[0]], events.times[test[-1]] + timedelta(microseconds=1)
    return {
        f"{name} (active)": [scores.get((events.keys[i], events.times[i]), 0.0) for i in test]
        for name, scores in stream.score_champions(label, delay, start, end).items()
    }


def _share(text: str) -> float:
    """Parses a share of the events."""
    try:
        if 0 < float(text) <= 1:
            return float(text)
    except ValueError:
        pass
    raise argparse.ArgumentTypeError("must be a number above 0 and at most 1")


def _make_parser() -> argparse.ArgumentParser:
    """Declares the subcommands and their options."""
    common = argparse.ArgumentParser(add_help=False)
    add = common.add_argument
    add("stream", help="name of the stream")
    add("--dsn", default="", help="connection string (default: PGHOST and libpq's other variables)")
    add("--traceback", action="store_true", help="show where an error happened")
    loading = argparse.ArgumentParser(add_help=False, parents=[common])
    add = loading.add_argument
    add("name", help="name of the model; an existing model gets a new version")
    add("--points", type=int, help="create a rule that scores so many points times the probability")
    periods = "Times without a zone are in UTC.  A period includes its start, but not its end."

    parser = argparse.ArgumentParser(
        prog="risk-alert-model",
        description="Trains and loads models for risk_alert, and suggests rules.",
    )
    parser.add_argument("--version", action="version", version=f"%(prog)s {__version__}")
    commands = parser.add_subparsers(dest="command", required=True)

    command = commands.add_parser(
        "train",
        parents=[loading],
        help="train a model on past events, and load it as shadow",
        epilog=periods,
    )
    command.set_defaults(run=_train)
    add = command.add_argument
    add("--input", action="append", default=[], metavar="SQL", help="add an input; repeatable")
    add("--category", action="append", default=[], metavar="SQL", help="add one as a category")
    add("--no-default-inputs", action="store_true", help="omit the stream's amount and features")
    add("--label", metavar="SQL", help="true for a fraud (default: the stream's)")
    add("--label-delay", metavar="INTERVAL", help="time until it is known (default: the stream's)")
    add("--library", choices=train.LIBRARIES, help="default: the first that is installed")
    add("--from", metavar="TIME", help="start of training (default: the first event)")
    add("--validate-from", metavar="TIME", help="default: the last fifth before --train-until")
    add("--train-until", metavar="TIME", help="default: the label delay before the test")
    add("--test-from", metavar="TIME", help="default: the last fifth of the events")
    add("--until", metavar="TIME", help="end of the test (default: the last known label)")
    add("--test-where", metavar="SQL", default="true", help="test only on these events")
    add("--alert-rate", type=_share, default=0.01, help="for precision and recall (default: 0.01)")

    command = commands.add_parser(
        "load",
        parents=[loading],
        help="load a fitted model",
        epilog="Reading a pickle runs the code in it.  Load only pickles that you trust.",
    )
    command.set_defaults(run=_load)
    add = command.add_argument
    add("file", type=Path, help="of XGBoost, LightGBM or CatBoost, or a pickle (.pkl, .joblib)")
    add(
        "--input", action="append", metavar="SQL", help="each in order (default: the model's names)"
    )
    add(
        "--category",
        action="append",
        default=[],
        metavar="SQL",
        help="an input that was a category of pandas; only for LightGBM",
    )
    add("--status", choices=("shadow", "active"), default="shadow", help="default: shadow")

    command = commands.add_parser(
        "suggest",
        parents=[common],
        help="find conditions for the frauds that the active rules miss",
        epilog=periods,
    )
    command.set_defaults(run=suggest.run)
    add = command.add_argument
    add("--rules", type=int, choices=range(1, 21), default=5, metavar="N", help="default: 5")
    add("--exclude", action="append", default=[], metavar="NAME", help="omit a column or feature")
    add("--from", metavar="TIME", help="start of the earlier period (default: the first event)")
    add("--test-from", metavar="TIME", help="default: the last fifth of the events")
    add("--until", metavar="TIME", help="end of the test (default: the last known label)")
    add("--propose", action="store_true", help="file the conditions as a proposal of shadow rules")
    return parser
