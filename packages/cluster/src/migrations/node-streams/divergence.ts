import type { ClosedTopic } from '@tsq/broker'

import type { SavedState } from '../../replication/stream/state-file.ts'
import type { TopicIndex } from '../../replication/stream/stream-index.ts'
import type { Contents, TopicContents } from '../../replication/reading/contents.ts'
import type { FetchedRecord } from '../../replication/reading/record-fetcher.ts'
import { channelEpochIn } from '../../replication/record/entries.ts'
import { ENTRY } from '../../replication/record/record.ts'

/** The first run after a crash skips at least twice as many sequence numbers. */
const SKIPPED_AFTER_CRASH = 2 ** 21

/** The replica stream holds something that the data path cannot continue from. The message says what. */
export class Diverged extends Error {
  override readonly name = 'Diverged'
}

/**
 * Decides whether a data path may resume its replica stream.
 *
 * Resuming makes the local files authoritative: what they lack is deleted from the stream. That is right after a crash and wrong
 * for a restored backup. A false alarm costs only duplicates, because the stream is then moved into shards too. Methods throw
 * {@link Diverged}.
 */
export class DivergenceCheck {
  readonly #saved: SavedState
  readonly #isContinuous: boolean
  #term: number | undefined

  /**
   * @param saved the content of `.home`. Its ledger must not be updated.
   * @param isContinuous whether every run since `.home` was written replicated to this stream.
   */
  constructor(saved: SavedState, isContinuous: boolean) {
    this.#saved = saved
    this.#isContinuous = isContinuous
    this.#term = saved.term
  }

  /** Takes the records after the saved position, in order. */
  checkRecord({ number, record: { term, entries } }: FetchedRecord): void {
    const kind = entries[0]?.kind
    // `.home` may lack the term, which then follows from the records.
    if (number <= this.#saved.coverage.lastRecord) this.#term = term
    this.#term ??= kind === ENTRY.owner ? term - 1 : term
    // A run saves its term before it writes anything but owner records and heartbeats.
    const hasData = kind !== undefined && kind !== ENTRY.owner && kind !== ENTRY.stopped
    if (hasData && term > this.#term) throw new Diverged('a later run has written to it')
  }

  /** @param tail the content of those records. */
  checkTopics(tail: Contents, local: Iterable<ClosedTopic>): void {
    const known = this.#saved.streamIndex.topics
    const found = new Set<number>()
    for (const topic of local) {
      const { name, epoch, isStateLost } = topic.folder
      // It has a new epoch, so the stream's topic would count as deleted, with any messages that only the stream has.
      if (isStateLost) throw new Diverged(`topic ${name} has a damaged topic.json`)
      found.add(epoch)
      const problem =
        this.#metadataProblem(topic, tail.topics.get(epoch), known.get(epoch)) ??
        this.#logProblem(topic, tail.withMessages.has(epoch), known.get(epoch))
      if (problem !== undefined) throw new Diverged(`topic ${name} ${problem}`)
    }
    for (const [epoch, { state }] of tail.topics) {
      if (state === undefined || found.has(epoch) || known.has(epoch)) continue
      throw new Diverged(`topic ${state.name} is missing locally`)
    }
  }

  #metadataProblem(
    topic: ClosedTopic,
    remote: TopicContents | undefined,
    known: TopicIndex | undefined,
  ): string | undefined {
    if (remote === undefined) return undefined
    const { name, state } = topic.folder
    if ((remote.state?.name ?? name) !== name) return 'has the id of another topic'
    if ((remote.state?.version ?? 0) > state.version) return 'has an older format locally'
    // Channel epochs are random, so they identify the topic. Without channels nothing does.
    if (known === undefined && remote.channels.size === 0 && !this.#isContinuous) {
      return 'may have been created twice'
    }
    for (const [channel, checkpoint] of remote.channels) {
      const epoch = channelEpochIn(checkpoint)
      const location = known?.channels.get(channel)
      if (location !== undefined && (location.channelEpoch ?? epoch) === epoch) continue
      if (!topic.checkpoints.has(channel)) return `has no channel ${channel} locally`
      const localEpoch = topic.checkpoints.get(channel)?.epoch ?? epoch
      if (localEpoch !== epoch) return `has another position for channel ${channel}`
    }
    return undefined
  }

  #logProblem(
    topic: ClosedTopic,
    hasTail: boolean,
    known: TopicIndex | undefined,
  ): string | undefined {
    let syncedEnd = 0
    for (const { messages } of this.#saved.streamIndex.purgeRanges) {
      for (const { to } of messages.get(topic.folder.epoch)?.values() ?? [])
        syncedEnd = Math.max(syncedEnd, to)
    }
    if (syncedEnd > topic.folder.state.releasedSequence && syncedEnd > topic.end()) {
      return 'lacks messages locally'
    }
    // That run has moved its channels past the messages that only the stream had.
    if (hasTail && !this.#isContinuous && topic.end() - (known?.end ?? 0) > SKIPPED_AFTER_CRASH) {
      return 'was opened without replication after a crash'
    }
    return undefined
  }
}
