"""Finds short SQL conditions that separate frauds from other events.

Conditions are chosen one at a time.  Shallow decision trees are fitted on the events that no chosen
condition covers, and the path to each of their nodes is a candidate.  The one that raises the F1 of
all conditions together the most is taken, unless chance could explain its frauds.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .model import Floats

DEPTH = 3  # the most comparisons in a condition
LEAST_FRAUDS = 5  # that a condition must add, and that a category needs in order to be named
LEAST_GAIN = 0.005  # in F1, for a condition and for each of its comparisons
MOST_CATEGORIES = 8  # of an input, by frauds, and as many by events
LEAST_OF_ENTITY = 0.001  # share of the events; the frauds of one card or shop rarely continue
CATEGORIES = ("category", "entity")  # the kinds of input that are compared for equality
TOO_GOOD = 0.98  # F1 of one comparison; real signs of fraud stay far below it
BALANCES = (0, 0.25, 0.5, 0.75, 1)  # a tree for each; at 1, frauds weigh as much as all the rest

Mask = NDArray[np.bool_]


@dataclass
class Input:
    """A column or expression with its value for each event.  NULL is NaN."""

    sql: str
    kind: str  # "number", "boolean", or one of CATEGORIES
    values: Floats
    literals: list[str | None]  # of the categories, by code; None stands for all others


@dataclass(frozen=True, eq=False)
class Term:
    """A comparison of an input with a threshold.  At -infinity, it only tests for NULL."""

    input: Input
    above: bool
    threshold: float
    or_null: bool

    def holds(self) -> Mask:
        """Returns the events for which the term is true."""
        values = self.input.values
        found = values > self.threshold if self.above else values <= self.threshold
        return np.asarray(found | np.isnan(values) if self.or_null else found)

    def __str__(self) -> str:
        name = self.input.sql
        if self.threshold == -np.inf:
            return f"{name} IS NOT NULL" if self.above else f"{name} IS NULL"
        if self.input.kind == "boolean":
            text = name if self.above else f"NOT {name}"
        elif self.input.kind == "number":
            text = f"{name} {'>' if self.above else '<='} {self.threshold!r}".removesuffix(".0")
        else:
            # List the side of the threshold that does not have the unnamed categories
            cut = int(self.threshold) + 1
            low, high = self.input.literals[:cut], self.input.literals[cut:]
            listed = sorted(map(str, high if None in low else low))
            equal, among = ("=", "IN") if self.above == (None in low) else ("<>", "NOT IN")
            text = f"{equal} {listed[0]}" if len(listed) == 1 else f"{among} ({', '.join(listed)})"
            text = f"{name} {text}"
        return f"({text} OR {name} IS NULL)" if self.or_null else text


def find_conditions(inputs: list[Input], frauds: Mask, weights: Floats, count: int) -> list[str]:
    """Returns up to so many conditions.  An event's weight is the number that it stands for."""
    inputs = [_order_categories(x, frauds, weights) if x.kind in CATEGORIES else x for x in inputs]
    ranks = np.column_stack([_rank(x.values) for x in inputs])
    covered = np.zeros(len(frauds), dtype=bool)
    choices = np.log(ranks.size)  # how many terms there can be, as a logarithm

    def fired(terms: list[Term]) -> Mask:
        holds = np.all([term.holds() for term in terms], axis=0) if terms else False
        return np.asarray(covered | holds)

    def merit(terms: list[Term]) -> float:
        """Returns the F1 with one more condition, less a price for its length."""
        alerts = fired(terms)
        if terms and not _beats_chance(alerts, ~covered, frauds, weights, len(terms) * choices):
            return -1
        caught = (alerts & frauds).sum()
        return float(2 * caught / (weights @ alerts + frauds.sum()) - LEAST_GAIN * len(terms))

    conditions: list[str] = []
    while len(conditions) < count and frauds[~covered].any():
        paths = _grow_paths(inputs, ranks, frauds, weights, np.flatnonzero(~covered))
        best = max((terms for path in paths for terms in _simplify(path)), key=merit, default=None)
        if best is None or merit(best) <= merit([]):
            break
        conditions.append(" AND ".join(map(str, best)))
        covered = fired(best)
    return conditions


