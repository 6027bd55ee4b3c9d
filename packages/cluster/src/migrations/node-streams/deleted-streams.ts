// What must outlast the nodes' streams. A node that returns after its stream has been deleted learns
// from it that its backlog was delivered or moved, and not lost.

import type { TopicName } from '@tsq/protocol'

import type { Catalog } from '../../partitions/catalog/catalog.ts'
import { beginChange } from '../../partitions/catalog/changes.ts'
import { type InheritedState, mergeInheritedStates } from '../../replication/record/owner-record.ts'
import { allOwners } from '../../replication/term/owners.ts'
import type { StreamContext } from '../../replication/term/stream-term.ts'

/** No topic has this entry, because ephemeral topics are never in the catalog. */
const ENTRY = '_node_streams#ephemeral' as TopicName

export class DeletedStreams {
  readonly #context: Pick<StreamContext, 'replicaStreams' | 'clock'>
  readonly #catalog: Catalog | undefined

  constructor(context: Pick<StreamContext, 'replicaStreams' | 'clock'>, catalog?: Catalog) {
    this.#context = context
    this.#catalog = catalog
  }

  /** What the remaining streams and the catalog say. @throws errors of NATS. */
  async read(): Promise<InheritedState[]> {
    const owners = await allOwners(this.#context.replicaStreams)
    // The catalog comes second, because a stream's state moves there before the stream is deleted.
    await this.#catalog?.refresh()
    const stored = this.#catalog?.get(ENTRY)?.nodeStreams
    return [...owners.map(({ ownerRecord }) => ownerRecord), ...(stored ? [stored] : [])]
  }

  /** Whether a stream was deleted because its backlog had been delivered or moved. */
  async isSettled(streamName: string): Promise<boolean> {
    return (await this.read()).some(({ settled }) => settled.includes(streamName))
  }

  /** Call with a stream's state before the stream is deleted. @throws errors of NATS. */
  async inherit(state: InheritedState): Promise<void> {
    if (state.settled.length === 0) return
    await this.#catalog!.update(ENTRY, (entry) => {
      beginChange(entry, this.#context.clock.wallMs())
      entry.nodeStreams = mergeInheritedStates(entry.nodeStreams ?? state, state)
      return true
    })
  }
}
