import assert from 'node:assert/strict'

import type { AckAfter } from '../../src/log/context.ts'
import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { STATE_FILE } from '../../src/storage/topic-folder.ts'
import { decodeState, HEADERS_FORMAT } from '../../src/storage/stored-state.ts'
import { DATA_PATH, ManualBroker } from '../support/manual-broker.ts'
import type { Observations, ObservedChannel, ObservedTopic } from './observations.ts'
import type { RecordingFiles } from '../support/recording-files.ts'
import type { Consumer } from '../support/consumer.ts'

/** All deferred messages of these tests are due by then, and none in flight has timed out. */
const DRAIN_MS = 30_000

/** Shared, since the first touch of fresh memory would take most of the time. */
const pool = new ChunkPool(64 * 1024 * 1024)

/** Marks the body of a message with headers. */
export const HEADERS_MARK = ' with headers'

export type Crash = 'kill' | 'power cut'

/** Starts a broker on the files left by a crash, and checks it against the observations. */
export class RecoveryCheck {
  readonly #crash: Crash
  readonly #observed: Observations
  readonly #files: RecordingFiles
  readonly #ackAfter: AckAfter
  readonly #broker: ManualBroker
  readonly #consumers = new Map<string, Consumer>()

  /** @throws if no broker can be opened. */
  constructor(
    crash: Crash,
    observed: Observations,
    files: RecordingFiles,
    options: Partial<BrokerOptions> & { readonly ackAfter: AckAfter },
    wallMs: number,
  ) {
    this.#crash = crash
    this.#observed = observed
    this.#files = files
    this.#ackAfter = options.ackAfter
    this.#broker = new ManualBroker(files, options, new ManualClock(wallMs), undefined, pool)
  }

