"""Converts CatBoost's symmetric trees over numeric inputs."""

import json
import tempfile
from pathlib import Path
from typing import Any

import numpy as np

from .model import Json, Refusal
from .trees import Forest, Tree

# Symmetric trees have leaves that no training row reached, but contributions divide by the cover
LEAST_COVER = 1e-6


def read_file(path: Path, file_format: str) -> Any:
    """Returns the classifier of a file in the format "cbm" or "json"."""
    import catboost

    return catboost.CatBoostClassifier().load_model(str(path), format=file_format)


def names_of(classifier: Any) -> list[str] | None:
    """Returns the names of the inputs, unless CatBoost has only numbered them."""
    names = list(classifier.feature_names_)
    return None if all(name in ("", str(i)) for i, name in enumerate(names)) else names


def to_forest(classifier: Any) -> Forest:
    """Converts a CatBoostClassifier."""
    if (
        classifier.get_cat_feature_indices()
        or classifier.get_text_feature_indices()
        or classifier.get_embedding_feature_indices()
    ):
        raise Refusal(
            "CatBoost models with categorical, text or embedding inputs are not supported",
            "Train on numbers only, or use LightGBM or XGBoost for categories.",
        )
    if classifier.get_all_params().get("loss_function") not in ("Logloss", "CrossEntropy"):
        raise Refusal("a CatBoost model must have the loss function Logloss or CrossEntropy")
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "model.json")
        classifier.save_model(str(path), format="json")
        document = json.loads(path.read_bytes())
    if "oblivious_trees" not in document:
        raise Refusal("a CatBoost model must have the grow_policy SymmetricTree")

    scale, (bias,) = document["scale_and_bias"]
    features = document["features_info"]["float_features"]

    def add_node(tree: Tree, source: Json, level: int, leaf: int) -> int:
        """Appends a subtree.  Bit n of a leaf's number is set if split n sends a row right."""
        if level == len(source["splits"] or []):
            cover = max(source["leaf_weights"][leaf], LEAST_COVER)
            return tree.add_leaf(scale * source["leaf_values"][leaf], cover)
        node = tree.add_leaf(0, 0)
        left = add_node(tree, source, level + 1, leaf)
        right = add_node(tree, source, level + 1, leaf | 1 << level)
        split = source["splits"][level]
        feature = features[split["float_feature_index"]]
        missing_left = feature["nan_value_treatment"] != "AsTrue"
        border = float(np.float32(split["border"]))
        tree.split(node, feature["flat_feature_index"], border, missing_left, left, right)
        tree.cover[node] = tree.cover[left] + tree.cover[right]
        return node

    trees = []
    for source in document["oblivious_trees"]:
        trees.append(Tree())
        add_node(trees[-1], source, 0, 0)
    return Forest(trees, "float32", "logistic", bias)
