"""Trains a model for bench/model, and writes its trees as C, too.

Usage: model_train.py ROWS.csv TREES DEPTH NAME; writes NAME.json and NAME.c.
"""

import json
import sys
from pathlib import Path

import numpy as np
import xgboost


def as_c(tree: dict, node: int) -> str:
    value = float(np.float32(tree["split_conditions"][node])).hex() + "f"
    left, right = tree["left_children"][node], tree["right_children"][node]
    if left < 0:
        return f"return {value};"
    x = f"x[{tree['split_indices'][node]}]"
    test = f"!({x} >= {value})" if tree["default_left"][node] else f"{x} < {value}"
    return f"if ({test}) {{ {as_c(tree, left)} }} else {{ {as_c(tree, right)} }}\n"


rows, ntrees, depth, name = np.loadtxt(sys.argv[1], delimiter=","), int(sys.argv[2]), sys.argv[3], sys.argv[4]

# Some frauds in a hundred, which depend on all inputs and on luck
random = np.random.default_rng(1)
scaled = np.nan_to_num((rows - np.nanmean(rows, 0)) / (np.nanstd(rows, 0) + 1e-9))
labels = scaled @ random.normal(0, 0.2, rows.shape[1]) + random.logistic(size=len(rows)) > 3.5
options = {"objective": "binary:logistic", "tree_method": "hist", "max_depth": depth, "eta": 0.1, "base_score": 0.5,
           "subsample": 0.8, "nthread": 1}
xgboost.train(options, xgboost.DMatrix(rows, labels), ntrees).save_model(f"{name}.json")

trees = json.loads(Path(f"{name}.json").read_text())["learner"]["gradient_booster"]["model"]["trees"]
Path(f"{name}.c").write_text(
    "".join(f"static float tree{k}(const float *x) {{ {as_c(tree, 0)} }}\n" for k, tree in enumerate(trees))
    + "float compiled_margin(const float *x) { float sum = 0;\n"
    + "".join(f"sum += tree{k}(x);\n" for k in range(ntrees))
    + "return sum; }\n")
