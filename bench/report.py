"""Writes the table and the plot of the measurements."""

import html
import json
import math
import pathlib
import platform
import statistics
import time

from contenders import NAMES, binary, version

DOCS = pathlib.Path(__file__).resolve().parent.parent / "docs"
RAW, PAGE, PLOT = DOCS / "benchmarks.json", DOCS / "benchmarks.md", DOCS / "benchmarks.svg"
COLOURS = {"A": "#0b6e4f", "B": "#c1121f", "C": "#e9a03b", "D": "#5a6acf", "E": "#888888"}


def machine():
    models = [l.split(":")[1] for l in open("/proc/cpuinfo") if l.startswith("model name")]
    when = time.strftime("%Y-%m-%d")
    # Without the suffix of the distribution.
    kernel = platform.release().split("-")[0]
    return f"{len(models)} x{models[0].rstrip()}, Linux {kernel}, {when}".replace("\n", "")


def load():
    return json.loads(RAW.read_text()) if RAW.exists() else {}


def keep(shape, results):
    """Adds the measurements of a shape, and updates table and plot."""
    kept = load()
    kept[shape.name] = {
        "title": shape.title, "without": shape.without, "version": version(binary()), "machine": machine(),
        "results": results, "baseline": shape.baseline,
    }
    RAW.write_text(json.dumps(kept, indent=1) + "\n")
    write(kept)


def medians(rounds):
    keys = {key for one in rounds for key in one}
    return {key: statistics.median(r[key] for r in rounds if key in r) for key in keys}


def seconds(value):
    return f"{value:.3f}" if value < 1 else f"{value:.2f}" if value < 100 else f"{value:.0f}"


def table(kept):
    """Returns one row for each shape, followed by the notes about contenders and machines."""
    lines = [
        "| Work | kup-play, s | x the baseline | ansible-core, x kup-play | with Mitogen, x kup-play | pyinfra, x kup-play "
        "| memory of kup-play, MB | rounds |",
        "|---|---|---|---|---|---|---|---|",
    ]
    machines, baselines = {}, {}
    for entry in kept.values():
        results = {letter: medians(rounds) for letter, rounds in entry["results"].items()}
        own = results["A"]
        cells = [entry["title"], seconds(own["wall"])]
        cells.append(f"{own['wall'] / results['E']['wall']:.2f}" if "E" in results else "")
        cells += [f"{results[letter]['wall'] / own['wall']:.1f}" if letter in results else "" for letter in "BCD"]
        cells += [f"{own['memory']:.0f}" if "memory" in own else "", str(len(entry["results"]["A"]))]
        lines.append("| " + " | ".join(cells) + " |")

        machines.setdefault(f"kup-play {entry['version']} on {entry['machine']}", []).append(entry["title"])
        if entry.get("baseline"):
            baselines.setdefault(entry["baseline"], []).append(entry["title"])

    usual, *others = sorted(machines, key=lambda name: -len(machines[name]))
    lines += ["", f"Measured with {usual}."]
    lines += [f"{quoted(machines[name])} were measured with {name}." for name in others]
    lines += [f"The baseline of {quoted(titles)} is {baseline}." for baseline, titles in baselines.items()]
    return "\n".join(lines)


def quoted(titles):
    return " and ".join(f'"{title}"' for title in titles)


def write(kept):
    replace_part("measured", lambda _: table(kept))
    PLOT.write_text(plot(kept))


def replace_part(name, change):
    """Replaces a part of the page with the result of `change`."""
    begin, end = f"<!-- {name}: begin -->\n", f"<!-- {name}: end -->\n"
    before, rest = PAGE.read_text().split(begin, 1)
    part, after = rest.split(end, 1)
    part = change(part.strip())
    PAGE.write_text(f"{before}{begin}\n{part.strip()}\n\n{end}{after}")


def plot(kept):
    """Draws the wall times as bars on a logarithmic scale, grouped by shape."""
    walls = {
        name: {letter: medians(rounds)["wall"] for letter, rounds in entry["results"].items()}
        for name, entry in kept.items()
    }
    every = [wall for group in walls.values() for wall in group.values()]
    low = math.floor(math.log10(min(every)))
    high = math.ceil(math.log10(max(every)))
    left, width, bar = 330, 560, 13
    place = lambda value: left + width * (math.log10(value) - low) / (high - low)
    parts, y = [], 40
    for name, group in walls.items():
        top = y
        for letter in [letter for letter in NAMES if letter in group]:
            wall = group[letter]
            end = place(wall)
            parts.append(
                f'<rect x="{left}" y="{y}" width="{max(end - left, 1):.1f}" height="{bar - 2}" '
                f'fill="{COLOURS[letter]}"/><text x="{end + 4:.1f}" y="{y + bar - 4}">'
                f"{seconds(wall)} s</text>"
            )
            y += bar
        middle = (top + y) / 2 + 4
        title = html.escape(kept[name]["title"])
        parts.append(f'<text x="{left - 8}" y="{middle:.0f}" text-anchor="end">{title}</text>')
        y += 12
    grid = []
    for power in range(low, high + 1):
        x = place(10.0**power)
        grid.append(f'<line x1="{x:.1f}" y1="34" x2="{x:.1f}" y2="{y}" stroke="#ddd"/>')
        grid.append(f'<text x="{x:.1f}" y="30" text-anchor="middle">{10.0**power:g} s</text>')
    legend, x = [], left - 200
    for letter, name in NAMES.items():
        legend.append(f'<rect x="{x}" y="4" width="10" height="10" fill="{COLOURS[letter]}"/>')
        legend.append(f'<text x="{x + 14}" y="13">{html.escape(name)}</text>')
        x += 30 + 7 * len(name)
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{left + width + 70}" height="{y + 10}" '
        'font-family="sans-serif" font-size="11"><rect width="100%" height="100%" fill="white"/>\n'
        + "\n".join(grid + parts + legend) + "\n</svg>\n"
    )
