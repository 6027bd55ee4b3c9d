// Plays the same operations on two brokers, of which one is restarted and killed between them. Both
// must give the same answers and deliveries, and neither may deliver what was cancelled or replaced.

import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'

import { type ChannelName, withHeaders } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { doAll } from '../../src/base/steps.ts'
import { parsePosition, previewSeek, resolvePosition } from '../../src/history/positions.ts'
import { locateMessage } from '../../src/peek/locate.ts'
import { readContent, resolvePublishId } from '../../src/peek/publish-id.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { promoteMessage } from '../../src/topic/promoting.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { listAll } from '../support/pages.ts'
import { add, AFTER, replace, REUSE } from './jobs.ts'

const STEPS = 60
/** Each step takes this long, so that checkpoints are written and no id is near the end of its window. */
const STEP_MS = 2_000
const IDS = ['a', 'b', 'c', 'd']
const SETTINGS: readonly Record<string, unknown>[] = [
  ...['id', 'json:/id', 'json:/id', 'off'].map((value) => ({ dedupe_by: value })),
  ...['5s', '21s', '601s'].map((value) => ({ dedupe_for: value })),
  ...[1_000, 5_000].map((value) => ({ dedupe_count: value })),
  ...[true, true, false].map((value) => ({ track_ids: value })),
]

/** One broker, and the operations on it. Each returns what a client would be told. */
class Player {
  broker: MemoryBroker
  readonly #random: Random
  /** The message ids of the stored messages, by body. They differ between the two brokers. */
  readonly #stored = new Map<string, string>()
  readonly #removed = new Set<string>()
  #count = 0
  /** Whether the log has a message for one channel, which a seek counts for all. */
  #hasReturned = false

  constructor(seed: number) {
    const random = new Random(seed)
    this.#random = random
    const keys = random.pick([{}, {}, { order_by: 'json:/id' }])
    const settings = { dedupe_by: 'id', dedupe_for: '21s', retain_for: '1h', ...keys }
    this.broker = withSettings(
      { ...settings, track_ids: random.chance(0.7) },
      {
        ackAfter: random.pick(['write', 'fsync'] as const),
        maxBytesPerFile: random.pick([600, 1e6]),
      },
    )
    this.broker.channel('t', 'c')
  }

