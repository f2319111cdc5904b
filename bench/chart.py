"""Draws docs/benchmarks.svg from the rounds in docs/benchmarks.md: the upgrade next to the script, on linear scales."""

import re
import statistics

from report import DOCS, PAGE

SHAPE = "1+2"
# The rows of the table with each round, with their titles and units.
PANELS = {
    "whole upgrade, s": ("The whole upgrade", " s"),
    "API down, s": ("The API is down", " s"),
    "failed lookups and requests": ("Failed lookups and requests", ""),
}
CONTENDERS = [("kup-play", "#0b6e4f"), ("the script", "#8a93a3")]
LEFT, BARS, WIDTH, BAR = 90, 460, 720, 22


def write():
    part = PAGE.read_text().split(f"<!-- outage {SHAPE}: ")[1]
    shapes = []
    for number, (row, (title, unit)) in enumerate(PANELS.items()):
        cells = re.search(rf"^\| {row} \| (.*) \|$", part, re.MULTILINE)[1].split(" | ")
        rounds = [[int(value) for value in cell.split(", ")] for cell in (cells[0], cells[-1])]
        shapes += panel(24 + 88 * number, title, unit, rounds)

    note = "One control plane node and two workers. A bar is the median, and a line the range of the rounds."
    (DOCS / "benchmarks.svg").write_text(
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="296" font-family="sans-serif" font-size="13" fill="#1d2433">\n'
        '<rect width="100%" height="100%" fill="white"/>\n'
        + "\n".join(shapes)
        + f'\n<text x="12" y="284" font-size="12" fill="#5c667a">{note}</text>\n</svg>\n'
    )


def panel(top, title, unit, rounds):
    scale = BARS / max(1, *map(max, rounds))
    yield f'<text x="12" y="{top}" font-weight="bold">{title}</text>'
    for number, ((name, colour), values) in enumerate(zip(CONTENDERS, rounds)):
        y, median, least, most = top + 10 + number * (BAR + 4), statistics.median(values), min(values), max(values)
        middle, label = y + BAR / 2, f"{median:g}{unit}" + (f" ({least} to {most})" if least < most else "")
        yield f'<text x="{LEFT - 8}" y="{middle + 4}" text-anchor="end">{name}</text>'
        yield f'<rect x="{LEFT}" y="{y}" width="{max(median * scale, 1):.1f}" height="{BAR}" fill="{colour}"/>'
        yield f'<path d="M{LEFT + least * scale:.1f} {middle}H{LEFT + most * scale:.1f}" stroke="#1d2433" stroke-width="2"/>'
        yield f'<text x="{LEFT + most * scale + 8:.1f}" y="{middle + 4}">{label}</text>'
