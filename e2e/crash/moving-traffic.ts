// The data and the traffic for real power cuts: old, synced messages are dead-lettered, returned and replaced, while new
// ones are published and finished.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { Client, NsqdProcess, type Random, until } from '@tsq/testing'

export const CHANNEL = 'c'
/** How many old messages each topic has. */
const OLD_COUNT = 600
const WAIT = { timeoutMs: 60_000 }
const MOVED_TOPICS = ['failing', 'returned', 'replaced'] as const
/** The dead-letter topic that the traffic creates. Its first files may never be synced. */
export const NEW_TOPIC = `failing.${CHANNEL}.dead`

export type Load = 'light' | 'heavy'

/** A publish that was acknowledged. */
export interface Acknowledged {
  readonly name: string
  readonly atMs: number
}

const bodyOf = (name: string, bytes = 1_000): string => `${name} `.padEnd(bytes, '.')
const oldNames = (): string[] => Array.from({ length: OLD_COUNT }, (_, i) => `old-${i}`)

/** Fills a data path, and shuts its nsqd down. */
export async function prepare(dataPath: string, flags: readonly string[]): Promise<void> {
  await using nsqd = await NsqdProcess.start({ dataPath, flags: [...flags] })
  for (const topic of [...MOVED_TOPICS, 'history', 'orders']) await nsqd.createTopic(topic, CHANNEL)
  await nsqd.configureTopic('failing', { max_attempts: 1 })
  await nsqd.configureTopic('returned', { max_attempts: 1 })
  await nsqd.configureTopic('replaced', { dedupe_by: 'id', track_ids: 'yes' })
  await nsqd.configureTopic('history', { retain_for: '7d' })
  for (const name of oldNames()) {
    await nsqd.postOk(`/pub?topic=replaced&id=${name}`, bodyOf(name))
  }
  const bodies = oldNames().map((name) => bodyOf(name))
  for (const topic of ['failing', 'returned', 'history'])
    await nsqd.postOk(`/mpub?topic=${topic}`, bodies.join('\n'))
  await drain(nsqd, 'history', CHANNEL)
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('returned', CHANNEL, OLD_COUNT)
  for (const { id } of await client.take(OLD_COUNT)) client.command(`REQ ${id} 0`)
  await nsqd.drained('returned', CHANNEL)
  await nsqd.end('SIGTERM')
}

/** Runs until its requests fail, as they do after a power cut. */
export class Traffic {
  readonly acknowledged: Acknowledged[] = []
  /** How many moves of each kind have begun. */
  readonly moves = { failed: 0, returned: 0, replaced: 0 }
  readonly ended: Promise<unknown>
  readonly #nsqd: NsqdProcess
  readonly #random: Random
  readonly #pauseMs: number
  #isStopped = false

  constructor(nsqd: NsqdProcess, load: Load, random: Random) {
    this.#nsqd = nsqd
    this.#random = random
    this.#pauseMs = load === 'light' ? 50 : 5
    const publishers = load === 'light' ? ['lone'] : ['a', 'b', 'c', 'd']
    this.ended = Promise.all(
      [
        ...publishers.map((name) => this.#publish(name, load === 'light' ? 2 : 0)),
        this.#finish(),
        this.#fail(),
        this.#return(),
        this.#replace(),
      ].map((work) => work.catch((error: unknown) => assert.ok(this.#isStopped, error as Error))),
    )
  }

  /** From now on, requests may fail. */
  expectCut(): void {
    this.#isStopped = true
  }

  async #publish(publisher: string, pauseMs: number): Promise<void> {
    using client = await Client.open(this.#nsqd.tcpAddress)
    for (let i = 0; ; i++) {
      const name = `${publisher}-${i}`
      const body = bodyOf(name, this.#random.pick([20, 200, 1_500]))
      assert.equal(await client.publish('orders', body), 'OK')
      this.acknowledged.push({ name, atMs: performance.now() })
      if (pauseMs > 0) await sleep(pauseMs)
    }
  }

  /** Keeps the checkpoint of a channel with history changing. */
  async #finish(): Promise<void> {
    using client = await Client.open(this.#nsqd.tcpAddress)
    await client.subscribe('history', CHANNEL, 1)
    for (;;) {
      await this.#nsqd.publish('history', bodyOf('new'))
      client.finish((await client.take(1))[0]!)
      await sleep(this.#pauseMs)
    }
  }

  async #fail(): Promise<void> {
    using client = await Client.open(this.#nsqd.tcpAddress)
    await client.subscribe('failing', CHANNEL, 1)
    for (; this.moves.failed < OLD_COUNT; this.moves.failed++) {
      client.command(`REQ ${(await client.take(1))[0]!.id} 0`)
      await sleep(this.#pauseMs)
    }
  }

  async #return(): Promise<void> {
    const limit = 1_000 / this.#pauseMs
    while (this.moves.returned < OLD_COUNT) {
      this.moves.returned += limit
      await this.#nsqd.postOk(`/dead/return?topic=returned&channel=${CHANNEL}&limit=${limit}`, '')
    }
  }

  async #replace(): Promise<void> {
    for (;;) {
      const name = `old-${this.moves.replaced++ % OLD_COUNT}`
      const path = `/message/replace?topic=replaced&publish_id=${name}`
      await this.#nsqd.postOk(path, JSON.stringify({ body: bodyOf(name) }))
      await sleep(this.#pauseMs)
    }
  }
}

/** Finishes all messages of a channel, if it exists, and returns their names. */
async function drain(nsqd: NsqdProcess, topic: string, channel: string): Promise<string[]> {
  if ((await nsqd.topic(topic)) === undefined) return []
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe(topic, channel, 2_500)
  const names: string[] = []
  const isDrained = async (): Promise<boolean> => {
    for (const message of await client.take(client.messages.length)) {
      names.push(message.text.split(' ')[0]!)
      client.finish(message)
    }
    return nsqd.isDrained(topic, channel)
  }
  await until(`${topic}/${channel} is drained`, isDrained, WAIT)
  return names
}

/** @throws unless every old message is in its channel or a dead letter, and these new ones are in theirs. */
export async function verifyNoneLost(
  nsqd: NsqdProcess,
  published: readonly string[],
): Promise<void> {
  const verify = async (topic: string, expected: readonly string[]): Promise<void> => {
    const dead = await drain(nsqd, `${topic}.${CHANNEL}.dead`, 'kept')
    const found = new Set([...dead, ...(await drain(nsqd, topic, CHANNEL))])
    const lost = expected.filter((name) => !found.has(name))
    assert.equal(lost.length, 0, `${topic} has lost ${lost.length} messages, first ${lost[0]}`)
  }
  await Promise.all([
    ...MOVED_TOPICS.map((topic) => verify(topic, oldNames())),
    verify('orders', published),
  ])
}

/** @throws if a message comes back that was finished before the traffic began. */
export async function verifyStillFinished(nsqd: NsqdProcess): Promise<void> {
  const again = (await drain(nsqd, 'history', CHANNEL)).filter((name) => name !== 'new')
  assert.equal(again.length, 0, `${again.length} finished messages were delivered again`)
}
