"""`close` and `with`, for queues and clients."""

from typing import TYPE_CHECKING

from .transport import Transport

if TYPE_CHECKING:
    from typing_extensions import Self


class Closing:
    _transport: Transport

    def close(self) -> None:
        """Close the connections. This is optional, stops no worker, and later calls reconnect."""
        self._transport.close()

    def __enter__(self) -> "Self":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncClosing:
    _transport: Transport

    async def close(self) -> None:
        """Close the connections. This is optional, stops no worker, and later calls reconnect."""
        self._transport.close()

    async def __aenter__(self) -> "Self":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
