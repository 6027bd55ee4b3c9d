// What applications use. Importing it loads no database driver.

export { type JobRow, type JobWrite, OutboxJobs, type SetAsideRow } from './jobs.ts'
export { Outbox } from './outbox.ts'
export type { OutboxMessageOptions, OutboxOptions } from './outbox.ts'
export { startOutboxRelay } from './relay/start-relay.ts'
export type { OutboxRelay, OutboxRelayOptions } from './relay/types.ts'
export type { OutboxClient, OutboxTransaction } from './transactions.ts'
