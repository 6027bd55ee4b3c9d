import { randomBytes } from 'node:crypto'

import type { Broker } from '@tsq/broker'

import {
  FORMAT,
  PEER_PROTOCOL,
  type InheritedState,
  mergeInheritedStates,
  NO_INHERITED_STATE,
  type OwnerRecord,
} from '../../replication/record/owner-record.ts'
import type { Epochs } from './epochs.ts'

/** Opening logs blocks the heartbeats. From this size, the others are asked to wait for it. */
const SLOW_OPENING_BYTES = 32 * 1024 ** 2
/** A tenth of the speed at which the ids of small messages are read. */
const OPENED_BYTES_PER_MS = 2_000
const MAX_OPENING_MS = 600_000

/** The identity that a node writes to its owner records. */
export interface Node {
  readonly nodeId: number
  readonly dataPath: string
  /** The addresses may change, because ephemeral ports are known only after listening. */
  identity(): Pick<OwnerRecord, 'node' | 'tcp' | 'http' | 'version'>
}

/** What this node says of itself in owner records. It outlasts the streams that the node writes. */
export class OwnRecords {
  /** The id of the data path, as `.home` has it. Without that file, it identifies only this process. */
  key = randomBytes(8).toString('hex')
  /** For `OwnerRecord.catalog`. */
  catalogRevision: number | undefined
  /** Undefined until the first claim is prepared. */
  epochs: Epochs | undefined
  inherited = NO_INHERITED_STATE
  /** The entry of the own stream in `OwnerRecord.reselectedAt`, if it has one. */
  reselectedAt: InheritedState['reselectedAt'] = {}
  /** `OwnerRecord.waitMs` from the claim until the topics are open. */
  openingMs: number | undefined
  readonly #node: Node
  readonly #processId: () => OwnerRecord['process']

  constructor(node: Node, processId: () => OwnerRecord['process']) {
    this.#node = node
    this.#processId = processId
  }

  /** This node's owner record for any stream. */
  of({ epochs, settled, adoptedUpTo, reselectedAt }: InheritedState): OwnerRecord {
    const { nodeId } = this.#node
    const identity = this.#node.identity()
    const process = this.#processId()
    return {
      key: this.key,
      nodeId,
      peerProtocol: PEER_PROTOCOL,
      ...identity,
      process,
      catalog: this.catalogRevision,
      format: FORMAT,
      epochs,
      settled,
      adoptedUpTo,
      reselectedAt,
    }
  }

  /** The owner record of the node's own stream. */
  readonly current = (): OwnerRecord => {
    const epochs = { [this.#node.nodeId]: this.epochs!.wanted }
    const inherited = mergeInheritedStates(this.inherited, { ...NO_INHERITED_STATE, epochs })
    const reselectedAt = { ...inherited.reselectedAt, ...this.reselectedAt }
    return {
      ...this.of({ ...inherited, reselectedAt }),
      waitMs: this.openingMs,
    }
  }

  /** Call before a claim. Otherwise a large backlog would be taken over at every attempt to open it. */
  allowForOpening(broker: Broker): void {
    let bytes = 0
    for (const topic of broker.replicated.closedTopics()) bytes += topic.bytes()
    const ms = Math.min(Math.ceil(bytes / OPENED_BYTES_PER_MS), MAX_OPENING_MS)
    this.openingMs = bytes < SLOW_OPENING_BYTES ? undefined : ms
  }
}
