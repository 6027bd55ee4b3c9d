"""The package's modules import each other in one direction only."""

import ast
import os
import subprocess
import sys
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

import tsq

ROOT = Path(tsq.__file__).parent
FILES = {
    ".".join(file.relative_to(ROOT.parent).with_suffix("").parts).removesuffix(".__init__"): file
    for file in ROOT.rglob("*.py")
}


def imported_by(file: Path) -> Iterator[str]:
    """Includes what can hide a cycle: lazy, nested and conditional imports, and `import_module`."""
    package = ".".join(file.relative_to(ROOT.parent).parent.parts)
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        match node:
            case ast.Import(names):
                yield from (alias.name for alias in names)
            case ast.ImportFrom(module, names, level):
                base = resolve_name("." * level + (module or ""), package)
                for alias in names:
                    yield name if (name := f"{base}.{alias.name}") in FILES else base
            case ast.Call(
                ast.Name("import_module") | ast.Attribute(attr="import_module"),
                [ast.Constant(str(name)), *_],
            ):
                yield resolve_name(name, package)


IMPORTS = {module: set(imported_by(file)) & FILES.keys() for module, file in FILES.items()}


def part_of(module: str) -> str:
    """A part is a module or a folder directly under `tsq`."""
    return ".".join(module.split(".")[:2])


def test_no_modules_import_each_other_in_a_cycle():
    assert "tsq._calls.double" in IMPORTS["tsq._queue"]
    # Raises a CycleError that names the modules in the cycle.
    TopologicalSorter(IMPORTS).prepare()


def test_no_parts_import_each_other_in_a_cycle():
    imports: dict[str, set[str]] = {}
    for module, targets in IMPORTS.items():
        part = part_of(module)
        imports.setdefault(part, set()).update(set(map(part_of, targets)) - {part})

    assert "tsq._calls" in imports["tsq.testing"]
    TopologicalSorter(imports).prepare()


def test_only_the_entry_points_name_the_test_double():
    outside = [module for module in IMPORTS if part_of(module) != "tsq.testing"]
    users = {module for module in outside if "tsq.testing" in map(part_of, IMPORTS[module])}
    assert users == {"tsq", "tsq.django"}


def python(source: str) -> None:
    env = os.environ | {"PYTHONPATH": str(ROOT.parent)}
    subprocess.run([sys.executable, "-c", source], env=env, check=True, timeout=60)


def test_a_program_does_not_load_the_test_double():
    python("""
        import sys
        from django.conf import settings
        settings.configure()
        import tsq.django
        from tsq._calls import double
        assert double.active() is None
        assert "tsq.testing" not in sys.modules
    """)


def test_a_django_test_gets_the_double_without_importing_it(listener_url):
    python(f"""
        import django.conf, django.test.utils, tsq
        django.conf.settings.configure()
        django.test.utils.setup_test_environment()
        queue = tsq.Queue("mail", {listener_url!r})
        assert queue.find(queue.add(1, enqueue_timeout=1).id).data == 1
    """)
