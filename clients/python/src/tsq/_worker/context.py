"""Gives a job the context variables that the program has set up, without sharing their values."""

import decimal
import sys
from contextvars import Context
from typing import Any


def own_copy(context: Context, shares_containers: bool = False) -> Context:
    """Call this on the thread that will use the copy.

    `Context.copy` alone would share each value, and some libraries change theirs in place: one
    job's user would then appear in the next job's errors.
    """
    copy = context.copy()
    if context:
        copy.run(_adopt, context, shares_containers)
    return copy


def _adopt(context: Context, shares_containers: bool) -> None:
    # Django keeps its URL prefix, language and time zone in asgiref's `Local`, which other threads
    # cannot read. This is how asgiref itself hands them to another thread.
    if restore := getattr(sys.modules.get("asgiref.sync"), "_restore_context", None):
        restore(context)
    sentry = sys.modules.get("sentry_sdk")
    for variable, value in context.items():
        kind = type(value)
        if kind is decimal.Context or (kind in (dict, list, set) and not shares_containers):
            variable.set(value.copy())
        elif sentry is not None and kind is getattr(sentry, "Scope", None):
            variable.set(_with_own_trace(value.fork()))
        elif kind.__module__ == "sentry_sdk.hub":  # Before version 2, a hub holds the scope.
            variable.set(kind(value))


def _with_own_trace(scope: Any) -> Any:
    if hasattr(scope, "set_new_propagation_context"):
        scope.set_new_propagation_context()
    return scope
