"""Splits events by time, and fits and calibrates boosted trees."""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from importlib.util import find_spec

import numpy as np

from . import from_lightgbm, from_xgboost
from .database import Events
from .model import Categories, Floats, Json, Model, Refusal, Rows, to_matrix

LIBRARIES = ("xgboost", "lightgbm")
HELD_OUT = 0.2  # the share of events for the test, and of the remaining events for validation
LEAST_OF_CLASS = 5  # in each period

# Frauds are rare, so large steps overshoot, and deep trees learn single cases
LEARNING_RATE = 0.05
DEPTH = 4
SAMPLED = 0.8
ROUNDS = 2000
PATIENCE = 50

# Rarer categories are treated like unseen ones
MOST_CATEGORIES = 1000
LEAST_OF_CATEGORY = 5

# A model, and a function that returns the library's margins for a matrix
Fitted = tuple[Model, Callable[[Floats], object]]


@dataclass
class Periods:
    """The positions of the events in each period."""

    training: list[int]
    validation: list[int]
    test: list[int]


def split_by_time(
    events: Events,
    delay: timedelta,
    validate_from: datetime | None,
    train_until: datetime | None,
    test_from: datetime | None,
) -> Periods:
    """Returns the labelled events of each period.

    A model that goes live when the test begins can know only labels that are older than the label
    delay.  Validation uses labels too, so the gap lies between validation and test.
    """
    labelled = np.flatnonzero(~np.isnan(events.labels)).tolist()
    times = [events.times[i] for i in labelled]
    if not times:
        raise Refusal("there are no events with a known label", "Check the period and label delay.")
    if test_from is None:
        test_from = train_until + delay if train_until else times[int(len(times) * (1 - HELD_OUT))]
    if train_until is None:
        train_until = test_from - delay
    if train_until + delay > test_from:
        raise Refusal(f"the test must begin at least the label delay ({delay}) after training ends")
    end = bisect_left(times, train_until)
    cut = min(end, bisect_left(times, validate_from or times[int(end * (1 - HELD_OUT))]))
    return Periods(labelled[:cut], labelled[cut:end], labelled[bisect_left(times, test_from) :])


def describe_period(name: str, events: Events, period: list[int]) -> str:
    """Returns a line about a period.  Refuses one that has too few events of either class."""
    frauds = int(events.labels[period].sum())
    if min(frauds, len(period) - frauds) < LEAST_OF_CLASS:
        raise Refusal(
            f"the {name} period has {frauds} frauds among {len(period)} events",
            f"It needs at least {LEAST_OF_CLASS} frauds and as many other events.  Choose periods"
            " with --validate-from, --train-until and --test-from.",
        )
    first, last = events.times[period[0]], events.times[period[-1]]
    return (
        f"{name:<10}  {first:%Y-%m-%d %H:%M} to {last:%Y-%m-%d %H:%M}"
        f"  {len(period):>9,} events  {frauds:>6,} frauds"
    )


def choose_library(wanted: str | None) -> str:
    """Returns the first library that is installed."""
    candidates = [wanted] if wanted else LIBRARIES
    for library in candidates:
        if find_spec(library):
            return library
    raise Refusal(f"training needs the Python package {' or '.join(candidates)}")


def fit(events: Events, periods: Periods, library: str) -> Model:
    """Trains until the validation loss stops falling, and calibrates on the validation period."""
    categories = _find_categories(events.rows, periods.training)
    table, labels = to_matrix(events.rows, categories), events.labels
    if np.isinf(table).any():
        raise Refusal(f"input {np.isinf(table).any(axis=0).argmax() + 1} is infinite for an event")
    sets = [(table[period], labels[period]) for period in (periods.training, periods.validation)]
    model, raw_score = (_fit_xgboost if library == "xgboost" else _fit_lightgbm)(sets, categories)

    def margins(rows: Rows) -> Floats:
        return np.asarray(raw_score(to_matrix(rows, categories)), dtype=np.float64)

    a, b = fit_sigmoid(margins([events.rows[i] for i in periods.validation]), sets[1][1])
    model.calibration = {"method": "sigmoid", "a": a, "b": b, "of": "margin"}
    model.predict = lambda rows: _sigmoid(a * margins(rows) + b)
    return model


