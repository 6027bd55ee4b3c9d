"""The client of `POST /watch`. All watches of the threads, or of one event loop, share a request.

A request that waits cannot be changed, so a second one brings nsqd the watches that begin or end
meanwhile. Requests run in the background, since any one caller may leave before the others.
"""

import threading
from contextlib import suppress
from dataclasses import dataclass
from itertools import count, islice
from weakref import WeakValueDictionary

from .._errors import TsqError, UnavailableError
from .._models import Json
from .._runtime import PerProcess
from .node import Node
from .waiting import Signal, Waiter

PATH = "/watch"
_MAX_PER_REQUEST = 1000
_WAIT_MS = 5000
"""How long a request waits for an update. A node that has fallen silent is noticed that late."""
_LONGEST_SLEEP = 3600.0


@dataclass(eq=False, slots=True)
class Watch:
    fields: Json
    latest: Json | Exception | None = None
    """What its caller has not taken yet. An exception is the failure of a request."""
    signal: Signal | None = None

    def tell(self, latest: Json | Exception) -> None:
        self.latest = latest
        signal, self.signal = self.signal, None
        if signal is not None:
            signal.set()


@dataclass(eq=False, slots=True)
class _Session:
    """What is known of one watcher in nsqd. The responses for an earlier one are ignored."""

    id: str | None = None
    is_waiting: bool = False
    is_editing: bool = False


class Watcher:
    def __init__(self, node: Node, kind: type[Waiter], timeout: float) -> None:
        self._node = node
        self._kind = kind
        self._timeout = timeout
        self._lock = threading.RLock()  # The garbage collector may end a watch at any time.
        self._keys = count(1)
        self._watches: dict[int, Watch] = {}
        self._unsent: dict[int, Json] = {}
        self._forgotten: list[int] = []
        self._session = _Session()
        self._is_scheduled = False
        self._is_replacement = False
        """Whether the session replaces a lost one, and nsqd has not recognized it yet."""

    @staticmethod
    def at(node: Node, waiter: Waiter, timeout: float) -> Watcher:
        """It lasts while somebody keeps it, and all queues with the same login share it."""
        watchers, key = _watchers.get(), (node.identity, waiter.loop())
        return watchers.get(key) or watchers.setdefault(key, Watcher(node, type(waiter), timeout))

    def begin(self, fields: Json) -> Watch:
        with self._lock:
            self._is_replacement &= bool(self._watches)
            key = next(self._keys)
            watch = self._watches[key] = Watch(fields | {"key": key})
            self._unsent[key] = watch.fields
            self._schedule()
        return watch

    def end(self, watch: Watch) -> None:
        key = watch.fields["key"]
        with self._lock:
            if self._watches.pop(key, None) and not self._unsent.pop(key, None):
                self._forgotten.append(key)
                with suppress(RuntimeError):  # Python is exiting, or the event loop has ended.
                    self._schedule()

    async def take(self, watch: Watch, waiter: Waiter, seconds: float) -> Json | Exception | None:
        """Wait for an update. None means that there has been none yet."""
        with self._lock:
            signal = watch.signal = waiter.new_signal() if watch.latest is None else None
        if signal is not None:
            await signal.wait(min(max(seconds, 0), _LONGEST_SLEEP))
        with self._lock:
            latest, watch.latest = watch.latest, None
        return latest

    def _schedule(self) -> None:
        if not self._is_scheduled and self._has_request():
            self._kind.start(self._send_all, self._on_cancelled)
            self._is_scheduled = True

    def _has_request(self) -> bool:
        session = self._session
        if session.is_editing or (session.is_waiting and session.id is None):
            return False
        return bool(self._unsent or self._forgotten or (self._watches and not session.is_waiting))

    async def _send_all(self) -> None:
        with self._lock:
            self._is_scheduled = False
            session, request = self._session, self._next_request()
        while request is not None:
            waiter = self._kind(self._timeout + request.get("wait_ms", 0) / 1000)
            response: Json | Exception
            try:
                response = await self._node.send_json("POST", PATH, waiter, None, request)
            except Exception as error:  # The callers get it.
                response = error
            with self._lock:
                if session is not self._session:
                    return
                if isinstance(response, Exception):
                    self._fail(response)
                else:
                    self._receive(request, response)
                session, request = self._session, self._next_request()

    def _next_request(self) -> Json | None:
        if not self._has_request():
            return None
        session = self._session
        keys = list(islice(self._unsent, _MAX_PER_REQUEST))
        request: Json = {
            "watch": [fields for key in keys if (fields := self._unsent.pop(key, None))],
            "forget": self._forgotten[:_MAX_PER_REQUEST],
        }
        del self._forgotten[:_MAX_PER_REQUEST]
        if session.id is not None:
            request["watcher"] = session.id
        if session.is_waiting:
            session.is_editing = True
        else:
            session.is_waiting = True
            may_wait = session.id is not None and not self._unsent and not self._forgotten
            request["wait_ms"] = _WAIT_MS if may_wait else 0
        return request

    def _receive(self, request: Json, response: Json) -> None:
        self._is_replacement &= "watcher" not in request
        if "wait_ms" not in request:
            self._session.is_editing = False
            return
        self._session.is_waiting, self._session.id = False, response["watcher"]
        for update in response["updates"]:
            key, goes_on = update["key"], update["outcome"] == "changed"
            watch = self._watches.get(key) if goes_on else self._watches.pop(key, None)
            if watch is not None:
                if goes_on:  # A watch that is sent again must follow the same job.
                    watch.fields["message_id"] = update["job"]["message_id"]
                watch.tell(update)
            elif goes_on:  # The request that ended it has overtaken the one that began it.
                self._forgotten.append(key)

    def _fail(self, error: Exception) -> None:
        self._session, self._forgotten = _Session(), []
        is_lost = isinstance(error, TsqError) and error.code == "WATCHER_NOT_FOUND"
        watches = list(self._watches.values())
        if is_lost and not self._is_replacement:
            self._is_replacement = True
            self._unsent = {watch.fields["key"]: watch.fields for watch in watches}
            return
        self._watches, self._unsent = {}, {}
        for watch in watches:
            watch.tell(error)

    def _on_cancelled(self) -> None:
        with self._lock:
            self._is_scheduled = False
            self._fail(UnavailableError("DISCONNECTED", "the request's task was cancelled"))


_watchers: PerProcess[WeakValueDictionary[object, Watcher]] = PerProcess(WeakValueDictionary)
