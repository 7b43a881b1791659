"""The manual's table of inputs for data that was prepared before training."""

from typing import Any

import numpy as np
import xgboost
from scipy.sparse import csr_matrix

from .common import Case, query, read_labels, read_table


def one_hot(country: str) -> Any:
    """Returns the column that pandas.get_dummies() makes for a country."""
    rows = query("SELECT country FROM events ORDER BY id")
    return np.array([[value == country] for (value,) in rows], dtype=float)


class Advice(Case):
    def check(self, training: str, table: Any, missing: float = np.nan) -> None:
        data = xgboost.DMatrix(table, read_labels(), missing=missing)
        options = {"objective": "binary:logistic", "tree_method": "hist"}
        booster = xgboost.train(options, data, 5)
        self.check_advice(training, booster, booster.predict(data))

    def test_filled_values_need_coalesce(self) -> None:
        self.check("`fillna(-999)`", np.nan_to_num(read_table("x"), nan=-999))

    def test_a_declared_sentinel_needs_nullif(self) -> None:
        self.check("XGBoost's `missing=-999`", read_table("x"), missing=-999)

    def test_a_one_hot_column_is_zero_for_null(self) -> None:
        self.check("a one-hot column, which", one_hot("AT"))

    def test_zeros_of_a_sparse_matrix_are_missing(self) -> None:
        self.check("a sparse matrix, whose", csr_matrix(read_table("x")))
        self.check("a one-hot column in a sparse", csr_matrix(one_hot("AT")))