def _find_categories(rows: Rows, training: list[int]) -> Categories:
    """Returns the frequent values of each input that is text, from the training period only."""
    categories: Categories = {}
    for column in range(len(rows[0])):
        if any(isinstance(row[column], str) for row in rows):
            counts = Counter(str(rows[i][column]) for i in training if rows[i][column] is not None)
            common = [v for v, n in counts.most_common(MOST_CATEGORIES) if n >= LEAST_OF_CATEGORY]
            # A library needs at least one category, even if the input is of no use
            categories[column] = [*sorted(common or [""])]
    return categories


def _fit_xgboost(sets: list[tuple[Floats, Floats]], categories: Categories) -> Fitted:
    """Trains on the first pair of inputs and labels, and validates on the second."""
    import xgboost

    types = ["c" if i in categories else "q" for i in range(sets[0][0].shape[1])]
    training, validation = (
        xgboost.DMatrix(table, labels, feature_types=types, enable_categorical=True)
        for table, labels in sets
    )
    options: Json = {
        "objective": "binary:logistic",
        "tree_method": "hist",
        "base_score": float(sets[0][1].mean()),
        "eta": LEARNING_RATE,
        "max_delta_step": 2,
        "max_depth": DEPTH,
        "subsample": SAMPLED,
        "colsample_bytree": SAMPLED,
    }
    booster = xgboost.train(
        options,
        training,
        ROUNDS,
        evals=[(validation, "validation")],
        early_stopping_rounds=PATIENCE,
        verbose_eval=False,
    )
    best = from_xgboost.cut_at_best(booster)
    return from_xgboost.from_booster(best, categories), lambda table: best.predict(
        xgboost.DMatrix(table, feature_types=types, enable_categorical=True), output_margin=True
    )


def _fit_lightgbm(sets: list[tuple[Floats, Floats]], categories: Categories) -> Fitted:
    """Trains on the first pair of inputs and labels, and validates on the second."""
    import lightgbm

    training = lightgbm.Dataset(*sets[0], categorical_feature=sorted(categories))
    options: Json = {
        "objective": "binary",
        "learning_rate": LEARNING_RATE,
        "max_delta_step": 2,
        "max_depth": DEPTH,
        "num_leaves": 2**DEPTH,
        "lambda_l2": 1,
        "min_sum_hessian_in_leaf": 1,
        "bagging_fraction": SAMPLED,
        "bagging_freq": 1,
        "feature_fraction": SAMPLED,
        "verbosity": -1,
    }
    booster = lightgbm.train(
        options,
        training,
        ROUNDS,
        valid_sets=[training.create_valid(*sets[1])],
        callbacks=[lightgbm.early_stopping(PATIENCE, verbose=False)],
    )
    model = from_lightgbm.from_booster(booster, categories)
    return model, lambda table: booster.predict(table, raw_score=True)


def _sigmoid(x: Floats) -> Floats:
    """Returns 1 / (1 + exp(x)) without overflow."""
    return np.asarray(np.exp(-np.logaddexp(0, x)), dtype=np.float64)


def fit_sigmoid(margins: Floats, labels: Floats) -> tuple[float, float]:
    """Fits Platt's p = 1 / (1 + exp(a * margin + b)) by Newton's method, and returns a and b."""
    # Platt's softened labels keep the result finite if the classes are separated perfectly
    frauds = labels.sum()
    targets = np.where(labels > 0, (frauds + 1) / (frauds + 2), 1 / (len(labels) - frauds + 2))
    design = np.column_stack([margins, np.ones(len(margins))])

    def loss(weights: Floats) -> float:
        x = design @ weights
        return float(np.sum(np.logaddexp(0, x) - (1 - targets) * x))

    weights = np.array([-1.0, 0.0])  # the model as it is
    for _ in range(100):
        p = _sigmoid(design @ weights)
        hessian = design.T @ (design * (p * (1 - p))[:, None]) + 1e-9 * np.eye(2)
        step = np.linalg.solve(hessian, design.T @ (targets - p))
        while np.abs(step).max() > 1e-9 and loss(weights - step) >= loss(weights):
            step = step / 2
        if np.abs(step).max() <= 1e-9:
            break
        weights = weights - step
    return float(weights[0]), float(weights[1])
