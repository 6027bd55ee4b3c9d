// One simulated node with the queue `q`, which can be killed, cut off from power, and restarted.

import assert from 'node:assert/strict'

import type { MemoryFiles } from '@tsq/broker'
import { Consumer, FaultyFiles, freshFiles } from '@tsq/broker/testing'
import { withDefaults } from '@tsq/daemon'
import type { ChannelName, JobAnswer } from '@tsq/protocol'
import { Random } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { nsqdOptions, nsqdRules } from '../../../src/options/options.ts'
import { PlainNode } from '../../support/plain-node.ts'
import { SimulatedApi } from '../../support/simulated-api.ts'

/** Small segments, so that they are deleted and compacted within a test. */
const OPTIONS = withDefaults(
  nsqdOptions,
  { dataPath: '/data', nodeId: 1, maxBytesPerFile: 4_096 },
  nsqdRules,
)
export const QUEUE = 'topic=q&channel=c'
export const EVERY_SECOND = { every: '1s', missed: 'all', max_missed: 1_000, body: '{{due_ms}}' }
export const YEARLY = { cron: '0 0 1 7 *', body: 'yearly' }

export type Reply = Omit<JobAnswer, 'outcome'> & {
  readonly outcome: string
  readonly code?: string
  readonly detail?: string
}

export class LoneQueue {
  readonly timeline = new Timeline()
  readonly random: Random
  files!: MemoryFiles
  faulty!: FaultyFiles
  node!: PlainNode
  #api!: SimulatedApi
  #consumer: Consumer | undefined

  private constructor(seed: number) {
    this.random = new Random(seed)
  }

  static async start(seed: number, settings: object = {}): Promise<LoneQueue> {
    const queue = new LoneQueue(seed)
    await queue.open(freshFiles())
    const declaration = { settings: { dedupe_for: '1s', ...settings } }
    await queue.send(`PUT /channel/declare?${QUEUE}&queue=true`, declaration)
    return queue
  }

  /** Kills the node, and starts another on these files. */
  async open(files: MemoryFiles, downMs = 0): Promise<void> {
    this.node?.kill()
    await this.timeline.pass(downMs)
    this.files = files
    this.faulty = new FaultyFiles(files)
    this.node = new PlainNode(this.timeline, this.random, OPTIONS, this.faulty as never)
    this.#api = new SimulatedApi(this.node)
    this.#consumer = undefined
    await this.timeline.until(() => this.node.isListening, 1_000, 1)
  }

  async restart(downMs = 0): Promise<void> {
    await this.timeline.wait(this.node.stop())
    await this.open(this.files.afterKill(), downMs)
  }

  get nowMs(): number {
    return this.node.clock.wallMs()
  }

  get part() {
    return this.node.broker.find('q')!.own
  }

  get segments(): string[] {
    return this.files.allFiles().filter((file) => /\/q\/\d+\.log$/.test(file))
  }

  async send(line: string, body?: object): Promise<void> {
    const [method, target] = line.split(' ') as [string, string]
    const response = this.#api.request(method, target, body && JSON.stringify(body))
    const { status, text } = await this.timeline.wait(response)
    assert.equal(status, 200, `${line}: ${text}`)
  }

  /** Lets no time pass. */
  async begin(calls: readonly object[]): Promise<Reply[]> {
    const body = JSON.stringify({ calls: calls.map((one) => ({ topic: 'q', ...one })) })
    return JSON.parse((await this.#api.request('POST', '/calls', body)).text).replies
  }

  callAll(calls: readonly object[]): Promise<Reply[]> {
    return this.timeline.wait(this.begin(calls))
  }

  async call(op: string, fields: object = {}): Promise<Reply> {
    return (await this.callAll([{ op, ...fields }]))[0]!
  }

  async set(id: string, definition: object, token?: string): Promise<string | undefined> {
    const { result, code } = await this.call('schedule', { id, definition, token })
    return result ?? code
  }

  async ids(): Promise<string[]> {
    const { schedule_page: page } = await this.call('list_schedules', { limit: 1_000 })
    return page!.schedules.map(({ id }) => id)
  }

  /** Finishes the jobs that have arrived since the last call, and returns them. */
  take(): ReturnType<Consumer['take']> {
    const channel = this.node.broker.find('q')!.channel('c' as ChannelName)
    this.#consumer ??= new Consumer(channel, { takesHeaders: true, msgTimeoutMs: 900_000 })
    this.node.broker.turn.run()
    const jobs = this.#consumer.take()
    for (const job of jobs) this.#consumer.finish(job)
    return jobs
  }
}
