"""Warns of an option that is assigned as an attribute, as other libraries allow."""

import inspect
import sys
from collections.abc import Mapping
from typing import Any

from .._runtime import warn_once
from .foreign import advice_for_assignment

_CLASS_ATTRIBUTES = {
    "attempts": ("attempts", "max_attempts", "max_retries", "retries"),
    "retry": ("retry", "retry_backoff", "default_retry_delay"),
    "schedules": ("schedules", "beat_schedule"),
    "settings": ("settings", "max_run_time", "time_limit", "rate_limit", "DEFAULT_TIMEOUT"),
}


def watch_assignments[C: type](cls: C) -> C:
    """The assignment still takes place, since a program may keep its own values on an object."""

    def assign(self: object, name: str, value: object) -> None:
        object.__setattr__(self, name, value)
        # A subclass may keep what it passes to the constructor.
        if not name.startswith("_") and sys._getframe(1).f_locals.get("self") is not self:
            warn_of_assignment(type(self), name)

    cls.__setattr__ = assign  # type: ignore[assignment]
    return cls


def check_fields(record: Any) -> None:
    """For a dataclass that holds options, when it is used."""
    if len(vars(record)) > len(record.__dataclass_fields__):
        for name in vars(record).keys() - record.__dataclass_fields__.keys():
            warn_of_assignment(type(record), name)


def warn_of_assignment(cls: type, name: str, advice: Mapping[str, str] | None = None) -> None:
    """`advice` is for a class whose constructor takes no options."""
    own: Any = next(base for base in cls.__mro__ if base.__module__.startswith("tsq."))
    if name.startswith("_") or (own is not cls and hasattr(cls, name)):
        return  # The program has given the name a meaning.
    options = () if advice else list(inspect.signature(own.__init__).parameters)[1:]
    if text := (advice or {}).get(name) or advice_for_assignment(name, own.__name__, options):
        warn_once(f"assigning {own.__name__}.{name} changes nothing in tsq; {text}")


def check_class_attributes(cls: type, **given: object) -> None:
    """Celery's tasks take their options from their class. `given` has a queue's arguments."""
    for option, names in _CLASS_ATTRIBUTES.items():
        for name in names if given[option] is None else ():
            if isinstance(getattr(cls, name, None), int | float | str | Mapping):
                advice = advice_for_assignment(name, "Queue", given)
                warn_once(f"the class attribute {cls.__name__}.{name} changes nothing; {advice}")
