"""LightGBM, CatBoost, pandas, and what only current versions of scikit-learn have."""

from typing import Any

import pandas
from catboost import CatBoostClassifier
from lightgbm import LGBMClassifier
from scipy.sparse import csr_matrix
from sklearn import ensemble
from sklearn.calibration import CalibratedClassifierCV
from sklearn.frozen import FrozenEstimator
from sklearn.impute import SimpleImputer
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from xgboost import XGBClassifier, __version__

from . import test_train
from .common import Case, query, read_labels, read_table

INPUTS = ("amount", "x", "y")


def read_frame() -> Any:
    """Returns all events with a text and an integer category."""
    rows = query("SELECT country, amount::float8, shop, x FROM events ORDER BY id")
    frame = pandas.DataFrame(rows, columns=["country", "amount", "shop", "x"])
    return frame.astype({"country": "category", "shop": "category"})


def make_catboost(**options: Any) -> Any:
    """Returns a small, quiet classifier."""
    return CatBoostClassifier(
        iterations=10, verbose=False, allow_writing_files=False, thread_count=1, **options
    )


class TrainingWithLightGBM(test_train.Training):
    library = "lightgbm"


class MoreKinds(Case):
    def test_lightgbm_takes_categories_by_value(self) -> None:
        frame = read_frame()
        model = LGBMClassifier(n_estimators=10, verbose=-1, n_jobs=1).fit(frame, read_labels())
        model.booster_.save_model(self.directory / "model.txt")
        for source in (model, model.booster_, self.directory / "model.txt"):
            self.load(source)
            self.check_scores(model.predict_proba(frame)[:, 1])

    def test_lightgbm_categories_go_to_the_named_inputs(self) -> None:
        rows = query("SELECT card % 2, shop, country, (id % 3 * 0.1)::real FROM events ORDER BY id")
        frame = pandas.DataFrame(rows, columns=["odd", "shop", "country", "rate"])
        frame = frame.astype({"shop": "category", "country": "category", "rate": "category"})
        frame["country"] = frame["country"].cat.as_ordered()
        labels = read_labels() | ((frame["rate"] == 0.1) & (frame["odd"] == 1))
        for declared in ("auto", ["odd"], ["odd", "country", "rate"]):
            model = LGBMClassifier(n_estimators=10, verbose=-1, n_jobs=1)
            model.fit(frame, labels, categorical_feature=declared)
            rate = "(id % 3 * 0.1)::real"
            inputs = ("card % 2", "shop", "country", rate)
            self.check_refused("Pass --category", model, *inputs)
            options = [f"--input={i}" for i in inputs] + ["--category=shop", f"--category={rate}"]
            self.run_command("load", "events", "m", str(self.directory / "model.pkl"), *options)
            self.check_scores(model.predict_proba(frame)[:, 1])

    def test_lightgbm_takes_ordered_categories(self) -> None:
        frame = read_frame()
        frame = frame.assign(**{c: frame[c].cat.as_ordered() for c in ("country", "shop")})
        model = LGBMClassifier(n_estimators=10, verbose=-1, n_jobs=1).fit(frame, read_labels())
        self.load(model)
        self.check_scores(model.predict_proba(frame)[:, 1])

    def test_categories_in_another_spelling_get_a_warning(self) -> None:
        frame = read_frame()
        frame["shop"] = frame["shop"].astype(float).astype(str).astype("category")
        model = LGBMClassifier(n_estimators=10, verbose=-1, n_jobs=1).fit(frame, read_labels())
        output = self.load(model, "country", "amount", "shop::text", "x")
        self.assertIn('values of input "shop::text" match no category', output)
        output = self.load(model, "country", "amount", "shop || '.0'", "x")
        self.assertNotIn("match no category", output)
        self.check_scores(model.predict_proba(frame)[:, 1])

    def test_isotonic_calibration_of_xgboost(self) -> None:
        for seed in range(6):
            model = XGBClassifier(n_estimators=30, subsample=0.5, random_state=seed, n_jobs=1)
            self.check_classifier(CalibratedClassifierCV(model, method="isotonic", ensemble=False))

    def test_xgboost_takes_categories_by_value_or_else_by_code(self) -> None:
        frame = read_frame()
        model = XGBClassifier(n_estimators=10, enable_categorical=True).fit(frame, read_labels())
        if tuple(map(int, __version__.split(".")[:2])) >= (3, 1):
            self.load(model)
        else:
            self.check_refused("gives the category's code", model)
            countries = ", ".join(f"'{name}'" for name in frame["country"].cat.categories)
            code = f"array_position(ARRAY[{countries}], country) - 1"
            self.load(model, code, "amount", "shop / 10", "x")
        self.check_scores(model.predict_proba(frame)[:, 1])

    def test_lightgbm_in_a_pipeline(self) -> None:
        for steps in ((StandardScaler(),), (SimpleImputer(), StandardScaler())):
            model = LGBMClassifier(n_estimators=10, verbose=-1, n_jobs=1)
            self.check_classifier(make_pipeline(*steps, model))

    def test_lightgbm_keeps_the_zeros_of_a_sparse_matrix(self) -> None:
        table = csr_matrix(read_table("x"))
        model = LGBMClassifier(n_estimators=10, verbose=-1, n_jobs=1).fit(table, read_labels())
        self.check_advice("a sparse matrix with LightGBM", model, model.predict_proba(table)[:, 1])

    def test_catboost_routes_nulls_either_way_also_from_its_files(self) -> None:
        for mode in ("Min", "Max"):
            model = make_catboost(nan_mode=mode)
            self.check_classifier(model)
            for file_format in ("cbm", "json"):
                model.save_model(str(self.directory / "model"), format=file_format)
                self.load(self.directory / "model", *INPUTS)
                self.check_scores(model.predict_proba(read_table(*INPUTS))[:, 1])

    def test_catboost_with_categories_is_refused(self) -> None:
        model = make_catboost(cat_features=["shop"]).fit(read_frame().iloc[:, 1:], read_labels())
        self.check_refused("Train on numbers only", model)

    def test_forests_route_nulls_without_an_imputer(self) -> None:
        self.check_classifier(ensemble.RandomForestClassifier(5, random_state=0))
        self.check_classifier(ensemble.ExtraTreesClassifier(5, random_state=0))
        forest = ensemble.IsolationForest(n_estimators=10, random_state=0)
        self.load(forest.fit(read_table(*INPUTS)), *INPUTS)
        self.check_scores(-forest.score_samples(read_table(*INPUTS)))

    def test_a_weighted_model_is_calibrated_afterwards(self) -> None:
        for model in (
            XGBClassifier(n_estimators=10, scale_pos_weight=20),
            LGBMClassifier(n_estimators=10, scale_pos_weight=20, verbose=-1, n_jobs=1),
        ):
            with self.subTest(model):
                model.fit(read_table(*INPUTS), read_labels())
                self.check_classifier(CalibratedClassifierCV(FrozenEstimator(model)))
