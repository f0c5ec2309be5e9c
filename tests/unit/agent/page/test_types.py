"""The page's modules pass ESLint and TypeScript's check, except for those in untyped.txt."""

from __future__ import annotations

import json
from pathlib import Path

from agent.core.process import run
from tests.places import TOP
from tests.unit.agent.page.operation_types import declare_operations

PAGE = TOP / "agent/page"
UNTYPED = Path(__file__).with_name("untyped.txt").read_text().split()
CHECKED = sorted({str(x.relative_to(PAGE)) for x in PAGE.rglob("*.js")} - {*UNTYPED})
TSC = "tsc --noEmit --allowJs --checkJs --strict --target esnext --module esnext".split()
ESLINT = {
    "extends": "eslint:recommended",
    "env": {"browser": True, "es6": True},
    "globals": {"cockpit": "readonly"},
    "parserOptions": {"ecmaVersion": 2022, "sourceType": "module"},
    "rules": {
        "eqeqeq": "error",
        "no-shadow": "error",
        "no-unused-vars": ["error", {"argsIgnorePattern": "^_"}],
        "no-var": "error",
        "prefer-const": "error",
    },
}


def test_the_modules_agree_with_the_types_of_the_operations(tmp_path):
    (tmp_path / "operations.d.ts").write_text(declare_operations())
    wrong = tmp_path / "wrong.js"
    wrong.write_text(f'import {{ call }} from "{PAGE}/core/service.js";\ncall("vm.start", {{}});')
    files = [tmp_path / "operations.d.ts", "types.d.ts", wrong, *CHECKED]
    output = run([*TSC, *files], cwd=PAGE, check=False).stdout.splitlines()
    errors = [x for x in output if not x.startswith(" ") and x.partition("(")[0] not in UNTYPED]
    assert [x for x in errors if "wrong.js" not in x] == []
    assert len(errors) == 1, "a request without the VM's name must be found"


def test_the_modules_pass_the_linter(tmp_path):
    (tmp_path / "eslint.json").write_text(json.dumps(ESLINT))
    command = ["eslint", "--no-eslintrc", "--config", tmp_path / "eslint.json", *CHECKED]
    result = run([*command, "--format", "unix"], cwd=PAGE, check=False)
    assert result.status == 0, result.stdout + result.stderr


def test_the_list_of_exceptions_has_no_deleted_module():
    assert [name for name in UNTYPED if not (PAGE / name).exists()] == []
