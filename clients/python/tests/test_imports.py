"""The package's parts import each other in one direction only."""

import ast
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

import tsq

ROOT = Path(tsq.__file__).parent


def imported_parts(file: Path) -> Iterator[str]:
    """Includes the imports inside functions and under `TYPE_CHECKING`, which can hide a cycle."""
    package = file.relative_to(ROOT.parent).parent.parts
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            targets = [alias.name.split(".") for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            base = package[: len(package) - node.level + 1] if node.level else ()
            module = node.module.split(".") if node.module else []
            targets = [[*base, *module, alias.name] for alias in node.names]
        else:
            continue
        yield from (target[1] for target in targets if target[0] == "tsq" and len(target) > 1)


def test_no_parts_import_each_other_in_a_cycle():
    """A part is a module or a folder directly under `tsq`."""
    imports: dict[str, set[str]] = {}
    for file in ROOT.rglob("*.py"):
        part = file.relative_to(ROOT).parts[0].removesuffix(".py")
        imports.setdefault(part, set()).update(set(imported_parts(file)) - {part})

    assert "_calls" in imports["testing"]
    # Raises a CycleError that names the parts in the cycle.
    TopologicalSorter(imports).prepare()
