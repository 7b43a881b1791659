"""Finds the inputs that LightGBM's lists of categories belong to.

A model has one list for each categorical column of its data frame, in column order, but does not
say which columns these were.  The inputs' real values usually tell.
"""

from .model import Refusal, Rows, Value, category_finder


def place(lists: list[list[Value]], declared: list[int], width: int, rows: Rows) -> list[int]:
    """Returns each list's input.  "declared" are those that LightGBM split as categories."""
    columns = [[row[i] for row in rows if row[i] is not None] for i in range(width)]
    fitting = [
        [i for i, seen in enumerate(columns) if (_fits(seen, known) if seen else i in declared)]
        for known in lists
    ]
    if len(declared) == len(lists) and all(i in fit for i, fit in zip(declared, fitting)):
        return declared

    # The assignment is unique if the earliest and the latest possible one are the same
    earliest = _first_increasing(fitting)
    latest = _first_increasing([[-i for i in reversed(fit)] for fit in reversed(fitting)])
    if len(earliest) < len(lists) or earliest != [-i for i in reversed(latest)]:
        raise Refusal(
            "it is not certain which inputs the model's categories belong to",
            "Pass --category for each input that was a categorical column of pandas.",
        )
    return earliest


def _fits(values: list[Value], known: list[Value]) -> bool:
    """Tells whether at least nine in ten values are among the categories."""
    find = category_finder(known)
    return sum(find(value) is not None for value in values) >= 0.9 * len(values)


def _first_increasing(choices: list[list[int]]) -> list[int]:
    """Takes from each sorted list the first number above the previous one, while there is one."""
    taken: list[int] = []
    for numbers in choices:
        later = [n for n in numbers if not taken or n > taken[-1]]
        if not later:
            break
        taken.append(later[0])
    return taken
