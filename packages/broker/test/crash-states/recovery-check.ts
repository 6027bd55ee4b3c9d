import assert from 'node:assert/strict'

import type { AckAfter } from '../../src/log/context.ts'
import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { BrokerOptions } from '../../src/options.ts'
import { decodeState, HEADERS_FORMAT, STATE_FILE } from '../../src/topic-folder.ts'
import { DATA_PATH, ManualBroker, type Reader } from '../support/broker.ts'
import type { Known, KnownChannel, KnownTopic } from './known.ts'
import type { RecordingFiles } from '../support/recording-files.ts'

/** All deferred messages of these tests are due by then, and none in flight has timed out. */
const LATER_MS = 30_000

/** Shared, since the first touch of fresh memory would take most of the time. */
const pool = new ChunkPool(64 * 1024 * 1024)

/** Marks the body of a message with headers. */
export const HEADERS_MARK = ' with headers'

export type Crash = 'kill' | 'power cut'

/** What the next process on the files must find after a crash. */
export class RecoveryCheck {
  readonly #crash: Crash
  readonly #known: Known
  readonly #files: RecordingFiles
  readonly #ackAfter: AckAfter
  readonly #broker: ManualBroker
  readonly #readers = new Map<string, Reader>()

  /** @throws if no broker can be opened. */
  constructor(
    crash: Crash,
    known: Known,
    files: RecordingFiles,
    options: Partial<BrokerOptions> & { readonly ackAfter: AckAfter },
    wallMs: number,
  ) {
    this.#crash = crash
    this.#known = known
    this.#files = files
    this.#ackAfter = options.ackAfter
    this.#broker = new ManualBroker(files, options, new ManualClock(wallMs), undefined, pool)
  }

