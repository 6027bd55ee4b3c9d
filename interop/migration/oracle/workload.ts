// A seeded workload for nsqd 1.3.0. The seed fixes the flags and the operations. What NSQ has
// written when it stops also depends on its own timing, so any outcome is a valid input.

import { setTimeout as sleep } from 'node:timers/promises'

import { Client, type NsqdProcess, type Random } from '@tsq/testing'

import { startNsq } from './nsq.ts'

const TOPICS = ['orders', 'Events.v2']
const CHANNELS = ['billing', 'audit', 'Mail']
const HOUR_MS = 3_600_000

/** Runs NSQ on the data path up to three times. Returns whether the last run was killed. */
export async function runWorkload(dataPath: string, random: Random): Promise<boolean> {
  const flags = [
    `--max-bytes-per-file=${random.pick([500, 2_000, 20_000])}`,
    ...random.pick([['--mem-queue-size=0'], ['--mem-queue-size=0'], ['--mem-queue-size=7'], []]),
    ...random.pick([['--sync-every=10'], []]),
  ]
  const kills = Array.from({ length: random.between(1, 3) }, () => random.chance(0.4))
  // After a kill NSQ may overwrite a file from its start. With bodies of different sizes that
  // damages the file, and tsq deliberately reads more of a damaged file than NSQ does.
  const maxPadding = kills.slice(0, -1).includes(true) ? 0 : 120
  let count = 0
  const nextBody = (): string => `<${count++}>`.padEnd(20 + random.between(0, maxPadding), '.')
  let wasKilled = false
  for (const isKilled of kills) {
    await using nsq = await startNsq(dataPath, flags)
    using run = new Run(nsq, random, nextBody)
    await nsq.createTopic('orders', 'billing', 'audit')
    for (let steps = random.between(10, 40); steps > 0; steps--) await run.step()
    const { signal } = await (isKilled ? nsq.end('SIGKILL') : nsq.stop())
    wasKilled = signal === 'SIGKILL'
  }
  return wasKilled
}

/** The clients of one NSQ process. */
class Run implements Disposable {
  readonly #nsq: NsqdProcess
  readonly #random: Random
  readonly #nextBody: () => string
  readonly #consumers: Client[] = []

  constructor(nsq: NsqdProcess, random: Random, nextBody: () => string) {
    this.#nsq = nsq
    this.#random = random
    this.#nextBody = nextBody
  }

  async step(): Promise<void> {
    const random = this.#random
    const topic = random.pick(TOPICS)
    const channel = random.pick(CHANNELS)
    const verb = random.pick(['create', 'pause', 'unpause', 'unpause', 'empty', 'delete'])
    const bodies = (max: number): string[] =>
      Array.from({ length: random.between(1, max) }, this.#nextBody)
    const operation = random.weighted<() => unknown>([
      [5, () => this.#nsq.postOk(`/mpub?topic=${topic}`, bodies(60).join('\n'))],
      // One at a time, so that readers keep up. That is when NSQ renames files to `.bad`.
      [4, () => this.#nsq.publish(topic, ...bodies(12))],
      [1, () => this.#nsq.postOk(`/pub?topic=${topic}&defer=${HOUR_MS}`, this.#nextBody())],
      [3, () => this.#consume(topic, channel)],
      [1, () => this.#consumers.shift()?.close()],
      // The topic or channel need not exist.
      [5, () => this.#nsq.post(`/channel/${verb}?topic=${topic}&channel=${channel}`)],
      [2, () => this.#nsq.post(`/topic/${verb}?topic=${topic}`)],
      [1, () => sleep(10)],
    ])
    await operation()
  }

  /** Adds a consumer that answers some messages, and then leaves the next ones in flight. */
  async #consume(topic: string, channel: string): Promise<void> {
    const answers = this.#random.pick([5, 40, Infinity])
    const requeuesEvery = this.#random.pick([3, 11, Infinity])
    const delayMs = this.#random.pick([0, HOUR_MS])
    const client = await Client.open(this.#nsq.tcpAddress)
    this.#consumers.push(client)
    let seen = 0
    client.onMessage = ({ id }): void => {
      seen += 1
      if (seen > answers) return
      client.command(seen % requeuesEvery === 0 ? `REQ ${id} ${delayMs}` : `FIN ${id}`)
    }
    await client.request('IDENTIFY', '{"output_buffer_size":-1}')
    await client.subscribe(topic, channel, this.#random.pick([1, 20]))
  }

  [Symbol.dispose](): void {
    for (const client of this.#consumers) client.close()
  }
}
