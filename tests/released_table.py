"""Generates agent/released/aliases.py after modules or names have moved.

    ./build.sh run -- python3 -m tests.released_table OLD=NEW ...

OLD and NEW are the full names of a package, module, function, class or constant, before and after
the change. The table gets an entry for each released name that is no longer in its place.
"""

import json
import sys
from collections import defaultdict

from tests.places import DATA, TOP

RELEASES = ("0.1.0", "0.2.0", "0.3.0")
TABLE = TOP / "agent/released/aliases.py"
TEXT = '''"""The places of released names. tests/released_table.py generates this file."""

# flake8: noqa: E501

# An old module or package, and its replacement. The longest matching prefix wins.
MODULES = {}

# A current module, and the place of each name that it has lost.
NAMES = {}
'''


def read_release(release):
    """Return the names of each module. A function has its parameters; `=` marks a default."""
    return json.loads((DATA / f"released/names-{release}.json").read_text())


def follow(name, renames):
    """Replace the longest prefix that has been renamed."""
    prefix = name
    while prefix and prefix not in renames:
        prefix = prefix.rpartition(".")[0]
    return renames.get(prefix, "") + name[len(prefix) :]


def generate(modules, names, renames):
    released = defaultdict(set)
    for release in RELEASES:
        for module, members in read_release(release).items():
            released[module] |= {name for name in members if "." not in name}
    new_modules, new_names = {}, defaultdict(dict)
    for module, members in sorted(released.items()):
        before = follow(module, modules)
        now = follow(before, renames)
        if follow(module, new_modules) != now:
            new_modules[module] = now
        for name in members:
            alias = names.get(before, {}).get(name, name)
            place = follow(alias if "." in alias else f"{before}.{alias}", renames)
            home, _, new = place.rpartition(".")
            if (home, new) != (now, name):
                new_names[now][name] = new if home == now else place
    return new_modules, dict(new_names)


def main(arguments):
    table = {}
    exec(TABLE.read_text(), table)
    parts = generate(table["MODULES"], table["NAMES"], dict(x.split("=") for x in arguments))
    # With a comma after its last entry, black keeps each entry on a line of its own.
    texts = (json.dumps(x, indent=4, sort_keys=True).replace('"\n', '",\n') for x in parts)
    TABLE.write_text(TEXT.format(*(x.replace("}\n", "},\n") for x in texts)))


if __name__ == "__main__":
    main(sys.argv[1:])