def find_giveaways(inputs: list[Input], frauds: Mask, weights: Floats) -> list[str]:
    """Returns the inputs for which one threshold separates nearly all frauds from the rest."""
    found = []
    for x in inputs:
        ordered = _order_categories(x, frauds, weights) if x.kind in CATEGORIES else x
        ranks = _rank(ordered.values).astype(int)
        bad, total = np.bincount(ranks, frauds), np.bincount(ranks, weights)
        for step in (1, -1):
            f1 = 2 * bad[::step].cumsum() / (total[::step].cumsum() + frauds.sum())
            if f1.max() >= TOO_GOOD:
                found.append(x.sql)
                break
    return found


def _beats_chance(fired: Mask, among: Mask, frauds: Mask, weights: Floats, choices: float) -> bool:
    """Tells whether the best of exp(choices) random conditions would find fewer frauds."""
    found = (fired & among & frauds).sum()
    expected = weights @ (fired & among) * (among & frauds).sum() / (weights @ among)
    if found < max(LEAST_FRAUDS, expected):
        return False
    return bool(found * np.log(found / expected) - found + expected > choices)  # Poisson's tail


def _order_categories(x: Input, frauds: Mask, weights: Floats) -> Input:
    """Merges rare categories, and numbers all by their fraud rate, so that a threshold fits."""
    known = ~np.isnan(x.values)
    codes, size = x.values[known].astype(int), len(x.literals)
    bad, total = (np.bincount(codes, w[known], size) for w in (frauds, weights))
    large = total >= (LEAST_OF_ENTITY * weights.sum() if x.kind == "entity" else 0)
    named = {
        int(code)
        for counts in (bad * large, total * large)
        for code in np.argsort(-counts, kind="stable")[:MOST_CATEGORIES]
        if code and counts[code] >= LEAST_FRAUDS
    }
    merged = np.array([code if code in named else 0 for code in range(size)])
    rates = np.bincount(merged, bad) / np.maximum(np.bincount(merged, total), 1)
    order = sorted([0, *sorted(named)], key=lambda code: float(rates[code]))
    values = x.values.copy()
    values[known] = np.array([order.index(code) for code in merged])[codes]
    return replace(x, values=values, literals=[x.literals[code] for code in order])


def _rank(values: Floats) -> NDArray[np.float32]:
    """Returns the values' ranks, with NULL lowest.  Trees compute in float32, where ranks fit."""
    ranks = np.unique(np.nan_to_num(values, nan=-np.inf), return_inverse=True)[1]
    return ranks.astype(np.float32)


def _grow_paths(
    inputs: list[Input], ranks: Any, frauds: Mask, weights: Floats, events: Any
) -> Iterator[list[Term]]:
    """Fits trees on the events at these positions, and yields the path to each node."""
    from sklearn.tree import DecisionTreeClassifier

    def descend(tree: Any, node: int, here: Any, path: list[Term]) -> Iterator[list[Term]]:
        if tree.children_left[node] < 0:
            return
        x = inputs[tree.feature[node]]
        left = ranks[here, tree.feature[node]] <= tree.threshold[node]
        low, high = x.values[here[left]], x.values[here[~left]]
        threshold = _round_between(np.nan_to_num(low, nan=-np.inf).max(), high.min())
        for child, part, term in (
            (tree.children_left[node], left, Term(x, False, threshold, bool(np.isnan(low).any()))),
            (tree.children_right[node], ~left, Term(x, True, threshold, False)),
        ):
            yield [*path, term]
            yield from descend(tree, child, here[part], [*path, term])

    odds = weights[events].sum() / frauds[events].sum()
    for balance in BALANCES:
        balanced = np.where(frauds, odds**balance, weights)
        classifier = DecisionTreeClassifier(max_depth=DEPTH, random_state=0)
        classifier.fit(ranks[events], frauds[events], balanced[events])
        yield from descend(classifier.tree_, 0, events, [])


def _round_between(low: float, high: float) -> float:
    """Returns the number with the fewest digits that is at least low, and below high."""
    rounded = (float(f"{x:.{n}g}") for n in range(1, 18) for x in (low / 2 + high / 2, low))
    return next(number for number in rounded if low <= number < high)


def _simplify(path: list[Term]) -> Iterator[list[Term]]:
    """Yields the path with each choice of its earlier terms, first without "OR ... IS NULL"."""
    for chosen in range(2 ** (len(path) - 1)):
        terms = [term for i, term in enumerate(path[:-1]) if chosen >> i & 1] + path[-1:]
        if any(term.or_null for term in terms):
            yield [t if t.threshold == -np.inf else replace(t, or_null=False) for t in terms]
        yield terms
