"""Converts scikit-learn's tree models.

Classes are recognized by name, so a subclass, which may predict differently, is not accepted.
"""

import math
from collections.abc import Callable
from typing import Any

import numpy as np

from .model import Refusal
from .trees import Forest, Tree


def _copy_tree(estimator: Any, values: Any, columns: Any = None) -> Tree:
    """Copies a fitted tree with the given leaf values.  "columns" maps its inputs to ours."""
    source = estimator.tree_
    covers, lefts, rights = (
        source.weighted_n_node_samples,
        source.children_left,
        source.children_right,
    )
    features, thresholds = source.feature, source.threshold
    # Versions that do not accept missing values have no direction for them
    missing_left = getattr(source, "missing_go_to_left", covers[lefts] > covers[rights])
    tree = Tree()
    for node, left in enumerate(lefts):
        tree.add_leaf(values[node], covers[node])
        if left >= 0:
            column = features[node] if columns is None else columns[features[node]]
            tree.split(node, column, thresholds[node], missing_left[node], left, rights[node])
    return tree


def _convert_forest(model: Any) -> Forest:
    """The probability is the mean of the leaves' shares of fraud."""
    estimators = getattr(model, "estimators_", [model])
    trees = []
    for estimator in estimators:
        classes = estimator.tree_.value[:, 0, :]
        trees.append(_copy_tree(estimator, classes[:, 1] / classes.sum(axis=1) / len(estimators)))
    return Forest(trees, "float32", "identity")


def _convert_boosting(model: Any) -> Forest:
    """The margin starts at the log odds of the training data."""
    if model.loss not in ("log_loss", "deviance") or model.init not in (None, "zero"):
        raise Refusal("GradientBoostingClassifier must have the default loss and init")
    base = 0.0
    if model.init is None:
        innocent, fraud = model.init_.class_prior_
        base = math.log(fraud / innocent)
    trees = [
        _copy_tree(estimator, model.learning_rate * estimator.tree_.value[:, 0, 0])
        for estimator in model.estimators_[:, 0]
    ]
    return Forest(trees, "float32", "logistic", base)


def _convert_histogram_boosting(model: Any) -> Forest:
    """These trees have no public interface; the comparison with the library guards this code."""
    if model.is_categorical_ is not None and any(model.is_categorical_):
        raise Refusal(
            "HistGradientBoostingClassifier with categorical inputs is not supported",
            "Use LightGBM or XGBoost for categories.",
        )
    trees = []
    for (predictor,) in model._predictors:
        tree = Tree()
        for source in predictor.nodes:
            node = tree.add_leaf(source["value"], source["count"])
            if not source["is_leaf"]:
                fields = ("feature_idx", "num_threshold", "missing_go_to_left", "left", "right")
                tree.split(node, *(source[name] for name in fields))
        trees.append(tree)
    return Forest(trees, "float64", "logistic", float(np.ravel(model._baseline_prediction)[0]))


def _expected_depth(rows: int) -> float:
    """Returns the mean depth at which a random tree isolates one of so many rows."""
    if rows <= 2:
        return rows - 1
    return 2 * (math.log(rows - 1) + float(np.euler_gamma)) - 2 * (rows - 1) / rows


def _convert_isolation_forest(model: Any) -> Forest:
    """The anomaly score is 2 ^ -(mean depth / expected depth)."""
    unit = len(model.estimators_) * _expected_depth(model.max_samples_)
    trees = []
    for estimator, columns in zip(model.estimators_, model.estimators_features_):
        source = estimator.tree_
        depths = np.zeros(source.node_count)
        for node, children in enumerate(zip(source.children_left, source.children_right)):
            if children[0] >= 0:  # children come after their parent
                depths[list(children)] = depths[node] + 1
        depths += [_expected_depth(rows) for rows in source.n_node_samples]
        sampled = len(columns) < model.n_features_in_
        trees.append(_copy_tree(estimator, -depths / unit, columns if sampled else None))
    return Forest(trees, "float32", "isolation")


CONVERTERS: dict[str, Callable[[Any], Forest]] = {
    "DecisionTreeClassifier": _convert_forest,
    "ExtraTreeClassifier": _convert_forest,
    "ExtraTreesClassifier": _convert_forest,
    "GradientBoostingClassifier": _convert_boosting,
    "HistGradientBoostingClassifier": _convert_histogram_boosting,
    "IsolationForest": _convert_isolation_forest,
    "RandomForestClassifier": _convert_forest,
}
