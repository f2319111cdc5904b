"""Writes the table of the measurements."""

import json
import pathlib
import platform
import statistics
import time

from contenders import binary, version

DOCS = pathlib.Path(__file__).resolve().parent.parent / "docs"
RAW, PAGE = DOCS / "benchmarks.json", DOCS / "benchmarks.md"


def machine():
    models = [l.split(":")[1] for l in open("/proc/cpuinfo") if l.startswith("model name")]
    when = time.strftime("%Y-%m-%d")
    # Without the suffix of the distribution.
    kernel = platform.release().split("-")[0]
    return f"{len(models)} x{models[0].rstrip()}, Linux {kernel}, {when}".replace("\n", "")


def load():
    return json.loads(RAW.read_text()) if RAW.exists() else {}


def keep(shape, results):
    """Adds the measurements of a shape, and updates the table."""
    kept = load()
    kept[shape.name] = {
        "title": shape.title, "without": shape.without, "version": version(binary()), "machine": machine(),
        "results": results, "baseline": shape.baseline,
    }
    RAW.write_text(json.dumps(kept, indent=1) + "\n")
    replace_part("measured", lambda _: table(kept))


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


def replace_part(name, change):
    """Replaces a part of the page with the result of `change`."""
    begin, end = f"<!-- {name}: begin -->\n", f"<!-- {name}: end -->\n"
    before, rest = PAGE.read_text().split(begin, 1)
    part, after = rest.split(end, 1)
    part = change(part.strip())
    PAGE.write_text(f"{before}{begin}\n{part.strip()}\n\n{end}{after}")
