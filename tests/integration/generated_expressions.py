"""Prints generated expressions of templates as JSON, each with its variables and the result that Python gives.

usage: generated_expressions.py KIND SEED COUNT
"""

import json
import random
import re
import sys
import warnings

import jmespath

kind, seed, count = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
rng = random.Random(seed)
pick = rng.choice


def maybe(text, chance=0.3):
    return text if rng.random() < chance else ""


def percent():
    values = [0, 7, -42, 1234567, 0.5, -2.75, 790.0, 1e-7, 12345678.9, 1e22, True, None, "", "w1", "größe", [1, "a"], {"a": 1.0}]
    numbers = [value for value in values if isinstance(value, (int, float))]
    fields, arguments = [], []
    for _ in range(rng.randint(1, 2)):
        conversion = pick("ssrddiuxXoeEfFgG")
        width = maybe(pick(["1", "6", "12", "*"]))
        precision = maybe(pick([".0", ".2", ".10", "."]))
        flags = "".join(maybe(flag, 0.2) for flag in "-+ #0")
        fields.append(f"{maybe('a=')}%{flags}{width}{precision}{maybe('l', 0.05)}{conversion}{maybe('%%', 0.1)}")
        arguments += [pick([4, -9])] if width == "*" else []
        arguments.append(pick(values if conversion in "sr" or rng.random() < 0.1 else numbers))
    arguments = pick([arguments] * 18 + [arguments[1:], arguments + [1]])
    text = " ".join(fields)
    return "text | format(*arguments)", {"text": text, "arguments": arguments}, lambda: text % tuple(arguments)


def braces():
    value = pick([0, 7, -42, 1234567, 0.5, -2.75, 790.0, 1e-7, 12345678.9, "", "w1", "größe"])
    kinds = ["", "s"] if isinstance(value, str) else ["", "e", "f", "g", "%"] + (list("dxXob") if isinstance(value, int) else [])
    parts = [maybe(maybe("*") + pick("<>^=")), maybe(pick("+- "), 0.2), maybe("#", 0.2 * isinstance(value, int)), maybe("0", 0.15), maybe(pick(["3", "12"]), 0.5)]
    text = "{:" + "".join(parts + [maybe(pick(",,_"), 0.2), maybe(pick([".0", ".2", ".8"])), pick(kinds)]) + "}"
    return "text.format(value)", {"text": text, "value": value}, lambda: text.format(value)


def pattern(depth=0):
    atoms = ["a", "b", "1", " ", "-", "/", "=", "é", ".", r"\.", r"\d", r"\w", r"\s", r"\S", r"\W", r"\n", r"\-", r"\/", r"\ ",
             r"\=", r"\:", r"\_", "[ab]", "[^a]", "[a-c1]", r"[\w.-]", r"[^\s/]", "[]a]", "[a-]", "[--/]", "{", "}", "]", "{a}", r"\x61"]
    parts = []
    for _ in range(rng.randint(1, 3)):
        if rng.random() < 0.15:
            parts.append(pick(["^", "$", r"\b", r"\B", r"\A", r"\Z", "(?=a)", "(?!b)", "(?<=a)", "(?<![ b])"]))
            continue
        # A repeated group that can be empty captures differently in each engine.
        if depth < 2 and rng.random() < 0.3:
            inner = pattern(depth + 1) + maybe("|" + pattern(depth + 1))
            can_repeat = not re.search(r"[*?^$]|\{[0,]|\\[bBAZ]", inner)
            parts.append(pick(["(%s)", "(%s)", "(?:%s)", "(?i:%s)"]) % inner + (maybe(pick("+?*")) if can_repeat else ""))
        else:
            parts.append(pick(atoms) + maybe(pick(["*", "+", "?", "{2}", "{1,2}", "{,2}", "{2,}", "+?", "*?"]), 0.4))
    return "".join(parts)


def regex():
    text = "".join(pick(["a", "a", "b", "A", "1", " ", "-", ".", "/", "\n", "é", "=", "_", "{"]) for _ in range(rng.randint(1, 9)))
    source = maybe(pick(["(?m)", "(?i)", "(?s)", "(?ms)", "(?x)", "(?a)"])) + pattern() + maybe("|" + pattern(), 0.15)
    replacement = pick(["", "<\\g<0>>", "\\1", "x\\n", "$1", "\\.", "\\\\", "\\a\\f", "\\012"])
    expression, result = pick([
        ("text is search(pattern)", lambda: bool(re.search(source, text))),
        ("text is match(pattern)", lambda: bool(re.match(source, text))),
        ("text | regex_findall(pattern)", lambda: re.findall(source, text)),
        ("text | regex_replace(pattern, replacement)", lambda: re.sub(source, replacement, text)),
    ])
    return expression, {"text": text, "pattern": source, "replacement": replacement}, result


KEYS = ["z", "a", "m"]


def data(depth=0):
    roll = rng.random()
    if depth < 3 and (roll < 0.35 or depth == 0):
        return {key: data(depth + 1) for key in rng.sample(KEYS, rng.randint(2, 3))}
    if depth < 3 and roll < 0.65:
        like = pick([lambda: data(depth + 1), lambda: rng.randint(0, 3), lambda: pick(["b", "a", "010", "1.5"])])
        return [like() for _ in range(rng.randint(0, 3))]
    return pick([0, 2, 1.5, "a", "010", "", True, False, None])


def query(depth=0):
    key = lambda: pick(KEYS)
    steps = [lambda: "." + key(), lambda: "." + key(), lambda: ".*", lambda: pick(["[0]", "[-1]", "[*]", "[]", "[1:]", "[::-1]"]),
             lambda: f"[?{pick(['@', key()])} {pick(['==', '!='])} {pick(['`2`', repr('a'), '`null`', '`a`'])}]"]
    text = pick([key(), key(), "@", "*"]) + "".join(pick(steps)() for _ in range(rng.randint(0, 2)))
    if depth > 1:
        return text
    inner = lambda: query(depth + 1)
    functions = "keys values length sort reverse to_array to_string to_number type max min sum not_null".split()
    return pick([
        lambda: text,
        lambda: f"{pick(functions)}({inner()})",
        lambda: f"{pick(functions)}({inner()})",
        lambda: f"merge(@, {{m: {inner()}, b: {key()}}})",
        lambda: f"({inner()}) | {text}",
        lambda: f"{{{key()}: {inner()}, b: {text}}}",
        lambda: f"[{text}, {inner()}]",
        lambda: f"({inner()}) {pick(['||', '&&'])} {text}",
        lambda: f"contains({text}, 'a')",
        lambda: f"join(',', {inner()})",
    ])()


def json_query():
    text, value = query(), data()
    return "value | community.general.json_query(text)", {"text": text, "value": value}, lambda: jmespath.search(text, value)


warnings.simplefilter("ignore")
rows = []
for _ in range(count):
    expression, variables, result = globals()[kind]()
    row = {"expression": expression, "variables": variables}
    try:
        # As text, so that the order of keys counts.
        row["result"] = json.dumps(result())
    except (TypeError, ValueError, IndexError, re.error) as error:
        row["error"] = str(error)
    rows.append(row)
json.dump(rows, sys.stdout)
