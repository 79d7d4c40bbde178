"""Prints the public API of the installed Python client, one line per name."""

import inspect
from collections.abc import Callable, Iterator
from typing import get_args

import rollcall_client

PROTOCOLS = {"__init__", "__enter__", "__exit__", "__aenter__", "__aexit__"}
PROTOCOLS |= {"__iter__", "__aiter__", "__await__", "__len__"}
# Only the library constructs these.
RETURNED_CLASSES = {"Pick", "Registration", "Service"}


def describe_function(path: str, function: Callable[..., object]) -> Iterator[str]:
    yield f"{'async def' if inspect.iscoroutinefunction(function) else 'def'} {path}"
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.name == "self" or parameter.name.startswith("_"):
            continue
        yield f"parameter {path} {parameter.name}"
        if parameter.kind is not parameter.KEYWORD_ONLY:
            yield f"position {path} {parameter.name} {position}"
        if parameter.default is not parameter.empty:
            yield f"default {path} {parameter.name} = {parameter.default!r}"


def describe_class(path: str, cls: type) -> Iterator[str]:
    for base in cls.__mro__:
        if base is not cls and base.__name__ in [*rollcall_client.__all__, "Exception"]:
            yield f"base {path} {base.__name__}"
        if not base.__module__.startswith(rollcall_client.__name__):
            continue
        # Python 3.13 added the list of the attributes that methods assign.
        assigned = getattr(base, "__static_attributes__", ())
        for name in {*vars(base), *inspect.get_annotations(base), *assigned}:
            if name.startswith("_") and name not in PROTOCOLS:
                continue
            if name == "__init__" and path in RETURNED_CLASSES:
                continue
            member = getattr(cls, name, None)
            if inspect.isfunction(member):
                yield from describe_function(f"{path}.{name}", member)
            else:
                yield f"attribute {path}.{name}"


def describe_package() -> Iterator[str]:
    for name in rollcall_client.__all__:
        value = getattr(rollcall_client, name)
        yield f"export {name}"
        yield from (f"literal {name} {literal!r}" for literal in get_args(value))
        if inspect.isclass(value):
            yield from describe_class(name, value)
        elif inspect.isfunction(value):
            yield from describe_function(name, value)


print(*describe_package(), sep="\n")
