// The oldest nsqd that may share a cluster with this one. No other code checks for an older node.
// See docs/dev/partitions.md#nodes-of-different-releases.

import type { Clock } from '@tsq/broker'
import { StartupError } from '@tsq/daemon'

import * as json from '../../json-codec.ts'
import { isOwnerRunning } from '../../replication/term/liveness.ts'
import { PEER_PROTOCOL } from '../../replication/record/owner-record.ts'
import { pause } from '../../replication/retry.ts'
import type { ReplicaStreams } from '../../replication/stream/replica-streams.ts'
import { lastOwnerOf, type StreamOwner } from '../../replication/term/owners.ts'
import type { ClusterTransport } from '../../replication/transport.ts'
import { STATUS, type Status, STATUS_SUBJECT } from './status.ts'

/** The oldest release, and the last feature that it has added. */
const MINIMUM = { release: '0.9.0', feature: 'message_fields' } as const
/** An idle node announces itself every 3 s. */
export const LISTEN_MS = 3_500
const CHECK_MS = 100

export function isTooOld({ features }: Status): boolean {
  return !features.includes(MINIMUM.feature)
}

/** Names the nodes, and says what to do. */
export function tooOldText(addresses: readonly string[]): string {
  const { release } = MINIMUM
  return (
    `an nsqd older than ${release} runs at ${addresses.join(', ')}, and cannot share a cluster with this release. ` +
    `Upgrade every node to ${release} first, or stop all nodes and upgrade them together`
  )
}

interface JoinContext {
  readonly replicaStreams: ReplicaStreams
  readonly clock: Clock
}

/** Keeps a starting node out of a cluster that has a node which is too old. */
export class JoinCheck {
  readonly #context: JoinContext
  readonly #presence: ReplicaStreams['presence']
  /** By HTTP address, whether the last announcement came from a node that is too old. */
  #heard: Map<string, boolean> | undefined = new Map()

  constructor(context: JoinContext, { bus, shards }: ClusterTransport) {
    this.#context = context
    this.#presence = shards.presence
    bus.subscribe(STATUS_SUBJECT, (body) => {
      const status = this.#heard && json.tryParse(STATUS, body)
      if (status !== undefined) this.#heard!.set(status.address, isTooOld(status))
    })
  }

  /**
   * Resolves at once unless a running node's owner record leaves its release open. It then waits for
   * that node's announcement.
   *
   * @throws {StartupError} if a node is too old, or an error of NATS.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context
    const heard = this.#heard!
    const owners = await this.#ownersInDoubt()
    const unheard = (): StreamOwner[] => owners.filter((one) => !heard.has(one.ownerRecord.http))
    const endMs = clock.now() + LISTEN_MS
    while (unheard().length > 0 && clock.now() < endMs) await pause(clock, CHECK_MS, signal)
    const old = [...heard].flatMap(([address, isOld]) => (isOld ? address : []))
    for (const { streamName, ownerRecord } of unheard()) {
      // A node without a catalog makes no announcements.
      if (ownerRecord.catalog !== undefined) continue
      if (await isOwnerRunning(this.#context, streamName, ownerRecord, signal))
        old.push(ownerRecord.http)
    }
    if (old.length > 0) throw new StartupError(tooOldText([...new Set(old)]))
    this.#heard = undefined
  }

  /** The owners that may be running, and that do not state this node's protocol. */
  async #ownersInDoubt(): Promise<StreamOwner[]> {
    const { replicaStreams } = this.#context
    const inDoubt = async (streamName: string): Promise<StreamOwner[]> => {
      const owner = await lastOwnerOf(replicaStreams, streamName)
      if (owner === 'none' || owner === 'damaged') return []
      const { peerProtocol = 0, waitMs, process } = owner.ownerRecord
      if (peerProtocol >= PEER_PROTOCOL || waitMs !== undefined) return []
      const mayRun = process === undefined || (await this.#presence.mayBeConnected(process))
      return mayRun ? [{ ...owner, streamName }] : []
    }
    // An unreadable stream must not keep every node from starting. `Peers` refuses its owner later.
    const readable = (await replicaStreams.list()).filter(({ hasLeader }) => hasLeader)
    return (await Promise.all(readable.map(({ streamName }) => inDoubt(streamName)))).flat()
  }
}
