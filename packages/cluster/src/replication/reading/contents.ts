import {
  isValidSettingsFile,
  BATCH_HEADER_BYTES,
  type BatchHeader,
  continuesCheckpoint,
  decodeState,
  emptyBatchHeader,
  isBatchValid,
  isCheckpoint,
  type NamedState,
  readBatchHeader,
} from '@tsq/broker'

import { EntryJoiner, type CompleteEntry } from '../record/entries.ts'
import { ENTRY, type StreamRecord } from '../record/record.ts'

/** Receives the messages of a stream while it is read. */
export interface BatchSink {
  /**
   * Takes a batch of the topic with that epoch. Messages that were copied forward arrive again, in different batches.
   *
   * @param batch complete, in segment format. It and `header` are valid only during the call.
   */
  take(topic: number, batch: Buffer, header: BatchHeader): void
  /** Discards the topic's batches. */
  drop(topic: number): void
  /** Discards all batches, because reading restarts. */
  clear(): void
}

/** The metadata of one topic in a stream. */
export interface TopicContents {
  /** May arrive after the topic's messages. If it never does, the topic does not exist and its messages are dropped. */
  state: NamedState | undefined
  /** The content of `settings.json`; undefined if there was none. */
  settings: Buffer | undefined
  /** The last checkpoint of each channel. */
  readonly channels: Map<string, Buffer>
  /** The frames of changes that follow it, if any. */
  readonly changes: Map<string, Buffer[]>
}

/**
 * Replays a stream's records: collects the latest state of each topic and channel, and passes every message to the sink.
 *
 * An entry whose first fragment was purged looks complete. So each body is validated, and skipped if it is invalid.
 */
export class Contents {
  /** The epochs of the topics of which a message was read. */
  readonly withMessages = new Set<number>()
  readonly #sink: BatchSink
  readonly #header = emptyBatchHeader()
  #joiner = new EntryJoiner()
  readonly #topics = new Map<number, TopicContents>()
  /** Each term and each purge repeats the state and settings of idle topics. Comparing is far cheaper than decoding. */
  readonly #encodings = new WeakMap<NamedState, Buffer>()

  constructor(sink: BatchSink) {
    this.#sink = sink
  }

  /**
   * By epoch. If two have the same name, the older one was deleted and the owner died before recording that: a topic's creation
   * can overtake another's deletion.
   */
  get topics(): ReadonlyMap<number, TopicContents> {
    return this.#topics
  }

  /**
   * Resets the state in order to restart from the first remaining record.
   *
   * This is needed when a purge has removed the next record. Otherwise a channel whose creation was read and whose deletion was
   * purged would reappear.
   */
  clear(): void {
    this.#topics.clear()
    this.withMessages.clear()
    this.#joiner = new EntryJoiner()
    this.#sink.clear()
  }

  /** Must be called in record order. */
  take(number: number, record: StreamRecord): void {
    for (const entry of this.#joiner.take(number, record)) this.#takeEntry(entry)
  }

  #takeEntry({ kind, topic, body }: CompleteEntry): void {
    switch (kind) {
      case ENTRY.batch:
        this.#takeBatch(topic, body)
        break
      case ENTRY.topic:
        this.#takeState(topic, body)
        break
      case ENTRY.settings:
        this.#takeSettings(topic, body)
        break
      case ENTRY.channel:
        this.#takeChannel(topic, body)
        break
      case ENTRY.channelChanges:
        this.#takeChanges(topic, body)
        break
      case ENTRY.channelGone:
        this.#dropChannel(topic, body.toString('latin1'))
        break
      case ENTRY.topicGone:
        this.#topics.delete(topic)
        this.#sink.drop(topic)
        break
      default:
      // Owner records do not affect topics. A newer release adds only kinds that may be skipped, or raises the format.
    }
  }

  #takeBatch(topic: number, batch: Buffer): void {
    const header = this.#header
    if (batch.length < BATCH_HEADER_BYTES || !readBatchHeader(batch, 0, header)) return
    if (batch.length !== BATCH_HEADER_BYTES + header.framesBytes) return
    if (!isBatchValid(batch, 0, header)) return
    this.withMessages.add(topic)
    this.#sink.take(topic, batch, header)
  }

  #takeSettings(topic: number, body: Buffer): void {
    if (this.#topics.get(topic)?.settings?.equals(body) === true) return
    // Copied, because the record's buffer is reused.
    if (isValidSettingsFile(body)) this.#topic(topic).settings = Buffer.from(body)
  }

  #takeState(topic: number, body: Buffer): void {
    const known = this.#topics.get(topic)?.state
    if (known !== undefined && this.#encodings.get(known)?.equals(body) === true) return
    const state = decodeState(body)
    if (state?.epoch !== topic) return
    this.#topic(topic).state = state
    this.#encodings.set(state, Buffer.from(body))
  }

  #takeChannel(topic: number, body: Buffer): void {
    const end = 1 + (body[0] ?? 0)
    const checkpoint = body.subarray(end)
    if (!isCheckpoint(checkpoint)) return
    const name = body.toString('latin1', 1, end)
    const { channels, changes } = this.#topic(topic)
    // Copied, because the record's buffer is reused.
    channels.set(name, Buffer.from(checkpoint))
    changes.delete(name)
  }

  /** Skips changes whose predecessor was purged or never written. A whole checkpoint follows in both cases. */
  #takeChanges(topic: number, body: Buffer): void {
    const end = 1 + (body[0] ?? 0)
    const name = body.toString('latin1', 1, end)
    const contents = this.#topics.get(topic)
    const frames = contents?.changes.get(name) ?? []
    const last = frames.at(-1) ?? contents?.channels.get(name)
    if (last === undefined || !continuesCheckpoint(last, body.subarray(end))) return
    frames.push(Buffer.from(body.subarray(end)))
    contents!.changes.set(name, frames)
  }

  #dropChannel(topic: number, name: string): void {
    const contents = this.#topic(topic)
    contents.channels.delete(name)
    contents.changes.delete(name)
    const { state } = contents
    if (state === undefined) return
    // A channel that is listed in the state but has no checkpoint would be treated as damaged and recreated.
    contents.state = { ...state, channels: state.channels.filter((known) => known !== name) }
  }

  #topic(epoch: number): TopicContents {
    let topic = this.#topics.get(epoch)
    if (topic === undefined) {
      topic = { state: undefined, settings: undefined, channels: new Map(), changes: new Map() }
      this.#topics.set(epoch, topic)
    }
    return topic
  }
}
