import type { Broker, Logger } from '@tsq/broker'

import type { Catalog } from '../catalog/catalog.ts'
import type { Peers } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import type { Shards } from '../shards/shards.ts'

export interface RemoteContext {
  readonly broker: Broker
  readonly logger: Logger
  readonly catalog: Catalog
  readonly peers: Peers
  readonly requests: Requests
  readonly shards: Shards
  readonly signal: AbortSignal
}
