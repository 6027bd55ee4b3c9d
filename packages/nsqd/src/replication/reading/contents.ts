import {
  areSettings,
  BATCH_HEADER_BYTES,
  type BatchHeader,
  decodeState,
  emptyBatchHeader,
  isBatchSound,
  isCheckpoint,
  type NamedState,
  readBatchHeader,
} from '@tsq/broker'

import { EntryJoiner, type WholeEntry } from '../record/entries.ts'
import { ENTRY, type HomeRecord } from '../record/record.ts'

/** Where the messages of a stream go while it is read. */
export interface BatchSink {
  /**
   * Takes a batch of the topic with that epoch. Copies of older messages come again, cut into other batches.
   *
   * @param batch whole, as in a segment. Lent for the call.
   * @param header of the batch. Lent for the call.
   */
  take(topic: number, batch: Buffer, header: BatchHeader): void
  /** Whatever was taken of the topic is no longer wanted. */
  drop(topic: number): void
  /** Whatever was taken is no longer wanted: all is read anew. */
  clear(): void
}

/** What a stream says of one topic, beside its messages. */
export interface TopicContents {
  /** Without it there is no such topic, and its messages belong to nobody. It may come behind them. */
  state: NamedState | undefined
  /** What `settings.json` held; undefined if there was none. */
  settings: Buffer | undefined
  /** The last checkpoint of each channel. */
  readonly channels: Map<string, Buffer>
}

/**
 * Puts together what the next owner of a stream finds in it: the last word on each topic and channel, and every message.
 *
 * An entry whose first part was purged comes as if it were whole. So each body is checked by what it holds, and is
 * passed over if it is none.
 */
export class Contents {
  /** The epochs of the topics of which a message was read. */
  readonly withMessages = new Set<number>()
  readonly #sink: BatchSink
  readonly #header = emptyBatchHeader()
  #joiner = new EntryJoiner()
  readonly #topics = new Map<number, TopicContents>()

  constructor(sink: BatchSink) {
    this.#sink = sink
  }

  /**
   * By epoch. Of two with the same name the older one was deleted, and its owner died before it could say so: a topic that
   * is made may overtake the end of another.
   */
  get topics(): ReadonlyMap<number, TopicContents> {
    return this.#topics
  }

  /**
   * Begins again, from the first record that is left.
   *
   * This is necessary when a purge took what was to be read next. Otherwise a channel would come back whose making was
   * read, and whose end was purged.
   */
  clear(): void {
    this.#topics.clear()
    this.withMessages.clear()
    this.#joiner = new EntryJoiner()
    this.#sink.clear()
  }

  /** Takes the records in their order. */
  take(number: number, record: HomeRecord): void {
    for (const entry of this.#joiner.take(number, record)) this.#takeEntry(entry)
  }

  #takeEntry({ kind, topic, body }: WholeEntry): void {
    switch (kind) {
      case ENTRY.batch:
        this.#takeBatch(topic, body)
        break
      case ENTRY.topic:
        this.#takeState(topic, body)
        break
      case ENTRY.settings:
        // The record's bytes are lent.
        if (areSettings(body)) this.#topic(topic).settings = Buffer.from(body)
        break
      case ENTRY.channel:
        this.#takeChannel(topic, body)
        break
      case ENTRY.channelGone:
        this.#dropChannel(topic, body.toString('latin1'))
        break
      case ENTRY.topicGone:
        this.#topics.delete(topic)
        this.#sink.drop(topic)
        break
      default:
      // Owner records say nothing of topics. Other kinds come with a format that this version does not adopt.
    }
  }

  #takeBatch(topic: number, batch: Buffer): void {
    const header = this.#header
    if (batch.length < BATCH_HEADER_BYTES || !readBatchHeader(batch, 0, header)) return
    if (batch.length !== BATCH_HEADER_BYTES + header.framesBytes) return
    if (!isBatchSound(batch, 0, header)) return
    this.withMessages.add(topic)
    this.#sink.take(topic, batch, header)
  }

  #takeState(topic: number, body: Buffer): void {
    const state = decodeState(body)
    if (state?.epoch === topic) this.#topic(topic).state = state
  }

  #takeChannel(topic: number, body: Buffer): void {
    const end = 1 + (body[0] ?? 0)
    const checkpoint = body.subarray(end)
    if (!isCheckpoint(checkpoint)) return
    // The record's bytes are lent.
    this.#topic(topic).channels.set(body.toString('latin1', 1, end), Buffer.from(checkpoint))
  }

  #dropChannel(topic: number, name: string): void {
    const contents = this.#topic(topic)
    contents.channels.delete(name)
    const { state } = contents
    if (state === undefined) return
    // A channel that the state names and that has no checkpoint would be made again, as one that was damaged.
    contents.state = { ...state, channels: state.channels.filter((known) => known !== name) }
  }

  #topic(epoch: number): TopicContents {
    let topic = this.#topics.get(epoch)
    if (topic === undefined) {
      topic = { state: undefined, settings: undefined, channels: new Map() }
      this.#topics.set(epoch, topic)
    }
    return topic
  }
}
