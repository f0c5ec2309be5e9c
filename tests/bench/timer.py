"""Runs on a node, as a person's session: prints the seconds of each command on standard input."""

import json
import subprocess
import sys
import time

seconds = []
for line in json.load(sys.stdin):
    begin = time.monotonic()
    done = subprocess.run(
        ["sh", "-ec", line], capture_output=True, text=True, stdin=subprocess.DEVNULL
    )
    seconds.append(time.monotonic() - begin)
    if done.returncode:
        sys.exit(f"{line}: {done.stdout[-1000:]}{done.stderr}")
print(json.dumps(seconds))
