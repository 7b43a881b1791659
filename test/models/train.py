"""Trains small models on random numbers, and asks their library what it says of some cases.

Usage: train.py FOLDER [ROUNDS CASES]

For each model there are two files in the folder: NAME.model, as the library saves it, and
NAME.cases.  A line of the latter has four inputs, the margin, the probability, and what each input
has contributed.  Models whose names end in "refused" are of kinds that risk_alert does not score.  NAME.ubj
is a model in UBJSON.
"""

import importlib.util
import json
import sys
from pathlib import Path
from typing import Any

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

# Input b as the code of a category, also with codes that training has not seen
odd_label = np.where(random.rand(2000) < 0.7, data[:, 1] % 2, label)
coded_cases = cases.copy()
coded_cases[:5, 1] = [40, -1, 1.5, -0.5, 3e9]

# Input b as one of 40 numbers, and d as a text
MERCHANTS = 7000 - 13 * np.arange(40)
COUNTRIES = np.array(["AT", "Zürich", "日本", 'a"b', "de", "US"], dtype=object)
merchant, country = random.randint(40, size=2000), random.randint(6, size=2000)
frame_label = (merchant % 3 == 0) * 2 + country % 2 * 2 + label + random.normal(size=2000) > 2.5


def frames(ordered: bool) -> tuple[Any, Any, np.ndarray]:
    """Returns data frames for training and for the cases, and the raw values of the cases."""
    import pandas

    known = pandas.DataFrame(data, columns=NAMES)
    known["b"] = pandas.Categorical(MERCHANTS[merchant], MERCHANTS, ordered)
    known["d"] = pandas.Categorical(COUNTRIES[country], COUNTRIES, ordered)
    known.loc[::9, "b"] = known.loc[::7, "d"] = np.nan
    raw = cases.astype(object)
    raw[:, 1] = np.resize(np.array([1234, np.nan, *MERCHANTS[::-3]], dtype=object), ncases)
    raw[:, 3] = np.resize(np.array([*COUNTRIES, "unseen", np.nan], dtype=object), ncases)
    asked = pandas.DataFrame(cases, columns=NAMES)
    for name, values in ("b", raw[:, 1]), ("d", raw[:, 3]):
        asked[name] = pandas.Categorical.from_codes(known[name].cat.categories.get_indexer(list(values)),
                                                    dtype=known[name].dtype)
    return known, asked, raw


def save_cases(name: str, margin: np.ndarray, probability: np.ndarray, parts: np.ndarray, rows: np.ndarray) -> None:
    with (folder / f"{name}.cases").open("w", encoding="utf-8") as out:
        for row, m, p, part in zip(rows, margin, probability, parts):
            print(*(x if isinstance(x, str) else f"{x:g}" for x in row), f"{m:.17g} {p:.10g}",
                  *(f"{x:.7g}" for x in part[:4]), file=out)


def train_xgboost() -> None:
    import xgboost

    kinds = {
        "logistic": {"base_score": 0.3},
        "logitraw": {"objective": "binary:logitraw", "base_score": 0.3},
        "pruned": {"objective": "reg:logistic", "tree_method": "exact", "gamma": 30},
        "dart": {"booster": "dart", "rate_drop": 0.5, "one_drop": 1, "base_score": 0.3},
        "linear-refused": {"booster": "gblinear"},
        "classes-refused": {"objective": "multi:softprob", "num_class": 2, "max_depth": 1},
        "codes": {"tree_method": "hist", "max_cat_to_onehot": 1},
        "tiny": {"base_score": 1e-7},
    }
    for kind, options in kinds.items():
        name = f"xgboost-{xgboost.__version__}-{kind}"
        options = {"objective": "binary:logistic", "max_depth": depth, "nthread": 1, "verbosity": 0, **options}
        refused = kind.endswith("refused")
        known = xgboost.DMatrix(data, label, feature_names=NAMES)
        if kind == "codes":
            known = xgboost.DMatrix(data, odd_label, feature_names=NAMES, feature_types=["q", "c", "q", "q"],
                                    enable_categorical=True)
        model = xgboost.train(options, known, 1 if refused else rounds)
        model.save_model(str(folder / "model.json"))
        (folder / "model.json").rename(folder / f"{name}.model")
        if refused:
            continue
        rows = coded_cases if kind == "codes" else cases
        asked = xgboost.DMatrix(rows, feature_names=NAMES, feature_types=known.feature_types, enable_categorical=True)
        margin = model.predict(asked, output_margin=True).astype(float)
        probability = 1 / (1 + np.exp(-margin)) if kind == "logitraw" else model.predict(asked)
        save_cases(name, margin, probability, model.predict(asked, pred_contribs=True), rows)

    if tuple(map(int, xgboost.__version__.split(".")[:2])) >= (3, 1):
        known_frame, asked_frame, raw = frames(ordered=False)
        model = xgboost.train({"objective": "binary:logistic", "max_depth": depth, "nthread": 1},
                              xgboost.DMatrix(known_frame, frame_label, enable_categorical=True), rounds)
        asked = xgboost.DMatrix(asked_frame, enable_categorical=True)
        for kind, form in ("categories", "json"), ("binary", "ubj"):
            name = f"xgboost-{xgboost.__version__}-{kind}"
            (folder / f"{name}.{'model' if form == 'json' else form}").write_bytes(model.save_raw(form))
            save_cases(name, model.predict(asked, output_margin=True), model.predict(asked),
                       model.predict(asked, pred_contribs=True), raw)


def train_lightgbm() -> None:
    import lightgbm

    kinds = {
        "binary": {},
        "zero": {"zero_as_missing": True, "sigmoid": 0.7},
        "forest": {"boosting": "rf", "bagging_freq": 1, "bagging_fraction": 0.5},
        "stump": {"min_gain_to_split": 1e9},
        "linear-refused": {"linear_tree": True},
        "codes": {"max_cat_to_onehot": 1},
        "categories": {"max_cat_to_onehot": 1},
        "ordered": {},
        "entropy": {"objective": "cross_entropy"},
        "regression-refused": {"objective": "regression"},
    }
    for kind, options in kinds.items():
        name = f"lightgbm-{lightgbm.__version__}-{kind}"
        options = {"objective": "binary", "num_leaves": depth**2, "num_threads": 1, "verbose": -1, **options}
        refused = kind.endswith("refused")
        known = lightgbm.Dataset(data, odd_label if kind == "codes" else label, feature_name=NAMES,
                                 categorical_feature=[1] if kind == "codes" else "auto")
        asked = raw = coded_cases if kind == "codes" else cases
        if kind in ("categories", "ordered"):
            known_frame, asked, raw = frames(ordered=kind == "ordered")
            known = lightgbm.Dataset(known_frame, frame_label)
        model = lightgbm.train(options, known, 1 if refused else rounds)
        model.save_model(str(folder / f"{name}.model"))
        dump = name.replace("lightgbm", "lightgbm-json")
        (folder / f"{dump}.model").write_text(json.dumps(model.dump_model()))
        for each in [] if refused else [name, dump]:
            save_cases(each, model.predict(asked, raw_score=True), model.predict(asked),
                       model.predict(asked, pred_contrib=True), raw)


if importlib.util.find_spec("xgboost"):
    train_xgboost()
if importlib.util.find_spec("lightgbm"):
    train_lightgbm()
