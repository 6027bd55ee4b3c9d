"""The exceptions that the library raises, and those with which a handler responds."""

from collections.abc import Sequence

from ._models import Duration, seconds_of


class TsqError(Exception):
    """A call has failed. `code` is nsqd's error code, such as `TOPIC_FULL`, or the library's."""

    ids: Sequence[str] = ()
    """After an add or a publish: the id of each job, with which it is safe to add it again."""

    def __init__(self, code: str, detail: str) -> None:
        super().__init__(code, detail)
        self.code = code
        self.detail = detail

    @property
    def id(self) -> str | None:
        """The one id in `ids`, if the call had one job."""
        return self.ids[0] if len(self.ids) == 1 else None

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}"


class RefusedError(TsqError):
    """The request was refused, and repeating it at once would not help."""


class UnavailableError(TsqError):
    """No node has confirmed the request in time. It may have taken effect."""


class Reject(Exception):
    """Raise this in a handler to make the job a dead letter, without further attempts."""


class Postpone(Exception):
    """Raise this in a handler to run the job again after `delay`, without using an attempt."""

    def __init__(self, delay: Duration) -> None:
        super().__init__(delay)
        self.seconds = seconds_of(delay, "delay")
