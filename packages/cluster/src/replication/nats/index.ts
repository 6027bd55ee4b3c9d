// A separate entry point, so that an nsqd without `--replicate-to` does not load the NATS libraries.

export { connectNats } from './nats.ts'
export type { NatsLink, NatsOptions } from './nats.ts'
export { removeMember } from './remove-member.ts'
export { isTooOld as isNatsServerTooOld, OLDEST_NATS_SERVER } from './nats-server.ts'
export { SyncRecord } from './health/sync-record.ts'
