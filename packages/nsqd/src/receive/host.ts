import type { Broker } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'

import type { NsqdOptions } from '../options/options.ts'

/** What HTTP consumers need from their nsqd. */
export interface ReceiveHost {
  readonly broker: Broker
  readonly options: NsqdOptions
  /** Undefined without `--replicate-to`. */
  readonly replication: Replication | undefined
  /** The HTTP address that this node advertises. */
  address(): string
  /** Subscribers over TCP and HTTP share their ids. */
  nextSubscriberId(): number
  /** How many requests its connections allow to wait at once. */
  maxWaiting(): number
}
