"""Trains small models on random numbers, and asks their library what it says of some cases.

Usage: train.py FOLDER [ROUNDS CASES]

For each model there are two files in the folder: NAME.model, as the library saves it, and
NAME.cases.  A line of the latter has four inputs, the margin, the probability, and what each input
has contributed.  Models whose names end in "refused" are of kinds that risk_alert does not score.
"""

import importlib.util
import json
import sys
from pathlib import Path

import numpy as np

NAMES = ["a", "b", "c", "d"]
folder = Path(sys.argv[1])
rounds, ncases = map(int, sys.argv[2:4]) if len(sys.argv) > 2 else (3, 12)
random = np.random.RandomState(1)


def draw(n: int) -> np.ndarray:
    """Input b is a small count, and c is often 0."""
    x = random.normal(size=(n, 4)).round(3)
    x[:, 1] = random.poisson(2, n)
    x[random.rand(n) < 0.3, 2] = 0
    return x


data = draw(2000)
label = (data[:, 0] * data[:, 1] - 2 * data[:, 2] + 2 * data[:, 3] + random.normal(size=2000) > 1) * 1
data[random.rand(2000) < 0.1 + 0.2 * label, 0] = np.nan
cases = draw(ncases)
cases[random.rand(ncases, 4) < 0.2] = np.nan
depth = 3 if rounds < 10 else 12


def save_cases(name: str, margin: np.ndarray, probability: np.ndarray, parts: np.ndarray) -> None:
    table = np.column_stack([cases, margin, probability, parts[:, :4]])
    np.savetxt(folder / f"{name}.cases", table, fmt=["%g"] * 4 + ["%.17g", "%.10g"] + ["%.7g"] * 4)


def train_xgboost() -> None:
    import xgboost

    kinds = {
        "logistic": {"base_score": 0.3},
        "logitraw": {"objective": "binary:logitraw", "base_score": 0.3},
        "pruned": {"objective": "reg:logistic", "tree_method": "exact", "gamma": 30},
        "dart": {"booster": "dart", "rate_drop": 0.5, "one_drop": 1, "base_score": 0.3},
        "linear-refused": {"booster": "gblinear"},
        "classes-refused": {"objective": "multi:softprob", "num_class": 2, "max_depth": 1},
        "categories-refused": {"tree_method": "hist"},
    }
    for kind, options in kinds.items():
        name = f"xgboost-{xgboost.__version__}-{kind}"
        options = {"objective": "binary:logistic", "max_depth": depth, "nthread": 1, "verbosity": 0, **options}
        refused = kind.endswith("refused")
        known = xgboost.DMatrix(data, label, feature_names=NAMES)
        if kind.startswith("categories"):
            known = xgboost.DMatrix(data, data[:, 1] % 2, feature_names=NAMES, feature_types=["q", "c", "q", "q"],
                                    enable_categorical=True)
        model = xgboost.train(options, known, 1 if refused else rounds)
        model.save_model(str(folder / "model.json"))
        (folder / "model.json").rename(folder / f"{name}.model")
        if refused:
            continue
        asked = xgboost.DMatrix(cases, feature_names=NAMES)
        margin = model.predict(asked, output_margin=True).astype(float)
        probability = 1 / (1 + np.exp(-margin)) if kind == "logitraw" else model.predict(asked)
        save_cases(name, margin, probability, model.predict(asked, pred_contribs=True))


def train_lightgbm() -> None:
    import lightgbm

    kinds = {
        "binary": {},
        "zero": {"zero_as_missing": True, "sigmoid": 0.7},
        "forest": {"boosting": "rf", "bagging_freq": 1, "bagging_fraction": 0.5},
        "stump": {"min_gain_to_split": 1e9},
        "linear-refused": {"linear_tree": True},
        "categories-refused": {"num_leaves": 16},
        "regression-refused": {"objective": "regression"},
    }
    for kind, options in kinds.items():
        name = f"lightgbm-{lightgbm.__version__}-{kind}"
        options = {"objective": "binary", "num_leaves": depth**2, "num_threads": 1, "verbose": -1, **options}
        refused = kind.endswith("refused")
        by_category = kind.startswith("categories")
        known = lightgbm.Dataset(data, data[:, 1] % 2 if by_category else label, feature_name=NAMES,
                                 categorical_feature=[1] if by_category else "auto")
        model = lightgbm.train(options, known, 1 if refused else rounds)
        model.save_model(str(folder / f"{name}.model"))
        dump = name.replace("lightgbm", "lightgbm-json")
        (folder / f"{dump}.model").write_text(json.dumps(model.dump_model()))
        for each in [] if refused else [name, dump]:
            save_cases(each, model.predict(cases, raw_score=True), model.predict(cases),
                       model.predict(cases, pred_contrib=True))


if importlib.util.find_spec("xgboost"):
    train_xgboost()
if importlib.util.find_spec("lightgbm"):
    train_lightgbm()