  /** Whether all completed metadata changes must have survived: topics, channels and pauses. */
  get #keepsNames(): boolean {
    return this.#crash === 'kill' || this.#ackAfter === 'fsync'
  }

  get #keepsMessages(): boolean {
    return this.#ackAfter !== 'memory' && this.#keepsNames
  }

  /** @param isUsed whether to publish as well. */
  check(isUsed: boolean): void {
    this.#checkNotes()
    if (this.#keepsNames) this.#checkNames()
    this.#readAll()
    this.#checkFormats()
    for (const topic of this.#known.topics.values()) {
      for (const channel of topic.channels.values()) this.#checkChannel(topic, channel)
    }
    if (isUsed) this.#checkNewMessage()
    // Frees its memory.
    for (const topic of this.#broker.list()) topic.own.exit()
  }

  /** A process crash damages nothing. A power cut leaves gaps in unsynced data. */
  #checkNotes(): void {
    if (!this.#keepsNames) return
    // Deleted files may partly reappear.
    const names = [...this.#known.topics.keys()]
    const news = this.#broker.notes.filter(
      (note) =>
        !this.#known.damages.includes(note) &&
        names.some((name) => note.includes(`/${name}/`) || note.includes(`(${name})`)),
    )
    const isKill = this.#crash === 'kill'
    const isWhole = isKill && !this.#known.hasGaps
    const damages = isWhole ? / is (?:damaged|missing)|skipped/ : / is (?:damaged|missing)/
    const mayLoseCheckpoints = !isKill && !this.#files.disk.writesBeforeReplacing
    const unexpected = news.filter(
      (note) => damages.test(note) && !(mayLoseCheckpoints && note.includes('checkpoint')),
    )
    assert.deepEqual(unexpected, [])
  }

  #checkNames(): void {
    const { topics, changing } = this.#known
    for (const topic of topics.values()) {
      if (changing.has(topic.name)) continue
      const found = this.#broker.find(topic.name)
      assert.ok(found !== undefined, `topic ${topic.name} is gone`)
      assert.equal(found.isPaused, topic.isPaused, `${topic.name} is paused`)
      const names = new Map([...found.channels.values()].map((one) => [String(one.name), one]))
      for (const channel of topic.channels.values()) {
        const at = `${topic.name}/${channel.name}`
        assert.ok(names.has(channel.name), `channel ${at} is gone`)
        assert.equal(names.get(channel.name)!.isPaused, channel.isPaused, `${at} is paused`)
      }
      if (this.#crash === 'kill') assert.equal(names.size, topic.channels.size, 'more channels')
    }
    if (this.#crash !== 'kill') return
    for (const { name } of this.#broker.list()) {
      assert.ok(topics.has(name) || changing.has(name), `${name} was deleted`)
    }
  }

  #readAll(): void {
    const broker = this.#broker
    for (const topic of broker.list()) {
      topic.setPaused(false)
      for (const channel of topic.channels.values()) {
        if (channel.isPaused) topic.setChannelPaused(channel, false)
        const key = `${topic.name}/${channel.name}`
        this.#readers.set(key, broker.subscribe(topic.name, channel.name))
      }
    }
    broker.run()
    broker.advance(LATER_MS)
    for (const [key, { received }] of this.#readers) {
      const name = key.slice(0, key.indexOf('/'))
      const known = this.#known.topics.get(name)
      const isSame = this.#crash === 'kill' && !this.#known.changing.has(name)
      const published = isSame ? known?.bodies : this.#known.bodies.get(name)
      for (const { id, body } of received) {
        assert.ok(published?.has(body), `${key}: nobody published ${short(body)}`)
        if (!this.#keepsNames) continue
        assert.equal(this.#known.ids.get(id) ?? body, body, `${key}: two messages have id ${id}`)
      }
      const ids = new Set(received.map(({ id }) => id))
      assert.equal(ids.size, received.length, `${key}: a message came twice`)
    }
  }

  /** Every topic with headers has the format version that stops older releases from opening it. */
  #checkFormats(): void {
    for (const [key, { received }] of this.#readers) {
      const name = key.slice(0, key.indexOf('/'))
      if (!received.some(({ body }) => body.includes(HEADERS_MARK))) continue
      const state = decodeState(this.#files.readWhole(`${DATA_PATH}/topics/${name}/${STATE_FILE}`))
      assert.equal(state?.version, HEADERS_FORMAT, `${key} has headers`)
    }
  }

  #checkChannel(topic: KnownTopic, channel: KnownChannel): void {
    const at = `${topic.name}/${channel.name}`
    const reader = this.#readers.get(at)
    if (reader === undefined) return
    const bodies = new Set(reader.received.map(({ body }) => body))
    if (this.#keepsMessages) {
      for (const body of channel.owed) assert.ok(bodies.has(body), `${at}: lost ${short(body)}`)
    }
    if (isCheckpointLost(this.#broker, topic.name, channel.name)) return
    const known = this.#crash === 'kill' ? channel.written : channel.synced
    for (const body of channel.settled.slice(0, known)) {
      assert.ok(!bodies.has(body), `${at}: ${short(body)} was finished before the checkpoint`)
    }
  }

  /** Checks that the broker accepts messages and gives them unused ids. */
  #checkNewMessage(): void {
    const topic = 'orders'
    const channel = 'billing'
    const reader =
      this.#readers.get(`${topic}/${channel}`) ?? this.#broker.subscribe(topic, channel)
    const ticket = this.#broker.publish(topic, 'new')
    this.#broker.run()
    assert.equal(this.#broker.outcome(topic, ticket), 'acknowledged')
    const { id, body } = reader.received.at(-1)!
    assert.equal(body, 'new')
    if (this.#keepsNames) assert.ok(!this.#known.ids.has(id), `id ${id} is given again`)
    assert.ok(!this.#files.list(`${DATA_PATH}/topics`).some((name) => name.startsWith('+')))
  }
}

/** Whether a channel's checkpoint did not survive, so that the channel begins with the oldest message. */
export function isCheckpointLost({ notes }: ManualBroker, topic: string, channel: string): boolean {
  const text = `TOPIC(${topic}): checkpoint of channel(${channel}) is `
  return notes.some((note) => note.startsWith(text))
}

function short(body: string): string {
  return body.slice(0, 20)
}
