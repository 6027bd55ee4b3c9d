"""Turns Pydantic models and dataclasses into JSON. It does not import Pydantic."""

import dataclasses
import json
from collections.abc import Mapping
from datetime import date, time
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from typing import Any
from uuid import UUID

from ._reports import Encoder


@lru_cache(maxsize=100)
def with_models(encoder: Any) -> Encoder:
    """An encoder that also takes the models and dataclasses which the application's refuses."""

    class WithModels(encoder or json.JSONEncoder):  # type: ignore[misc]
        def default(self, value: Any) -> Any:
            try:
                return super().default(value)
            except TypeError:
                if not is_model(value):
                    raise
            return _plain(value)

    return WithModels


def is_model(value: object) -> bool:
    kind = type(value)
    is_own = kind.__module__.startswith("tsq.")  # A whole Message is a mistake, and gets advice.
    return not is_own and (hasattr(kind, "model_dump") or dataclasses.is_dataclass(kind))


def _plain(value: Any) -> Any:
    if hasattr(type(value), "model_dump"):
        return value.model_dump(mode="json", by_alias=True)
    if serializer := getattr(type(value), "__pydantic_serializer__", None):  # Pydantic's dataclass.
        return serializer.to_python(value, mode="json", by_alias=True)
    if is_model(value):
        return {one.name: _plain(getattr(value, one.name)) for one in dataclasses.fields(value)}
    if isinstance(value, Mapping):
        return {_plain(key): _plain(item) for key, item in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [_plain(item) for item in value]
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, date | time):
        return value.isoformat()
    return str(value) if isinstance(value, UUID | Decimal) else value
