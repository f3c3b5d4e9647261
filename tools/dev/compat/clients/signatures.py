"""Prints the public interface of the Python SDK on the module path, one fact per line."""

import ast
import importlib
import inspect
import pkgutil
import sys
from types import ModuleType
from typing import Any, Iterator

import sqlalchemy  # noqa: F401  # without it, the module fastapi silently omits its column types

import cryptoserve_appliance

# The documented modules. All other modules are internal; only the names that the package re-exports are public.
MODULES = ("calls", "errors", "fastapi", "wire")


def facts(path: str, value: Any) -> Iterator[str]:
    """Yields the name, and the members of a class or the parameters of a function."""
    yield path
    if inspect.isclass(value):
        for base in value.__mro__:
            if base.__module__.startswith("cryptoserve_appliance"):
                yield from (f"{path}.{field}" for field in inspect.get_annotations(base) if not field.startswith("_"))
        for name, member in inspect.getmembers(value):
            ours = str(getattr(member, "__module__", "")).startswith("cryptoserve_appliance")
            if name == "__init__" and ours or not name.startswith("_") and (ours or isinstance(member, property)):
                yield from facts(f"{path}.{name}", member if inspect.isfunction(member) else None)
    elif inspect.isfunction(value):
        for position, p in enumerate(inspect.signature(value).parameters.values()):
            yield f"{path} takes {p.name}"
            if p.kind is p.POSITIONAL_OR_KEYWORD:
                yield f"{path} takes {p.name} at position {position}"
            if p.default is not p.empty:
                yield f"{path} does not require {p.name}"


def reexports(module: ModuleType) -> set[str]:
    """Returns the names that a module makes public with "from .other import name as name" (PEP 484)."""
    nodes = ast.walk(ast.parse(inspect.getsource(module)))
    return {node.name for node in nodes if isinstance(node, ast.alias) and node.asname == node.name}


def main() -> None:
    """Prints the facts of the package's exports and of each documented module.

    With --imported, a module's facts include the names that it imports from other modules of the package. This finds
    a released name whose definition has moved.
    """
    for name in cryptoserve_appliance.__all__:
        print(*facts(name, getattr(cryptoserve_appliance, name)), sep="\n")
    for found in pkgutil.iter_modules(cryptoserve_appliance.__path__):
        if found.name in MODULES:
            module = importlib.import_module(f"cryptoserve_appliance.{found.name}")
            origin = cryptoserve_appliance.__name__ if "--imported" in sys.argv else module.__name__
            public = reexports(module)
            for name, value in vars(module).items():
                defined = str(getattr(value, "__module__", "")).startswith(origin)
                if name in public or defined and not name.startswith("_"):
                    print(*facts(f"{found.name}.{name}", value), sep="\n")


main()
