"""LightGBM's models.  The database reads their files, so only pipelines need a conversion."""

import json
from typing import Any

import numpy as np

from .model import Categories, Floats, Json, Model, Refusal, Rows, to_matrix
from .placement import place
from .trees import Forest, Tree


def read_file(content: bytes) -> Model:
    """Returns the model of a text file."""
    import lightgbm

    return from_booster(lightgbm.Booster(model_str=content.decode("utf-8-sig")))


def from_booster(booster: Any, categories: Categories | None = None) -> Model:
    """Returns a Booster's model, up to the best iteration if training stopped early.

    Pass "categories" if it was trained on their codes.
    """
    text, document = booster.model_to_string(), booster.dump_model()
    lists = [np.array(values).tolist() for values in booster.pandas_categorical or []]
    names = booster.feature_name()
    named = names != [f"Column_{i}" for i in range(len(names))]

    def predict(rows: Rows) -> Floats:
        return np.asarray(booster.predict(to_matrix(rows, model.categories)), dtype=np.float64)

    def set_categories(by_input: Categories) -> None:
        model.categories = by_input
        model.definition = _with_categories(text, by_input, model.width)

    def place_categories(rows: Rows, chosen: list[int]) -> None:
        seen = [document["feature_infos"].get(name, {}) for name in names]
        set_categories(dict(zip(place(lists, seen, rows, chosen), lists)))

    thresholds = set()
    nodes = [tree["tree_structure"] for tree in document["tree_info"]]
    while nodes:
        node = nodes.pop()
        if "left_child" in node:
            nodes += [node["left_child"], node["right_child"]]
            if node["decision_type"] == "<=":
                thresholds.add((node["split_feature"], float(node["threshold"])))
    model = Model(text.encode(), len(names), names if named else None, predict, sorted(thresholds))
    if categories:
        set_categories(categories)
    elif lists:
        model.place_categories = place_categories
    else:
        model.coded = any(info["values"] for info in document["feature_infos"].values())
    return model


def to_frame(rows: Rows, model: Model) -> Any:
    """Returns rows as an estimator expects them.  LightGBM finds the codes of categories itself."""
    if not model.categories:
        return to_matrix(rows)
    import pandas

    frame = pandas.DataFrame(np.array(rows, dtype=object), columns=model.names)
    return frame.astype(
        {name: "category" if i in model.categories else float for i, name in enumerate(frame)}
    )


def to_forest(booster: Any) -> Forest:
    """Converts a Booster with numeric splits."""
    document = booster.dump_model()
    if document.get("objective") != "binary sigmoid:1" or document["average_output"]:
        raise Refusal("in a pipeline, LightGBM must use boosting and the objective binary")
    trees = []
    for source in document["tree_info"]:
        trees.append(Tree())
        _add_node(trees[-1], source["tree_structure"])
    return Forest(trees, "float64", "logistic")


def _add_node(tree: Tree, source: Json) -> int:
    """Appends a node of dump_model() with its descendants, and returns its number."""
    if "left_child" not in source:
        return tree.add_leaf(source["leaf_value"], source.get("leaf_count", 1))
    if source["decision_type"] != "<=" or source["missing_type"] == "Zero":
        raise Refusal("categorical splits and zero_as_missing are not supported in a pipeline")
    node = tree.add_leaf(0, source["internal_count"])
    left, right = _add_node(tree, source["left_child"]), _add_node(tree, source["right_child"])
    # If an input was never missing in training, LightGBM takes a missing value for 0
    threshold = source["threshold"]
    missing_left = source["default_left"] if source["missing_type"] == "NaN" else threshold >= 0
    tree.split(node, source["split_feature"], threshold, missing_left, left, right)
    return node


def _with_categories(text: str, categories: Categories, width: int) -> bytes:
    """Returns the file with an entry for every input in pandas_categorical, its last line."""
    trees = text.rpartition("\npandas_categorical:")[0]
    entries = json.dumps([categories.get(i) for i in range(width)])
    return f"{trees}\npandas_categorical:{entries}\n".encode()
