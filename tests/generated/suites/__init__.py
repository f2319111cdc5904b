"""The tasks of each module."""

from . import commands, downloads, facts, files, kubernetes, packages, system, text

GROUPS = (files, text, commands, downloads, packages, system, facts, kubernetes)
SUITES = {suite.name or suite.module.rpartition(".")[2]: suite for group in GROUPS for suite in group.SUITES}