  async step(): Promise<unknown> {
    const random = this.#random
    const { t } = this.broker
    const id = random.pick(IDS)
    const name = random.pick(['c', 'c', 'd']) as ChannelName
    const channel = t.channels.get(name)
    const [what, run] = random.weighted<[string, () => unknown]>([
      [8, ['add', () => this.#add(id)]],
      [4, ['replace', () => this.#replace(id)]],
      [1, ['replace a run', () => this.#replaceRun()]],
      [4, ['cancel', () => this.#cancel()]],
      [3, ['promote', () => this.#promote(channel?.name)]],
      [1, ['cancel by header', () => this.#cancelByHeader(id)]],
      [1, ['return', () => this.#return(id)]],
      [4, ['consume', () => channel && this.#consume(name)]],
      [4, ['move', () => this.#move(name)]],
      [1, ['empty channel', () => channel && t.emptyChannel(channel)]],
      [1, ['empty topic', () => t.empty()]],
      [
        2,
        [
          'delete channel',
          () => t.deleteChannel(name === 'c' ? ('d' as ChannelName) : this.broker.c.name),
        ],
      ],
      [2, ['pause', () => t.setPaused(random.chance(0.3))]],
      [3, ['set', () => this.#set(random.pick(SETTINGS))]],
    ])
    const answer = run()
    this.broker.channel('t', 'c')
    for (let half = 0; half < 2; half++) {
      this.broker.pass(STEP_MS / 2)
      await turn()
    }
    return [what, id, name, await answer]
  }

  /** Everything that can be asked without changing anything. */
  observe(): unknown {
    const { t } = this.broker
    const listed = listAll(this.broker, {}).toSorted()
    for (const body of listed) assert.ok(!this.#removed.has(body), `${body} is listed`)
    const counts = [...t.channels.values()].map(({ name, own }) => `${name} ${own.pendingCount}`)
    const found = IDS.map((id) => this.#find(id))
    return { found, listed, counts: counts.toSorted(), depth: t.stats().depth }
  }

  #find(id: string): { body: string | undefined; isPending: boolean } | undefined {
    const { t, clock } = this.broker
    const [found] = resolvePublishId(t, id)
    if (found === undefined) return undefined
    const states = [...locateMessage(t, found, clock.wallMs())!.channels.values()]
    const isPending = states.some(({ state }) => state !== 'finished')
    return { body: readContent(t, found)?.body.toString(), isPending }
  }

  #set(settings: Record<string, unknown>): unknown {
    this.broker.t.changeSettings(settings)
    return settings
  }

  #store<T>(id: string, publish: (body: string, delayMs: number) => T): [string, T, boolean] {
    const { t } = this.broker
    const body = `{"id":"${id}","n":${++this.#count}}`
    const sequence = t.endSequence
    const result = publish(body, this.#random.pick([0, 0, 3_000, 900_000]))
    if (t.endSequence > sequence) this.#stored.set(body, t.intake.idOf(sequence))
    return [body, result, this.#stored.has(body)]
  }

  #add(id: string): unknown {
    const headers = this.#random.pick([undefined, { '##id': id }, { '##id': id, ...REUSE }])
    return this.#store(id, (body, delayMs) => {
      this.broker.publish('t', body, delayMs, headers)
      return [delayMs, headers]
    })
  }

  #return(id: string): unknown {
    const { t, c } = this.broker
    this.#hasReturned = true
    return this.#store(id, (body) => {
      const message = withHeaders(Buffer.from(`{"##id":"${id}"}`), Buffer.from(body))
      t.intake.publishFor(c.name, message, true, true)
    })
  }

  /** Notes that an id's pending message is about to be removed. Returns false without `track_ids`. */
  #supersede(id: string): boolean {
    if (this.broker.t.intake.tracked === undefined) return false
    const found = this.#find(id)
    if (found?.isPending === true) this.#removed.add(found.body!)
    return true
  }

  #replace(id: string): unknown {
    if (!this.#supersede(id)) return undefined
    return this.#store(id, (body, delayMs) => replace(this.broker, id, body, delayMs, AFTER))
  }

  /** The runs fail, so that only those remain that were not replaced. */
  #replaceRun(): unknown {
    const consumer = this.broker.consume()
    this.broker.run()
    consumer.setReady(0)
    const id = this.#random.pick(IDS)
    const header = this.#random.pick(['##replace', '##cancel', undefined])
    const { intake } = this.broker.t
    // A cancellation may come too late for a run.
    const answer =
      header === undefined || intake.tracked === undefined
        ? this.#replace(id)
        : [
            header,
            add(this.broker, id, `{"id":"${id}","n":${++this.#count}}`, 0, {
              [header]: `${this.#count}`,
            }),
          ]
    this.broker.run()
    consumer.leave()
    return answer
  }

  #cancelByHeader(id: string): unknown {
    return this.#supersede(id) && add(this.broker, id, '-', 0, { '##cancel': `${++this.#count}` })
  }

  async #cancel(): Promise<unknown> {
    if (this.#stored.size === 0) return undefined
    const [body, id] = this.#random.pick([...this.#stored].slice(-6))
    const result = await cancelMessage(this.broker.t, id)
    if (result !== undefined && result.cancelled.length > 0) this.#removed.add(body)
    return [body, result?.cancelled.toSorted(), result?.late.toSorted()]
  }

  async #promote(only: ChannelName | undefined): Promise<unknown> {
    if (this.#stored.size === 0) return undefined
    const [body, id] = this.#random.pick([...this.#stored].slice(-6))
    const result = await promoteMessage(this.broker.t, id, only, `${++this.#count}`)
    return [body, typeof result === 'object' ? result.toSorted() : result]
  }

  #consume(name: string): string[] {
    const consumer = this.broker.consume(name)
    do this.broker.run()
    while (consumer.finishAll().length > 0)
    consumer.leave()
    const bodies = consumer.deliveries.map(({ body }) => body)
    for (const body of bodies) assert.ok(!this.#removed.has(body), `${body} is delivered`)
    return bodies.toSorted()
  }

  /** Seeks a channel, or creates it at a position. */
  #move(name: ChannelName): unknown {
    const { t, clock } = this.broker
    const text = this.#random.pick(['beginning', 'beginning', '15s', 'end', 'channel:c'])
    const channel = t.channels.get(name)
    const keepsUnread = this.#random.chance(0.3) && channel !== undefined && text !== 'channel:c'
    const found = doAll(resolvePosition(t, parsePosition(text, clock.wallMs())!))!
    const start = keepsUnread ? found.keepingUnread(name) : found
    const { messages, skipped } = previewSeek(t, start, name)
    if (channel === undefined) t.channel(name, start)
    else t.seekChannel(channel, start)
    this.broker.run()
    if (!this.#hasReturned)
      assert.equal(messages, t.channel(name).own.pendingCount, 'the count of a seek')
    return { text, keepsUnread, messages, skipped }
  }
}

export async function compareWithRestarts(seed: number): Promise<void> {
  const [steady, restarted] = [new Player(seed), new Player(seed)]
  const random = new Random(seed + 1)
  const chance = random.pick([0.1, 0.5])
  const steps: string[] = []
  try {
    for (let step = 0; step < STEPS; step++) {
      const answer = await steady.step()
      steps.push(JSON.stringify(answer))
      assert.deepEqual(await restarted.step(), answer)
      if (random.chance(chance)) {
        const isKilled = random.chance(0.5)
        steps.push(isKilled ? 'kill' : 'restart')
        restarted.broker = isKilled ? restarted.broker.afterKill() : await restarted.broker.reopen()
        restarted.broker.run()
      }
      assert.deepEqual(restarted.observe(), steady.observe())
    }
  } catch (cause) {
    throw new Error(`seed ${seed}, after:\n${steps.join('\n')}`, { cause })
  }
}
