import assert from 'node:assert/strict'

import { DaemonProcess, type Random, scriptOf } from '@tsq/testing'

const FOLLOWS_PER_REQUEST = 2_500

interface ChannelCounts {
  readonly depth: number
  readonly in_flight_count: number
  readonly deferred_count: number
}

/** An nsqd and the feeds service that uses it. Both restart on the same ports. */
export class Processes {
  readonly #folder: string
  readonly #nsqdPort: number
  readonly #feedsPort: number
  readonly #ackAfter: string
  readonly #feedsFlags: readonly string[]
  #nsqd: DaemonProcess | undefined
  #feeds: DaemonProcess | undefined

  constructor(
    folder: string,
    ports: readonly [nsqd: number, feeds: number],
    ackAfter: string,
    feedsFlags: readonly string[],
  ) {
    this.#folder = folder
    this.#nsqdPort = ports[0]
    this.#feedsPort = ports[1]
    this.#ackAfter = ackAfter
    this.#feedsFlags = feedsFlags
  }

  get url(): string {
    return `http://127.0.0.1:${this.#feedsPort}/api/v1.0`
  }

  get output(): string {
    return `${this.#nsqd?.output}\n${this.#feeds?.output}`
  }

  /** The feeds service, once started. */
  get feeds(): DaemonProcess {
    return this.#feeds!
  }

  async startNsqd(): Promise<void> {
    this.#nsqd = this.#start([
      'nsqd',
      `--tcp-address=127.0.0.1:${this.#nsqdPort}`,
      '--http-address=127.0.0.1:0',
      `--ack-after=${this.#ackAfter}`,
    ])
    await this.#nsqd.listening()
  }

  async startFeeds(): Promise<void> {
    this.#feeds = this.#start([
      'tsq',
      'feeds',
      `--http-address=127.0.0.1:${this.#feedsPort}`,
      `--nsqd-tcp-address=127.0.0.1:${this.#nsqdPort}`,
      ...this.#feedsFlags,
    ])
    await this.#feeds.listening()
  }

  #start([name = '', ...args]: readonly string[]): DaemonProcess {
    const command = [process.execPath, scriptOf(name), ...args]
    return new DaemonProcess([...command, `--data-path=${this.#folder}`], ['HTTP'])
  }

  /** Each of `timeline:0`, `timeline:1` … follows each of `user:0`, `user:1` … */
  async followAll(followers: number, authors: number): Promise<void> {
    const follows = Array.from({ length: followers * authors }, (_, at) => ({
      source: `timeline:${Math.floor(at / authors)}`,
      target: `user:${at % authors}`,
    }))
    while (follows.length > 0) {
      const body = JSON.stringify(follows.splice(0, FOLLOWS_PER_REQUEST))
      const { status } = await fetch(`${this.url}/follow_many/`, { method: 'POST', body })
      assert.equal(status, 201)
    }
  }

  /** Whether the feeds service has processed all its jobs. */
  async isIdle(): Promise<boolean> {
    const stats = await this.#nsqd!.get(
      '/stats?format=json&include_clients=false&include_mem=false',
    )
    const { topics } = JSON.parse(stats) as {
      readonly topics: readonly {
        readonly depth: number
        readonly channels: readonly ChannelCounts[]
      }[]
    }
    // Without a channel, messages wait in the topic.
    const pending = topics.flatMap(({ depth, channels }) => [
      depth,
      ...channels.map((one) => one.depth + one.in_flight_count + one.deferred_count),
    ])
    return pending.every((count) => count === 0)
  }

  /** Kills nsqd, feeds or both, and starts them again. */
  async restartSome(random: Random): Promise<void> {
    const which = random.between(0, 2)
    if (which !== 0) await this.killNsqd()
    if (which !== 1) await this.killFeeds()
    if (which !== 0) await this.startNsqd()
    if (which !== 1) await this.startFeeds()
  }

  async killNsqd(): Promise<void> {
    await this.#nsqd?.end('SIGKILL')
  }

  async killFeeds(): Promise<void> {
    await this.#feeds?.end('SIGKILL')
  }

  async stopFeeds(): Promise<void> {
    await this.#feeds?.stop()
  }
}
