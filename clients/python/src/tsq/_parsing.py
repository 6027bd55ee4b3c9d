"""Reads JSON as a type. Pydantic reads its own types, and is imported only for those."""

import dataclasses
import json
import typing
from codecs import BOM_UTF8
from collections.abc import Callable, Mapping, Sequence
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from importlib import import_module
from typing import Any, TypeVar
from uuid import UUID

_FROM_TEXT: dict[object, Callable[[str], object]] = {
    datetime: datetime.fromisoformat,
    date: date.fromisoformat,
    time: time.fromisoformat,
    Decimal: Decimal,
    UUID: UUID,
}


@dataclasses.dataclass
class _Fit:
    """How well a value fits a type, counted in the fields of its dataclasses."""

    filled: int = 0
    absent: int = 0

    @property
    def rank(self) -> tuple[int, int]:
        return self.filled, -self.absent


def parse(body: bytes, model: Any) -> Any:
    body = body.removeprefix(BOM_UTF8)
    if hasattr(model, "model_validate_json"):
        return model.model_validate_json(body)
    if hasattr(model, "validate_json"):  # A TypeAdapter.
        return model.validate_json(body)
    if _is_of_pydantic(model):
        return _adapter_of(model).validate_json(body)
    # A Decimal keeps the digits that a float would lose.
    return _typed(json.loads(body, parse_float=Decimal), model, _name_of(model), _Fit())


def _name_of(hint: Any) -> str:
    kind = typing.get_origin(hint) or hint
    return kind.__name__ if isinstance(kind, type) and dataclasses.is_dataclass(kind) else "body"


def _is_of_pydantic(hint: Any) -> bool:
    """Whether it is a model, one of Pydantic's types or annotations, or is made of any of those."""
    kind = typing.get_origin(hint) or hint
    kind = kind if isinstance(kind, type) else type(kind)
    if hasattr(kind, "__pydantic_validator__"):
        return True
    if kind.__module__.startswith(("pydantic", "annotated_types")):
        return True
    return any(map(_is_of_pydantic, typing.get_args(hint)))


def _adapter_of(hint: Any) -> Any:
    try:
        hash(hint)
    except TypeError:
        return import_module("pydantic").TypeAdapter(hint)
    # Unions in any order are equal, but Pydantic prefers the earlier member.
    return _cached_adapter(hint, repr(hint))


@lru_cache(maxsize=1000)
def _cached_adapter(hint: Any, _: str) -> Any:
    return import_module("pydantic").TypeAdapter(hint)


def _with_floats(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _with_floats(one) for name, one in value.items()}
    if isinstance(value, list):
        return [_with_floats(one) for one in value]
    return float(value) if isinstance(value, Decimal) else value


def _typed(value: Any, hint: Any, path: str, fit: _Fit) -> Any:
    kind, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind in (str, int, bool, type(None)):
        if type(value) is kind:
            return value
    elif kind is float:
        if type(value) in (float, int, Decimal):
            return float(value)
    elif kind in (Any, object) or isinstance(kind, TypeVar):
        return _with_floats(value)
    elif _is_of_pydantic(hint):
        return _adapter_of(hint).validate_json(json.dumps(value, default=float))
    elif kind is typing.Annotated:
        return _typed(value, arguments[0], path, fit)
    elif hasattr(kind, "__supertype__"):  # A NewType.
        return _typed(value, kind.__supertype__, path, fit)
    elif hasattr(hint, "__value__") and not arguments:  # An alias of the statement `type`.
        return _typed(value, hint.__value__, path, fit)
    elif kind is typing.Union:
        return _best_member(value, arguments, path, fit)
    elif kind is typing.Literal:
        for one in arguments:
            if value == (one.value if isinstance(one, Enum) else one):
                return one
    elif isinstance(kind, type) and dataclasses.is_dataclass(kind):
        if isinstance(value, dict):
            return _dataclass_of(value, hint, path, fit)
    elif kind in (list, tuple, set, frozenset, Sequence):
        is_fixed = kind is tuple and arguments and arguments[-1] is not ...
        if isinstance(value, list) and (not is_fixed or len(value) == len(arguments)):
            hints = arguments if is_fixed else (*arguments, Any)[:1] * len(value)
            items = [_typed(one, hints[i], f"{path}[{i}]", fit) for i, one in enumerate(value)]
            return items if kind is Sequence else kind(items)
    elif kind in (dict, Mapping):
        keys, values = arguments or (str, Any)
        if isinstance(value, dict):
            names = [int(key) if keys is int else _typed(key, keys, path, fit) for key in value]
            items = [_typed(one, values, path, fit) for one in value.values()]
            return dict(zip(names, items, strict=True))
    elif isinstance(kind, type) and (kind in _FROM_TEXT or issubclass(kind, Enum)):
        try:
            return _FROM_TEXT[kind](str(value)) if kind in _FROM_TEXT else kind(_with_floats(value))
        except ValueError, ArithmeticError:
            pass  # The error below names the field.
    else:
        advice = "use a Pydantic model, a dataclass, or a union of those"
        raise TypeError(f"{path} has the type {hint!r}, which JSON cannot fill; {advice}")
    wanted = hint if arguments else getattr(hint, "__name__", hint)
    raise ValueError(f"{path} must be {wanted}, not {_with_floats(value)!r:.60}")


