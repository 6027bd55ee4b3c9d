import type { Broker } from '@tsq/broker'

import type { InheritedState, OwnerRecord } from '../../replication/record/owner-record.ts'
import type { StreamContext, StreamTerm } from '../../replication/term/stream-term.ts'
import type { StreamOwner } from '../../replication/term/owners.ts'
import type { RouteAnswer, RouteCall } from '../calls/route-calls.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { LocalTopics } from '../catalog/local-topics.ts'
import type { RestoredNode } from '../catalog/restored-node.ts'
import type { Departure } from '../departure.ts'
import type { DirectLinks } from '../direct/direct-links.ts'
import type { Network } from '../direct/network.ts'
import type { IdLocks } from '../shards/id-locks.ts'
import type { IdRequests } from '../ids/id-requests.ts'
import type { Operations } from '../operations.ts'
import type { Absences } from '../peers/absences.ts'
import type { Backlogs } from '../peers/backlogs.ts'
import type { NodeTrust } from '../peers/node-trust.ts'
import type { Pace } from '../peers/pace.ts'
import type { Peers } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import type { AskNode, ReachWatch } from '../reach.ts'
import type { RemoteDelivery } from '../remote/remote-delivery.ts'
import type { Removal } from '../retired/removal.ts'
import type { Shards } from '../shards/shards.ts'
import type { ClusterTransport } from '../../replication/transport.ts'
import type { Participant } from '../conversion/participant.ts'
import type { Homes } from '../homes/homes.ts'

/** What the coordinator needs of `OwnStream`. */
interface OwnNode {
  readonly term: StreamTerm | undefined
  catalogRevision: number | undefined
  ownerRecord(inherited: InheritedState): OwnerRecord
  followedEnd(topic: string): number
}

export interface CoordinatorContext {
  readonly broker: Broker
  readonly transport: ClusterTransport
  /** Undefined without direct forwarding. */
  readonly network: Network | undefined
  /** Without it, the node never turns clients away. */
  readonly askNode: AskNode | undefined
  /** The context of the nodes' own replica streams. */
  readonly streams: StreamContext
  readonly own: OwnNode
  readonly nodeOwners: () => Promise<StreamOwner[]>
  readonly dataPath: string
  /** `--replicate-standby` */
  readonly isStandby: boolean
  /** What this node announces that it can do. */
  readonly features: readonly string[]
  /** Undefined if the system does not report it. */
  readonly freeDiskBytes: () => number | undefined
  /** Whether the own and the restored streams have, in time, stored everything done so far. */
  readonly written: () => Promise<boolean>
  /** The nodes' streams whose logs are open here, and this node's data path. */
  readonly servedStreams: () => readonly string[]
  /** Runs an HTTP route for another node. Returns undefined while this one starts or stops. */
  readonly answerJobs: (request: object) => Promise<object> | undefined
  readonly answerWatches: (request: object) => Promise<object> | undefined
  readonly answerRoute: (call: RouteCall) => Promise<RouteAnswer> | undefined
}

/** What `Coordinator` has wired together, for the classes beside it. */
export interface Components {
  readonly absences: Absences
  readonly backlogs: Backlogs
  readonly catalog: Catalog
  readonly conversions: Participant
  readonly departure: Departure
  readonly direct: DirectLinks | undefined
  readonly homes: Homes
  readonly idLocks: IdLocks
  readonly idRequests: IdRequests
  readonly operations: Operations
  readonly pace: Pace | undefined
  readonly peers: Peers
  readonly reachWatch: ReachWatch
  readonly remote: RemoteDelivery
  readonly removal: Removal
  readonly requests: Requests
  readonly restored: RestoredNode
  readonly shards: Shards
  /** Aborted at the end of a shutdown. */
  readonly signal: AbortSignal
  readonly topics: LocalTopics
  readonly trust: NodeTrust
}