  /** Whether all completed metadata changes must have survived: topics, channels and pauses. */
  get #keepsMetadata(): boolean {
    return this.#crash === 'kill' || this.#ackAfter === 'fsync'
  }

  /** @param isKept whether an acknowledged message must have survived. */
  check(isKept: (body: string) => boolean, alsoPublishes: boolean): void {
    this.#checkWarnings()
    if (this.#keepsMetadata) this.#checkMetadata()
    this.#consumeAll()
    this.#checkFormats()
    for (const topic of this.#observed.topics.values()) {
      for (const channel of topic.channels.values()) this.#checkChannel(topic, channel, isKept)
    }
    if (alsoPublishes) this.#checkNewMessage()
    // Frees its memory.
    for (const topic of this.#broker.list()) topic.own.exit()
  }

  /** A process crash damages nothing. A power cut leaves gaps in unsynced data. */
  #checkWarnings(): void {
    if (!this.#keepsMetadata) return
    // Deleted files may partly reappear.
    const names = [...this.#observed.topics.keys()]
    // A damaged checkpoint is missing for the instant in which it is replaced.
    const known = this.#observed.damageWarnings.flatMap((note) => [
      note,
      note.replace(/(checkpoint of channel\(\w+\) is) damaged/, '$1 missing'),
    ])
    const newWarnings = this.#broker.notes.filter(
      (note) =>
        !known.includes(note) &&
        names.some((name) => note.includes(`/${name}/`) || note.includes(`(${name})`)),
    )
    const isKill = this.#crash === 'kill'
    const isIntact = isKill && !this.#observed.hasGaps
    const damageWarnings = isIntact
      ? / (?:is|are) (?:damaged|missing)|skipped/
      : / is (?:damaged|missing)/
    assert.deepEqual(
      newWarnings.filter((note) => damageWarnings.test(note)),
      [],
    )
  }

  #checkMetadata(): void {
    const { topics, changing } = this.#observed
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
      if (this.#crash === 'kill')
        assert.equal(names.size, topic.channels.size, 'unexpected channels')
    }
    if (this.#crash !== 'kill') return
    for (const { name } of this.#broker.list()) {
      assert.ok(topics.has(name) || changing.has(name), `${name} was deleted`)
    }
  }

  #consumeAll(): void {
    const broker = this.#broker
    for (const topic of broker.list()) {
      topic.setPaused(false)
      for (const channel of topic.channels.values()) {
        if (channel.isPaused) topic.setChannelPaused(channel, false)
        const key = `${topic.name}/${channel.name}`
        this.#consumers.set(key, broker.subscribe(topic.name, channel.name))
      }
    }
    broker.run()
    broker.advance(DRAIN_MS)
    for (const [key, { deliveries }] of this.#consumers) {
      const name = key.slice(0, key.indexOf('/'))
      const topic = this.#observed.topics.get(name)
      const isSame = this.#crash === 'kill' && !this.#observed.changing.has(name)
      const published = isSame ? topic?.bodies : this.#observed.bodies.get(name)
      for (const { id, body } of deliveries) {
        assert.ok(published?.has(body), `${key}: was never published: ${abbreviate(body)}`)
        if (!this.#keepsMetadata) continue
        assert.equal(this.#observed.ids.get(id) ?? body, body, `${key}: two messages have id ${id}`)
      }
      const ids = new Set(deliveries.map(({ id }) => id))
      assert.equal(ids.size, deliveries.length, `${key}: a message was delivered twice`)
    }
  }

  /** Every topic with headers has the format version that stops older releases from opening it. */
  #checkFormats(): void {
    for (const [key, { deliveries }] of this.#consumers) {
      const name = key.slice(0, key.indexOf('/'))
      if (!deliveries.some(({ body }) => body.includes(HEADERS_MARK))) continue
      const state = decodeState(this.#files.readWhole(`${DATA_PATH}/topics/${name}/${STATE_FILE}`))
      assert.equal(state?.version, HEADERS_FORMAT, `${key} has headers`)
    }
  }

  #checkChannel(
    topic: ObservedTopic,
    channel: ObservedChannel,
    isKept: (body: string) => boolean,
  ): void {
    const at = `${topic.name}/${channel.name}`
    const reader = this.#consumers.get(at)
    const bodies = new Set(reader?.deliveries.map(({ body }) => body))
    for (const body of channel.pending) {
      if (isKept(body)) assert.ok(bodies.has(body), `${at}: lost ${abbreviate(body)}`)
    }
    if (isCheckpointLost(this.#broker, topic.name, channel.name)) {
      assert.ok(!channel.hasSyncedFile, `${at}: lost its synced checkpoint`)
      return
    }
    const checkpointed = this.#crash === 'kill' ? channel.written : channel.synced
    for (const body of channel.settled.slice(0, checkpointed)) {
      assert.ok(!bodies.has(body), `${at}: ${abbreviate(body)} was finished before the checkpoint`)
    }
  }

  /** Checks that the broker accepts messages and gives them unused ids. */
  #checkNewMessage(): void {
    const topic = 'orders'
    const channel = 'billing'
    const reader =
      this.#consumers.get(`${topic}/${channel}`) ?? this.#broker.subscribe(topic, channel)
    assert.equal(this.#broker.publishAndRun(topic, 'new'), 'acknowledged')
    const { id, body } = reader.newest
    assert.equal(body, 'new')
    if (this.#keepsMetadata) assert.ok(!this.#observed.ids.has(id), `id ${id} was reused`)
    assert.ok(!this.#files.list(`${DATA_PATH}/topics`).some((name) => name.startsWith('+')))
  }
}

/** Whether a channel's checkpoint did not survive, so that the channel begins with the oldest message. */
export function isCheckpointLost({ notes }: ManualBroker, topic: string, channel: string): boolean {
  const text = `TOPIC(${topic}): checkpoint of channel(${channel}) is `
  return notes.some((note) => note.startsWith(text))
}

function abbreviate(body: string): string {
  return body.slice(0, 20)
}