def _best_member(value: Any, members: tuple[Any, ...], path: str, fit: _Fit) -> Any:
    """The first member that fits could be a dataclass that has only some of the fields."""
    fitting, problems = [], []
    for member in members:
        try:
            fitting.append((_typed(value, member, path, own := _Fit()), own, member))
        except ValueError as error:
            problems.append(str(error))
    if not fitting:
        raise ValueError(", or ".join(problems))
    result, best, _ = max(fitting, key=lambda one: one[1].rank)
    equal = [_name_of(member) for _, own, member in fitting if own == best]
    if len(equal) > 1 and (best.filled or dataclasses.is_dataclass(result)):
        advice = "give each a field such as type: Literal['paid']"
        raise ValueError(f"{path} fits {' and '.join(equal)} equally well; {advice}")
    fit.filled += best.filled
    fit.absent += best.absent
    return result


def _dataclass_of(values: dict[str, Any], hint: Any, path: str, fit: _Fit) -> Any:
    """It ignores unknown fields, which a newer publisher may have added."""
    arguments: dict[str, Any] = {}
    others: dict[str, Any] = {}
    for field, own_hint in _fields_of(hint):
        if field.name in values:
            value = _typed(values[field.name], own_hint, f"{path}.{field.name}", fit)
            (arguments if field.init else others)[field.name] = value
            fit.filled += 1
        elif field.init and field.default is field.default_factory is dataclasses.MISSING:
            raise ValueError(f"{path}.{field.name} is missing")
        else:
            fit.absent += 1
    result = (typing.get_origin(hint) or hint)(**arguments)
    for name, value in others.items():
        object.__setattr__(result, name, value)  # The class may be frozen.
    return result


@lru_cache(maxsize=1000)
def _fields_of(hint: Any) -> list[tuple[dataclasses.Field[Any], Any]]:
    kind = typing.get_origin(hint) or hint
    hints, bound = typing.get_type_hints(kind, include_extras=True), _type_arguments(hint)
    return [(field, _filled_in(hints[field.name], bound)) for field in dataclasses.fields(kind)]


def _type_arguments(hint: Any) -> dict[Any, Any]:
    """What the type variables of a generic class and of its bases stand for."""
    kind = typing.get_origin(hint) or hint
    own = dict(zip(getattr(kind, "__parameters__", ()), typing.get_args(hint), strict=False))
    inherited: dict[Any, Any] = {}
    for base in getattr(kind, "__orig_bases__", ()):
        inherited |= {name: _filled_in(one, own) for name, one in _type_arguments(base).items()}
    return inherited | own


def _filled_in(hint: Any, bound: dict[Any, Any]) -> Any:
    if isinstance(hint, TypeVar):
        return bound.get(hint, hint)
    variables = getattr(hint, "__parameters__", ()) if typing.get_args(hint) else ()
    return hint[tuple(bound.get(one, one) for one in variables)] if variables else hint
