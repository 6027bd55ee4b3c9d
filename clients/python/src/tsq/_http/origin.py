"""Tells nsqd's responses from those of a proxy, and from those of tsq's other ports."""

import re

from .._models import Json

_ERROR_CODE = re.compile(r"[A-Z][A-Z0-9_]+(?: |$)")
_TEXT_BY_ROUTE = {
    "/pub": re.compile(rb"OK|[0-9a-f]{16}"),
    "/delivering": re.compile(rb"OK(?: - .+)?"),
}
_FIELD_BY_ROUTE = {
    "/calls": "replies",
    "/channel/declare": "warnings",
    "/extend": "results",
    "/finish": "results",
    "/info": "version",
    "/postpone": "results",
    "/progress": "results",
    "/pub/batch": "results",
    "/receive": "messages",
    "/reject": "results",
    "/requeue": "results",
    "/schedules": "schedules",
    "/topic/settings": "own",
    "/watch": "updates",
}

ABOUT_THE_REQUEST = (400, 401, 407, 413, 414, 431)
"""With these a proxy refuses the request's form, size or login, whether nsqd is up or not."""

NEEDED_FEATURE = "results"
"""In `/info` from tsq 0.9.0 on, which is the oldest release that the library supports."""

RIGHT_PORT = "give nsqd's HTTP address, whose port is 4151 by default, or 4152 for https"


def is_nsqd_text(path: str, reply: bytes) -> bool:
    return path not in _TEXT_BY_ROUTE or _TEXT_BY_ROUTE[path].fullmatch(reply) is not None


def is_nsqd_json(path: str, reply: Json) -> bool:
    return _FIELD_BY_ROUTE[path] in reply if path in _FIELD_BY_ROUTE else bool(reply)


def is_nsqd_error(reply: Json) -> bool:
    """A gateway's JSON may have a `message` too, but as a sentence."""
    return isinstance(text := reply.get("message"), str) and _ERROR_CODE.match(text) is not None


def other_daemon(info: Json) -> str | None:
    """What has sent this response to `/info`, if it is a daemon that cannot serve the library."""
    if "tcp_port" in info:
        if "features" not in info:
            return "an nsqd of NSQ, which has no jobs or events; replace it with tsq's"
        return "an nsqd older than tsq 0.9.0; upgrade the servers before the applications"
    if info.keys() <= {"version", "features"}:
        return f"the HTTP port of nsqlookupd; {RIGHT_PORT}"
    return None
