// Apart from the package's own index, so that an nsqd without `--replicate-to` loads nothing of it.

export { connectNats } from './nats.ts'
export type { NatsLink, NatsOptions } from './nats.ts'
export { isTooOld as isNatsServerTooOld, OLDEST_NATS_SERVER } from './nats-server.ts'
