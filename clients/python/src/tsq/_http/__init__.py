"""HTTP requests to nsqd, made on the thread or the event loop of the caller."""
