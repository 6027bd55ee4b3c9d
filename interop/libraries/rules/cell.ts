// What one cell of the table works with: a topic of its own, one language, and one call.

import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'

import { type NsqdProcess, TempFolder, until } from '@tsq/testing'
import { EventBus, type FoundJob, Queue } from 'tsq'

import {
  type Added,
  Caller,
  type Calls,
  type DriverConfig,
  type Fields,
  LANGUAGES,
  PATIENT,
  WorkerProcess,
} from '../driver.ts'
import { httpLibrary, nodeLibrary } from './callers.ts'

/** `http` is a program without a library. */
export const WAYS_IN = ['node', ...LANGUAGES, 'http'] as const
export type WayIn = (typeof WAYS_IN)[number]

export class Cell {
  readonly call: string
  readonly topic: string
  readonly nsqd: NsqdProcess
  readonly #t: TestContext
  readonly #wayIn: WayIn
  readonly #driver: readonly string[]
  #library: Calls | undefined
  #queue: Queue | undefined
  #bus: EventBus | undefined

  constructor(
    t: TestContext,
    nsqd: NsqdProcess,
    wayIn: WayIn,
    driver: readonly string[],
    call: string,
  ) {
    this.call = call
    this.topic = nsqd.uniqueTopicName()
    this.nsqd = nsqd
    this.#t = t
    this.#wayIn = wayIn
    this.#driver = driver
  }

  /** The language under test. */
  get library(): Calls {
    return (this.#library ??= this.#openLibrary())
  }

  /** The same queue in Node, with which the test stages jobs and checks the outcome. */
  get queue(): Queue {
    if (this.#queue === undefined) {
      const queue = new Queue(this.topic, { connection: this.#connection, attempts: 1 })
      this.#queue = queue
      this.#t.after(() => queue.close())
    }
    return this.#queue
  }

  /** Declares the queue, as an operator does before a program without a library uses it. */
  async declare(settings: Fields = {}): Promise<void> {
    await this.queue.ready()
    if (Object.keys(settings).length > 0) await this.set(settings, '&channel=workers')
  }

  async set(settings: Fields, scope = ''): Promise<void> {
    const target = `/topic/settings?topic=${this.topic}${scope}`
    const { status, text } = await this.nsqd.put(target, JSON.stringify(settings))
    assert.equal(status, 200, text)
  }

  /** Stores a job or an event through the cell's call. An event's result does not tell a duplicate. */
  async store({ data, ...options }: Fields): Promise<Added | undefined> {
    if (this.call === 'add') return this.library.call('add', { data, ...options })
    if (this.call === 'addBulk')
      return (await this.library.call<Added[]>('addBulk', { jobs: [{ data, ...options }] }))[0]
    const hex = Buffer.from(JSON.stringify(data)).toString('hex')
    await this.library.call('publish', { hex, ...options })
    return undefined
  }

  /** Takes the messages that are ready, and returns their tokens and values. */
  async receive(channel = 'workers', wait = '20s'): Promise<{ token: string; data: unknown }[]> {
    const text = await this.post('/receive', { topic: this.topic, channel, max: 10, wait })
    const { messages } = JSON.parse(text) as { messages: { token: string; body: string }[] }
    return messages.map(({ token, body }) => ({ token, data: JSON.parse(body) as unknown }))
  }

  /** Runs the next job, which must be the only one that is ready, and returns its data. */
  async runNext(route: '/finish' | '/reject', fields: Fields = {}): Promise<unknown> {
    const [job, ...others] = await this.receive()
    assert.deepEqual(others, [])
    await this.post(route, { token: job!.token, ...fields })
    return job!.data
  }

  async post(target: string, body: Fields = {}): Promise<string> {
    const { status, text } = await this.nsqd.post(target, JSON.stringify(body))
    assert.equal(status, 200, `${target}: ${text}`)
    return text
  }

  async reaches(id: string, state: string): Promise<FoundJob> {
    const hasState = async (): Promise<boolean> => (await this.queue.find(id))?.state === state
    await until(`job ${id} is ${state}`, hasState, PATIENT)
    return (await this.queue.find(id))!
  }

  /** A worker of the language under test. */
  worker(): WorkerProcess {
    const folder = new TempFolder('rules')
    const worker = new WorkerProcess(this.#command({ concurrency: 1 }), folder.at('worker.log'))
    this.#t.after(() => {
      worker[Symbol.dispose]()
      folder[Symbol.dispose]()
    })
    return worker
  }

  /** Creates a channel as a consumer of the language does, and consumes nothing yet. */
  async join(channel: string): Promise<void> {
    if (this.#wayIn === 'node') {
      this.#openBus()
        .consume(this.topic, channel, () => {})
        .pause()
      await this.#openBus().ready()
    } else if (this.#wayIn === 'http') {
      for (const { token } of await this.receive(channel, '1s'))
        await this.post('/postpone', { token })
    } else {
      await this.library.call('declare', { channel })
    }
  }

  get #connection(): string {
    return this.nsqd.httpAddress
  }

  #command(config: DriverConfig): string[] {
    const usual = { urls: [`http://${this.#connection}`], topic: this.topic, attempts: 1 }
    return [...this.#driver, JSON.stringify({ ...usual, ...config })]
  }

  #openBus(): EventBus {
    if (this.#bus === undefined) {
      const bus = new EventBus({ connection: this.#connection })
      this.#bus = bus
      this.#t.after(() => bus.close())
    }
    return this.#bus
  }

  #openLibrary(): Calls {
    if (this.#wayIn === 'http') return httpLibrary(this.nsqd, this.topic)
    if (this.#wayIn === 'node') return nodeLibrary(() => this.queue, this.#openBus(), this.topic)
    const caller = new Caller(this.#command({}))
    this.#t.after(() => caller[Symbol.dispose]())
    return caller
  }
}
