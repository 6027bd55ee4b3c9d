// The client's private events and options. They are registered symbols, so that they need not be
// among its public exports.

/** The event that a client emits instead of `error` when a connection keeps failing in the same way. */
export const STILL_FAILING = Symbol.for('tsq.stillFailing')
/** The option that makes a pool wait while a topic's partitions change. */
export const WAITS_FOR_PARTITIONS = Symbol.for('tsq.waitsForPartitions')
/** The option by which a publish makes a pool choose the node. */
export const ROUTING_KEY = Symbol.for('tsq.routingKey')
