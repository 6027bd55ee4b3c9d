import type { ReplicaStreams, StreamView } from '../stream/replica-streams.ts'
import type { LastOwner } from '../term/owners.ts'
import { readReplicaEnd } from '../term/replica-end.ts'

interface Known {
  /** The last view with a NATS leader. */
  readonly view: StreamView
  /** Ticks since then. */
  ticks: number
  /** The last record that the replicas have, and at how many ticks since its first they had no other. */
  last?: number
  repeats: number
  isReading?: boolean
}

export interface UnlistedStreamsHost {
  /** Whether NATS acknowledges this node's writes, and it may adopt streams. */
  readonly mayAdopt: boolean
  isOurs(streamName: string): boolean
  /** Called at each tick at which the stream has been silent for this many. */
  onSilent(view: StreamView, owner: LastOwner, ticks: number): void
}

/**
 * Measures the silence of streams that listings no longer show with a leader, by reading their replicas. That happens for good when
 * the disk hangs under the NATS server that leads a stream, or that answers listings.
 *
 * Silence counts only while NATS acknowledges this node's writes. An owner that is alive can then write too after one election.
 */
export class UnlistedStreams {
  readonly #replicaStreams: ReplicaStreams
  readonly #host: UnlistedStreamsHost
  readonly #known = new Map<string, Known>()

  constructor(replicaStreams: ReplicaStreams, host: UnlistedStreamsHost) {
    this.#replicaStreams = replicaStreams
    this.#host = host
  }

  listed(views: readonly StreamView[]): void {
    const names = new Set(views.map(({ streamName }) => streamName))
    for (const name of this.#known.keys()) if (!names.has(name)) this.#known.delete(name)
    for (const view of views) {
      if (view.hasLeader) this.#known.set(view.streamName, { view, ticks: 0, repeats: 0 })
    }
  }

  /** Call at the interval of the listings, also while one gets no response. */
  tick(): void {
    for (const [streamName, known] of this.#known) {
      if (!this.#host.mayAdopt) known.repeats = 0
      // A listing takes longer than one interval while any stream elects a leader.
      else if (++known.ticks > 2 && !this.#host.isOurs(streamName)) void this.#read(known)
    }
  }

  async #read(known: Known): Promise<void> {
    if (known.isReading === true) return
    const { view } = known
    known.isReading = true
    const end = await readReplicaEnd(this.#replicaStreams, view.streamName)
    known.isReading = false
    if (end === undefined || end.last < (known.last ?? view.last)) return
    known.repeats = end.last === known.last ? known.repeats + 1 : 0
    known.last = end.last
    if (this.#known.get(view.streamName) !== known || !this.#host.mayAdopt) return
    this.#host.onSilent({ ...view, last: end.last }, end.owner, known.repeats)
  }
}
