import {
  batchesBetween,
  type CopiedLog,
  decodeState,
  draftContext,
  emptyBatchHeader,
  encodeWhole,
  type PreparedIds,
  readBatchHeader,
  RestoredLog,
  type TimeSlicer,
  type TopicFolder,
  type TopicPart,
  type TopicState,
} from '@tsq/broker'

import { LIMITS } from '../../replication/compaction/due.ts'
import { SEGMENT_BYTES } from '../../replication/reading/restored-topics.ts'
import { channelHead } from '../../replication/record/entries.ts'
import { ENTRY } from '../../replication/record/record.ts'
import type { ShardAccess } from '../shards/shard-leader.ts'

/**
 * Copies one log into a shard that this node leads: to its stream, and to a draft in its local copy.
 * Until {@link complete} writes the log's state, the stream's readers ignore the messages.
 */
export class LogCopy implements CopiedLog {
  readonly source: TopicPart
  readonly draft: TopicFolder
  copiedBytes = 0
  pendingIds: CopiedLog['pendingIds']
  readonly #shard: ShardAccess
  readonly #slicer: TimeSlicer
  readonly #log: RestoredLog
  readonly #logContext: ReturnType<typeof draftContext>
  /** The messages below have been copied. */
  #end = 0

  /** @throws file system errors. */
  constructor(source: TopicPart, shard: ShardAccess, slicer: TimeSlicer) {
    const { files, clock, limits } = shard.context
    this.source = source
    this.#shard = shard
    this.#slicer = slicer
    this.draft = shard.topics.draft(source.name)
    const maxBytesPerFile = limits?.segmentBytes ?? SEGMENT_BYTES
    this.#logContext = draftContext({ files, clock, maxBytesPerFile })
    this.#log = new RestoredLog(this.draft.path, this.#logContext)
  }

  get preparedIds(): PreparedIds | undefined {
    return this.#log.ids
  }

  /** Copies the messages that the source has now. The shard's other topics write between the pieces. */
  async catchUp(): Promise<void> {
    const { writer, context } = this.#shard
    const end = this.source.log.committedSequence
    while (this.#end < end) {
      await this.#slicer.pauseIfDue()
      if (writer.refusal !== undefined) throw new Error(writer.refusal)
      const diskFailure = context.broker.failure()
      if (diskFailure !== undefined) throw diskFailure
      this.#copyPiece(end)
      const ids = this.#log.prepareIds(this.source.settings.forTopic(), context.broker.random)
      await Promise.all([writer.settled(), this.#slicer.run(ids)])
    }
  }

  /** Runs without a pause, because compaction may replace the source's files during one. */
  #copyPiece(end: number): void {
    const { writer, context } = this.#shard
    const enough = this.copiedBytes + (context.limits ?? LIMITS).copiedBytes
    const header = emptyBatchHeader()
    let reached = end
    for (const batch of batchesBetween(this.source.log, this.#end, end)) {
      readBatchHeader(batch, 0, header)
      writer.add(ENTRY.batch, this.draft.epoch, [batch])
      this.#log.add(batch, header)
      this.copiedBytes += batch.length
      if (this.copiedBytes < enough) continue
      reached = header.firstSequence + header.count
      break
    }
    this.#log.write()
    this.#end = reached
  }

  /**
   * Copies the rest of a frozen source, with its checkpoints and its state.
   *
   * @param settings the content of the copy's `settings.json`.
   */
  async complete(idPrefix: number, settings: Buffer): Promise<void> {
    const { source, draft } = this
    const { writer } = this.#shard
    await this.catchUp()
    await this.#log.join(this.#slicer)
    // Taken before the checkpoints. If the catalog changes in between, the copy then applies that
    // change again, instead of missing it.
    const state = this.#stateWith(idPrefix)
    const pending = source.intake.tracked?.pending
    if (pending?.canBeCopied === true) this.pendingIds = pending
    for (const channel of [...source.channels.values()].filter((one) => !one.isEphemeral)) {
      const checkpoint = await this.#slicer.run(encodeWhole(channel.checkpoints, 'plain'))
      await this.#slicer.run(draft.writeChannelInSteps(channel.name, checkpoint, false))
      writer.add(ENTRY.channel, draft.epoch, [channelHead(channel.name), ...checkpoint])
    }
    await this.#slicer.pauseIfDue()
    draft.writeSettings(settings)
    draft.writeState(state)
    writer.add(ENTRY.settings, draft.epoch, [settings])
    writer.add(ENTRY.topic, draft.epoch, [draft.encode(state)])
    this.#close()
  }

  #stateWith(idPrefix: number): TopicState {
    const { name, epoch: _, ...state } = decodeState(this.source.saver.encodedState())!
    // Without the mark, the shard's next leader would serve the copy beside its source.
    if (state.conversion === undefined) throw new Error('the conversion has ended')
    return {
      ...state,
      idPrefixes: [idPrefix, ...state.idPrefixes],
      // No deletion from before the copy applies to it.
      catalogVersion: this.#shard.context.catalog.get(name)?.version ?? 0,
      timesMoved: undefined,
    }
  }

  /** @throws unless the opened copy has every message of the source. Reading skips damaged ones. */
  verify(copy: TopicPart): void {
    const { log, name } = this.source
    let missing = 0
    for (const [from, to] of log.holes.outside(log.firstSequence, log.committedSequence)) {
      const end = Math.max(from, Math.min(to, copy.log.committedSequence))
      missing += to - from - copy.log.countBetween(from, end)
    }
    if (missing > 0) throw new Error(`${missing} messages of ${name} could not be read`)
  }

  /** Removes a copy that has not been opened. */
  discard(): void {
    const { writer, context } = this.#shard
    writer.add(ENTRY.topicGone, this.draft.epoch, [])
    this.#close()
    context.files.removeFolder(this.draft.path)
  }

  #close(): void {
    this.#log.discard()
    this.#logContext.retryQueue.close()
  }
}
