import type { KnownOwner } from '../../replication/stats.ts'
import type { ReplicaStreams, StreamView } from '../../replication/stream/replica-streams.ts'
import type { OwnerRecord } from '../../replication/record/owner-record.ts'
import { lastOwnerOf } from '../../replication/term/owners.ts'

/** Which nodes may have messages, whether they run or not. Commands use this to report those that they did not reach. */
export class KnownOwners {
  readonly #replicaStreams: ReplicaStreams
  /** By stream, the least recently read first. Undefined for a stream with nothing to deliver. */
  readonly #owners = new Map<string, OwnerRecord | undefined>()
  #isReading = false
  /** The streams of the last listing. */
  #listed: ReadonlySet<string> | undefined

  constructor(replicaStreams: ReplicaStreams) {
    this.#replicaStreams = replicaStreams
  }

  get all(): KnownOwner[] {
    const all: KnownOwner[] = []
    this.#owners.forEach((owner, streamName) => {
      if (owner !== undefined) all.push({ streamName, address: owner.http })
    })
    return all
  }

  /** Like {@link all}, and the streams whose owner is not known yet, with an empty address. Undefined before the first listing. */
  get possible(): KnownOwner[] | undefined {
    if (this.#listed === undefined) return undefined
    const possible = this.all
    for (const streamName of this.#listed)
      if (!this.#owners.has(streamName)) possible.push({ streamName, address: '' })
    return possible
  }

  /** Reads the owners of new streams, and that of one known stream again. @param views of the other nodes' streams. */
  async update(views: readonly StreamView[]): Promise<void> {
    const names = new Set(views.map(({ streamName }) => streamName))
    this.#listed = names
    for (const name of this.#owners.keys()) if (!names.has(name)) this.#owners.delete(name)
    if (this.#isReading) return
    this.#isReading = true
    const [oldest] = this.#owners.keys()
    const due = views.filter(
      ({ streamName, hasLeader }) =>
        hasLeader && (streamName === oldest || !this.#owners.has(streamName)),
    )
    // What is known stays after a failure, and a later poll tries again.
    await Promise.allSettled(due.map(({ streamName }) => this.#read(streamName)))
    this.#isReading = false
  }

  async #read(streamName: string): Promise<void> {
    const owner = await lastOwnerOf(this.#replicaStreams, streamName)
    // The stream keeps its last known owner, or else stays among the possible ones.
    if (owner === 'none' || owner === 'damaged') return
    const record = owner.ownerRecord
    // A node that has drained lets others claim its stream without a wait.
    const isDone = record.isRetired === true || record.waitMs === 0
    this.#owners.delete(streamName)
    this.#owners.set(streamName, isDone ? undefined : record)
  }
}
