"""What the methods of a queue and a client send, for blocking callers and for asyncio."""
