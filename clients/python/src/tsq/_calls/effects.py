"""Finds an option that nsqd stores with a message, but acts on only with some setting."""

import json
import re
from contextlib import suppress

from .._errors import TsqError
from .._http.node import Node
from .._http.waiting import Waiter
from .._models import Json
from .._runtime import printable, warn_once
from .outgoing import Outgoing

_SETTINGS_FOR = {"id": ["dedupe_by"], "key": ["order_by", "fair_by"]}
_MAX_CHECKS = 1000
"""Limits the memory and the requests of a client that publishes to ever new topics."""


def is_ignored(option: str, settings: Json) -> bool:
    """False if the value of a setting is unknown."""
    return all(settings.get(name) in ("off", "no") for name in _SETTINGS_FOR[option])


def uses_keys(given: Json) -> bool:
    """Whether the settings that a program gives have a use for a job's key."""
    own = {name.replace("-", "_"): value for name, value in given.items()}
    return any(own.get(name) not in (None, False, "off") for name in _SETTINGS_FOR["key"])


def useless_key(topic: str) -> ValueError:
    problem = f"key= orders nothing, since the queue {printable(topic)} has no order_by or fair_by"
    return ValueError(f'{problem}; give it order_by="key". To store a job once, give it an id=')


def warn_of_missing_key(topic: str, settings: Json, job: Outgoing) -> None:
    """For a job that lacks the value by which its queue orders or shares out jobs."""
    if job.key:
        return
    for name in "order_by", "fair_by":
        source = settings.get(name, "off")
        if source == "key" and _has_key_at("key", job.body):
            advice = f'write add(data, key=…), or {name}="json:/key"'
            warn_once(f'{topic}: {name}="key" reads the argument key, and not the data; {advice}')
        for field in re.split(",(?=json:|header:)", source):
            if not field.startswith("json:/") or _has_key_at(field[len("json:/") :], job.body):
                continue
            warn_once(
                f"{topic}: a job's data has no string or number at {printable(field)}, so {name}"
                " does not apply to that job; the path starts at the data, as in json:/customer/id"
                ' for {"customer": {"id": 7}}'
            )


def _has_key_at(path: str, body: bytes) -> bool:
    """`path` is a JSON pointer without its first slash."""
    value = json.loads(body)
    for token in path.split("/"):
        if isinstance(value, list):
            value = {str(index): item for index, item in enumerate(value)}
        if not isinstance(value, dict):
            return False
        value = value.get(token.replace("~1", "/").replace("~0", "~"))
    return type(value) in (str, int, float)


class TopicEffects:
    """Asks nsqd, since an operator or another program may have given a topic's settings."""

    def __init__(self) -> None:
        self._checked: set[str] = set()

    async def check(self, node: Node, waiter: Waiter, topic: str, message: Outgoing) -> None:
        """The message is stored by now, so a failure here is no failure of the call."""
        if not message.token or topic in self._checked or len(self._checked) >= _MAX_CHECKS:
            return
        self._checked.add(topic)
        with suppress(TsqError):
            view = await node.send_json("GET", "/topic/settings", waiter, {"topic": topic})
            if is_ignored("id", view["settings"]):
                warn_once(f"{topic}: id= drops no duplicate, because the topic has dedupe_by=off")
