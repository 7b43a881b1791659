"""Draws the chart of doc/figures.md from the saved output of bench/run.

Usage:
    bench/run peers cold latency | tee figures.txt
    python3 bench/chart.py figures.txt doc/images/figures.svg

The chart needs all its figures, so the run must have included Flink and DuckDB.
"""

import argparse
import re
from html import escape
from pathlib import Path
from typing import NamedTuple

WIDTH = 760
MARGIN = 20
BAR_LEFT = 290
BAR_WIDTH = 370
ROW_HEIGHT = 24

# The chart has its own background, since a page's theme need not be the one the browser reports.
STYLE = """
text { font: 14px system-ui, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.title { font-weight: 600 }
.note { font-size: 12px; fill: #59636e }
.page { fill: #ffffff; stroke: #d1d9e0 }
.ours { fill: #0969da }
.peer { fill: #8c959f }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc }
  .note { fill: #9198a1 }
  .page { fill: #0d1117; stroke: #3d444d }
  .ours { fill: #4493f8 }
  .peer { fill: #656c76 }
}
"""


class Bar(NamedTuple):
    label: str
    value: float
    ours: bool = False


class Panel(NamedTuple):
    """Bars that share a scale."""

    title: str
    unit: str
    digits: int
    bars: list[Bar]


def find(output: str, pattern: str) -> re.Match[str]:
    match = re.search(pattern, output, re.MULTILINE)
    if match is None:
        raise ValueError(f"no line matches {pattern}")
    return match


def read_row(output: str, label: str, column: int = 0) -> float:
    """Returns a figure from the first table row whose label matches the pattern."""
    return float(find(output, rf"^  {label}  +(\d[\d. ]*)$")[1].split()[column])


def read_panels(output: str) -> list[Panel]:
    rate = "events per second, more is better"
    flink = find(output, r"^  (Flink SQL \S+)  +\d")[1]
    duckdb = find(output, r"^  (DuckDB \S+)  +\d")[1]
    # The part "backtest" has a row of the same name
    peers = find(output, r"^  worker, from a backlog .*(\n.+)+")[0]
    cold = "the window is read from the table"
    panels = [
        Panel("Scoring a stream", rate, 0, [
            Bar("risk_alert, one worker", read_row(peers, "worker, from a backlog"), ours=True),
            Bar("the same after a restart", read_row(peers, " *all in one, .*?"), ours=True),
            Bar(f"{flink}, one task slot", read_row(peers, re.escape(flink))),
        ]),
        Panel("Backtesting a rule", rate, 0, [
            Bar("risk_alert", read_row(peers, r"backtest\(\)"), ours=True),
            Bar(duckdb, read_row(peers, re.escape(duckdb))),
        ]),
        Panel("Cards that are not in memory", "µs per event, less is better", 1, [
            Bar("window in memory", read_row(output, "the window is cached"), ours=True),
            Bar("window read, covering index", read_row(output, cold, 1), ours=True),
            Bar("window read, plain index", read_row(output, cold), ours=True),
            Bar("SQL that only reads the rows", read_row(output, "one SQL query that only .*?")),
        ]),
    ]
    latency = []
    for commits in 1000, 5000:
        table = find(output, rf"^  {commits} commits a second .*(\n.+)+")[0]
        latency += [
            Bar(f"{commits:,} commits/s, risk_alert",
                read_row(table, "risk_alert: COMMIT to alert"), ours=True),
            Bar(f"{commits:,} commits/s, one durable INSERT",
                read_row(table, " *floor in the same run")),
        ]
    return panels + [Panel("From COMMIT to the alert", "median in ms, less is better", 2, latency)]


def read_caption(output: str) -> str:
    versions = find(output, r"^(risk_alert [^ ,]+).*?, (PostgreSQL [^ ,]+)")
    machine = find(output, r"^(\d+ cores, .*), Linux")
    caption = f"One run of bench/run: {versions[1]}, {versions[2]}, {machine[1]}"
    return caption + (" (a trial, not a measurement)" if "\n--short:" in output else "")


def text(x: float, y: float, content: str, style: str = "", anchor: str = "start") -> str:
    attributes = f'x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}"'
    if style:
        attributes += f' class="{style}"'
    return f"<text {attributes}>{escape(content)}</text>"


def draw(panels: list[Panel], caption: str) -> str:
    shapes = []
    y = MARGIN + 12
    for panel in panels:
        shapes += [text(MARGIN, y, panel.title, "title"), text(BAR_LEFT, y, panel.unit, "note")]
        longest = max(bar.value for bar in panel.bars)
        for bar in panel.bars:
            y += ROW_HEIGHT
            width = BAR_WIDTH * bar.value / longest
            rounded = float(f"{bar.value:.3g}")  # further digits are noise
            shapes += [
                text(BAR_LEFT - 10, y, bar.label, anchor="end"),
                f'<rect x="{BAR_LEFT}" y="{y - 13}" width="{width:.1f}" height="16" rx="2"'
                f' class="{"ours" if bar.ours else "peer"}"/>',
                text(BAR_LEFT + width + 8, y, f"{rounded:,.{panel.digits}f}"),
            ]
        y += ROW_HEIGHT + 16
    height = y + MARGIN - 8
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}"'
        f' viewBox="0 0 {WIDTH} {height}" role="img">',
        "<title>Speed of risk_alert beside Flink SQL, DuckDB and plain SQL</title>",
        f"<style>{STYLE}</style>",
        f'<rect x="0.5" y="0.5" width="{WIDTH - 1}" height="{height - 1}" rx="6" class="page"/>',
        *shapes,
        text(MARGIN, y - 6, caption, "note"),
        "</svg>\n",
    ])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("output", type=Path, help="the saved output of bench/run")
    parser.add_argument("chart", type=Path, help="the SVG file to write")
    arguments = parser.parse_args()
    try:
        output = arguments.output.read_text(encoding="utf-8")
        chart = draw(read_panels(output), read_caption(output))
        arguments.chart.write_text(chart, encoding="utf-8")
    except OSError as error:
        parser.error(str(error))
    except ValueError as error:
        parser.error(f"{arguments.output} lacks a figure: {error}.  Run the parts peers, cold and"
                     " latency, with Flink, DuckDB and the history of version 0.1.")


if __name__ == "__main__":
    main()
