"""Reads the addresses that a client is given, in any ordinary spelling."""

import re
from collections.abc import Iterable
from urllib.parse import urlsplit

from .._arguments.values import describe

DEFAULT_URL = "http://127.0.0.1:4151"
_RULE = f"url must look like {DEFAULT_URL}, which is nsqd's HTTP address"
_SCHEME = re.compile(r"([\w+.-]+)://")
_SEPARATOR = re.compile(r"\s*,\s*|\s+(?=\w+://)")


def urls_of(given: object, has_tls: bool) -> list[str]:
    """A string may list several addresses, as an environment variable does."""
    if isinstance(given, str):
        given = [given]
    if not isinstance(given, Iterable) or isinstance(given, bytes | dict):
        raise TypeError(f"{_RULE}, or be a list of such strings, not {describe(given)}")
    urls = []
    for text in given:
        if not isinstance(text, str):
            raise TypeError(f"{_RULE}, but its list has {describe(text)}")
        # A password may contain a comma, and no part of it is to be shown.
        pieces = [text.strip()] if "@" in text else _SEPARATOR.split(text.strip())
        urls += [_url_of(one, has_tls) for one in pieces if one]
    if not urls:
        raise ValueError(f"{_RULE}, but is empty")
    return urls


def check_all_or_no_tls(urls: list[str]) -> None:
    """For a client with a secret, which it sends to whichever address it turns to."""
    plain = [url for url in urls if url.startswith("http:")]
    if 0 < len(plain) < len(urls):
        problem = f"url has an https address, but {plain[0]} would get the secret without TLS"
        raise ValueError(f"{problem}; write https:// before each address")


def _url_of(text: str, has_tls: bool) -> str:
    if has_scheme := _SCHEME.match(text):
        scheme, rest = has_scheme[1].lower(), text[has_scheme.end() :]
    else:
        scheme, rest = "https" if has_tls else "http", text.removeprefix("//")
    if scheme not in ("http", "https"):
        reason = "this library does not use nsqd's TCP port"
        if scheme not in ("tcp", "nsq", "nsqd", "tsq"):
            reason = "tsq has its own server, which `tsq up` starts"
        raise ValueError(f"{_RULE}, not {scheme}://…; {reason}")
    if "@" in rest:
        raise ValueError('give the login as secret="name:password", not in the url')
    # A listener's address, such as ":4151", means this machine.
    rest = re.sub(r"^:?(?=\d{1,5}(?:/|$))", "127.0.0.1:", rest)
    try:
        parts = urlsplit(f"{scheme}://{rest}")
        host, port = (parts.hostname or "").encode("idna"), parts.port
    except ValueError:
        raise ValueError(f"{_RULE}, not {text!r}") from None
    if not host or port == 0 or re.search(r"\s", parts.netloc) or host in (b"http", b"https"):
        raise ValueError(f"{_RULE}, not {text!r}")
    if parts.query or parts.fragment:
        raise ValueError(f'{_RULE}, without "?" or "#"; give options as keyword arguments')
    authority = parts.netloc
    if port is None and not has_scheme:
        authority = f"{authority.rstrip(':')}:{4152 if has_tls else 4151}"
    return f"{scheme}://{authority}{parts.path.rstrip('/')}"
