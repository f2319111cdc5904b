"""The random choices of one project, and the variables, hosts and tags that all projects use."""

import random

from model import Mapping

HOSTS = ["h1", "h2", "h3"]
TAGS = ["red", "green", "blue"]
# Each value of these variables names the place that defines it. A value can refer to a later variable.
TRACED = ["a", "b", "c"]
# Variables for keywords, with their values. The inventory defines each for all hosts.
SWITCHES: dict[str, list[object]] = {
    "flag": [True, False],
    "target": list(HOSTS),
    "things": [["x"], ["x", "y"], ["y", "z"], []],
}


class Choices(random.Random):
    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.count = 0

    def chance(self, percent: float) -> bool:
        return self.random() * 100 < percent

    def weighted(self, weights: dict[str, float]) -> str:
        return self.choices(list(weights), list(weights.values()))[0]

    def name(self, prefix: str) -> str:
        """Returns a name that the project has not used yet."""
        self.count += 1
        return f"{prefix}{self.count}"

    def variables(self, place: str) -> Mapping:
        """Returns a few variables for a place such as `defaults`."""
        origin = self.name(place)
        variables: Mapping = {}
        for name in sorted(self.sample(TRACED, self.choice([1, 1, 2]))):
            later = TRACED[TRACED.index(name) + 1 :]
            variables[name] = origin
            if later and self.chance(12):
                variables[name] += "<{{ %s | default('-') }}>" % self.choice([*later, "inventory_hostname"])
        if self.chance(25):
            name = self.choice(list(SWITCHES))
            variables[name] = self.choice(SWITCHES[name])
        return variables
