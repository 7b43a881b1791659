"""Builds the format "trees" of doc/exact/models.md."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field

import numpy as np

from .model import Floats, Json

# Stands for an infinite threshold, which JSON cannot express
LARGEST = float(np.finfo(np.float32).max)


@dataclass
class Tree:
    """Lists by node.  The root is node 0, and a row goes left if its input is <= the threshold."""

    left: list[int] = field(default_factory=list)
    right: list[int] = field(default_factory=list)
    feature: list[int] = field(default_factory=list)
    threshold: list[float] = field(default_factory=list)
    missing_left: list[bool] = field(default_factory=list)
    value: list[float] = field(default_factory=list)
    cover: list[float] = field(default_factory=list)

    def add_leaf(self, value: float, cover: float) -> int:
        """Appends a leaf and returns its number."""
        self.left.append(-1)
        self.right.append(-1)
        self.feature.append(0)
        self.threshold.append(0.0)
        self.missing_left.append(False)
        self.value.append(float(value))
        self.cover.append(float(cover))
        return len(self.left) - 1

    def split(
        self, node: int, feature: int, threshold: float, missing_left: bool, left: int, right: int
    ) -> None:
        """Turns a leaf into a split."""
        self.left[node] = int(left)
        self.right[node] = int(right)
        self.feature[node] = int(feature)
        self.threshold[node] = max(-LARGEST, min(LARGEST, float(threshold)))
        self.missing_left[node] = bool(missing_left)
        self.value[node] = 0.0


@dataclass
class Forest:
    """Trees whose leaves are added to a base.  The members are those of the format."""

    trees: list[Tree]
    inputs: str
    link: str
    base: float = 0.0

    def splits(self) -> list[tuple[Tree, int]]:
        """Returns all nodes that are not leaves."""
        return [(t, node) for t in self.trees for node, left in enumerate(t.left) if left >= 0]

    def thresholds(self) -> list[tuple[int, float]]:
        """Returns the distinct pairs of input and threshold."""
        return sorted({(t.feature[node], t.threshold[node]) for t, node in self.splits()})

    def absorb(self, transform: Callable[[Floats], Floats], width: int) -> None:
        """Rewrites the splits, which expect transformed inputs, so that they take raw inputs.

        The transformation must treat each column by itself and preserve its order, as imputers and
        scalers do.  Inverting a scaler's formula would round differently than the scaler does, and
        send some values near a threshold the wrong way.  So each threshold is replaced by the
        largest raw value that still goes left, found by bisection with the transformation itself.
        """

        def as_compared(raw: Floats) -> Floats:
            with np.errstate(over="ignore"):
                return transform(raw.copy()).astype(self.inputs).astype(np.float64)

        # Each column of "limits" holds the distinct thresholds of one input
        counts = [0] * width
        row_of = {}
        for column, threshold in self.thresholds():
            row_of[column, threshold] = counts[column]
            counts[column] += 1
        limits = np.zeros((max(1, *counts), width))
        for (column, threshold), row in row_of.items():
            limits[row, column] = threshold

        raw = _largest_where(lambda x: as_compared(x) <= limits, limits.shape)
        imputed = as_compared(np.full((1, width), np.nan))[0]
        for tree, node in self.splits():
            column, threshold = tree.feature[node], tree.threshold[node]
            tree.threshold[node] = float(raw[row_of[column, threshold], column])
            if not np.isnan(imputed[column]):
                tree.missing_left[node] = bool(imputed[column] <= threshold)
        self.inputs = "float64"

    def to_json(self, names: list[str]) -> bytes:
        """Returns the model's file."""
        document: Json = {
            "format": "trees",
            "version": 1,
            "features": names,
            "inputs": self.inputs,
            "base": self.base,
            "link": self.link,
            "trees": [vars(tree) for tree in self.trees],
        }
        return json.dumps(document, separators=(",", ":"), allow_nan=False).encode()


def _largest_where(holds: Callable[[Floats], object], shape: tuple[int, ...]) -> Floats:
    """For each cell, finds the largest double for which a monotonic condition holds."""

    # The bits of a positive double, read as an integer, are in the same order as the doubles
    def to_double(rank: object) -> Floats:
        ranks = np.asarray(rank, dtype=np.int64)
        return np.asarray(np.copysign(np.abs(ranks).view(np.float64), ranks), dtype=np.float64)

    end = int(np.array(LARGEST).view(np.int64))
    low, high = np.full(shape, -end), np.full(shape, end + 1)
    for _ in range(64):
        middle = (low >> 1) + (high >> 1) + (low & high & 1)  # low + high could overflow
        below = np.asarray(holds(to_double(middle)))
        low, high = np.where(below, middle, low), np.where(below, high, middle)
    return to_double(low)
