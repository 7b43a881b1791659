"""Measures how well probabilities separate frauds from other events."""

import numpy as np

from .model import Floats


def measure(labels: Floats, probabilities: Floats, alert_rate: float) -> dict[str, float]:
    """Returns the measures by name.  The labels must include both classes."""
    # Events with equal probability form one level; the highest level comes first
    _, level = np.unique(-probabilities, return_inverse=True)
    events, frauds = np.bincount(level), np.bincount(level, weights=labels)
    innocent = events - frauds
    events_so_far, frauds_so_far = np.cumsum(events), np.cumsum(frauds)

    alerts = alert_rate * len(labels)
    caught = np.interp(alerts, np.append(0, events_so_far), np.append(0, frauds_so_far))
    return {
        "AUC": float(innocent @ (frauds_so_far - frauds / 2) / (innocent.sum() * frauds.sum())),
        "average precision": float(frauds @ (frauds_so_far / events_so_far) / frauds.sum()),
        f"precision in the top {alert_rate * 100:g}%": float(caught / alerts),
        f"recall in the top {alert_rate * 100:g}%": float(caught / frauds.sum()),
        "Brier score": float(np.mean((probabilities - labels) ** 2)),
        "expected / actual frauds": float(probabilities.sum() / frauds.sum()),
    }


def format_table(columns: dict[str, dict[str, float]]) -> str:
    """Returns a table with a column for each model and a row for each measure."""
    lines = [" " * 28 + "".join(f"  {title:>8}" for title in columns)]
    for name in next(iter(columns.values())):
        cells = (f"  {values[name]:>{max(8, len(title))}.4f}" for title, values in columns.items())
        lines.append(f"{name:<28}" + "".join(cells))
    return "\n".join(lines)
