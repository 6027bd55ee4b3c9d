"""`close` and `with`, for queues and clients."""

from typing import Self

from .._arguments.calls import explained
from .transport import Transport


class _Scoped:
    """Closing waits for nothing, so `with` and `async with` both work."""

    _transport: Transport

    def __enter__(self) -> Self:
        return self

    async def __aenter__(self) -> Self:
        return self


@explained()
class Closing(_Scoped):
    def close(self) -> None:
        """Close the connections. This is optional, stops no worker, and later calls reconnect."""
        self._transport.close()

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aexit__(self, *_: object) -> None:
        self.close()


@explained()
class AsyncClosing(_Scoped):
    async def close(self) -> None:
        """Close the connections. This is optional, stops no worker, and later calls reconnect."""
        self._transport.close()

    def __exit__(self, *_: object) -> None:
        self._transport.close()

    async def __aexit__(self, *_: object) -> None:
        await self.close()
