// What a script needs from the servers that it runs on, whether they are simulated or real.

import type { AdminOptions } from '@tsq/admin/api'
import type { ProducerPoolOptions } from '@tsq/client'
import type { OutboxClient } from '@tsq/outbox'
import type { EmbeddedBroker, QueueConnection } from '@tsq/queue'

/** The properties of a setup on which the intended differences depend. */
export interface Traits {
  readonly layout: 'one node' | 'partitioned' | 'replicated' | 'independent'
  readonly hasFaults: boolean
}

/** Whether each of several nodes has its own log of a topic. */
export function isLocal({ layout }: Traits): boolean {
  return layout === 'independent'
}

export interface Setup extends Pick<Traits, 'layout'> {
  /** Also the name of the outbox table. */
  readonly topic: string
  readonly queue: QueueConnection
  readonly admin: AdminOptions
  /** For producers and consumers. */
  readonly client:
    | { readonly nsqd: EmbeddedBroker }
    | Pick<ProducerPoolOptions, 'nsqd' | 'lookupd' | 'authSecret' | 'tls' | 'lookupdTls'>
  /** Serves as the pool and as a transaction, in which each statement commits by itself. */
  readonly outbox: OutboxClient
  /** Runs a relay until the outbox is empty or stops shrinking. Resolves with the number of rows left. */
  relay(): Promise<number>
  /** Resolves when a consumer, whose progress `count` reports, will get nothing more. */
  quiet(count: () => number): Promise<void>
}
