import type { ConnectionOptions as TlsOptions } from 'node:tls'

import type { EmbeddedNsqd, Logger, ProducerPoolOptions } from '@tsq/client'
import type { AdminBroker } from '@tsq/admin/api'
import type { TemporalDuration } from '@tsq/protocol/calls'

/** What `openBroker` returns. */
export interface EmbeddedBroker extends EmbeddedNsqd, AdminBroker, AsyncDisposable {
  close(): Promise<void>
}

export interface OutboxRelayOptions {
  /** The database, as for `--postgres-url`. The relay opens one connection of its own. */
  readonly postgresUrl: string
  /** `tsq_outbox` by default. */
  readonly table?: string | undefined
  /** The servers to publish to, as for `Queue`. It replaces `nsqd`, `lookupd` and `nsqdHttp`. */
  readonly connection?:
    | string
    | URL
    | readonly (string | URL)[]
    | EmbeddedBroker
    | {
        readonly address: string | URL | readonly (string | URL)[]
        readonly authSecret?: string | undefined
        readonly tls?: TlsOptions | undefined
        readonly tcpAddress?: string | URL | undefined
      }
    | { readonly file: string }
    | undefined
  /** nsqd to publish to: `host:port`, several, or an embedded broker. */
  readonly nsqd?: string | URL | readonly (string | URL)[] | EmbeddedBroker | undefined
  /** nsqlookupd to discover nsqd from. */
  readonly lookupd?: string | URL | readonly (string | URL)[] | undefined
  /** The HTTP address of each `nsqd`, to check that topics deduplicate. */
  readonly nsqdHttp?: string | URL | readonly (string | URL)[] | undefined
  /** How often to look for new rows while the outbox is empty; 100 by default. */
  readonly pollIntervalMs?: number | TemporalDuration | undefined
  /** Larger rows are set aside; 1 MiB by default. It should equal nsqd's limit. */
  readonly maxMessageBytes?: number | undefined
  /** Options of the connections to nsqd. */
  readonly producer?: Omit<ProducerPoolOptions, 'nsqd' | 'lookupd' | 'maxMessageBytes'> | undefined
  /** By default, warnings and errors go to standard error. */
  readonly logger?: Logger | undefined
}

/** A relay in this process. */
export interface OutboxRelay extends AsyncDisposable {
  /** Whether this relay publishes. The others stand by. */
  readonly isActive: boolean
  /** Why it is not ready, as for `/ready`; undefined if it is. */
  readonly problem: string | undefined
  /** The age of the oldest row that is due; NaN while that cannot be told. */
  readonly lagSeconds: number
  /** Rows that were set aside; NaN while PostgreSQL cannot be read. */
  readonly failedRows: number
  /** Waits for the publishes in flight and deletes their rows, for at most 15 s. */
  close(): Promise<void>
}
