// Simulated machines with the queue `q`, which declares schedules.

import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'

import type { ScheduleView as RecordView } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { DeclaredRecords } from '../../../src/schedules/declared/records.ts'
import type { ScheduleView } from '../../../src/schedules/view.ts'
import { SimulatedCluster } from '../../cluster/simulation/cluster.ts'
import { SimulatedMachine } from '../../support/simulated-machine.ts'
import { QUEUE, type Reply } from '../queue/lone-queue.ts'

export const SETUPS = ['one node', 'a cluster'] as const

type Response = ScheduleView & {
  readonly status: number
  readonly message: string
  readonly detail: string
  readonly schedules: ScheduleView[]
  readonly replies: Reply[]
  readonly messages: { readonly body: string }[]
}

export class Stage {
  readonly cluster: SimulatedCluster
  readonly machines: SimulatedMachine[]

  private constructor(setup: (typeof SETUPS)[number], cluster: SimulatedCluster) {
    const isReplicated = setup === 'a cluster'
    cluster.hasSchedules = true
    this.cluster = cluster
    this.machines = (isReplicated ? [1, 2, 3] : [1]).map(
      (nodeId) =>
        new SimulatedMachine(cluster, {
          nodeId,
          host: `10.0.0.${nodeId}`,
          isReplicated,
          lookupds: [],
        }),
    )
  }

  static async start(
    setup: (typeof SETUPS)[number],
    cluster = new SimulatedCluster(SEED),
  ): Promise<Stage> {
    const stage = new Stage(setup, cluster)
    await stage.startMachines()
    return stage
  }

  async startMachines(): Promise<void> {
    await this.cluster.timeline.wait(Promise.all(this.machines.map((one) => one.start())))
    await this.pass(1_000)
  }

  pass(ms: number): Promise<void> {
    return this.cluster.timeline.pass(ms)
  }

  /** Asks the last machine that runs. */
  async send(line: string, body?: object): Promise<Response> {
    const [method, target] = line.split(' ') as [string, string]
    const machine = this.machines.findLast(({ isListening }) => isListening)!
    const response = machine.request(method, target, body && JSON.stringify(body))
    const { status, text } = await this.cluster.timeline.wait(response)
    return { status, ...(text.startsWith('{') && JSON.parse(text)) }
  }

  async must(line: string, body?: object): Promise<Response> {
    const response = await this.send(line, body)
    assert.equal(response.status, 200, `${line}: ${JSON.stringify(response)}`)
    return response
  }

  declare(schedules: object, version = 0): Promise<Response> {
    return this.must(`PUT /channel/declare?${QUEUE}&queue=true`, { schedules, version })
  }

  show(name: string): Promise<Response> {
    return this.must(`GET /schedule?name=${name}`)
  }

  async call(op: string, fields: object = {}): Promise<Reply> {
    return (await this.must('POST /calls', { calls: [{ op, topic: 'q', ...fields }] })).replies[0]!
  }

  async records(): Promise<readonly RecordView[]> {
    return (await this.call('list_schedules')).schedule_page!.schedules
  }

  /** Leases all waiting jobs, and returns their bodies. A node gets another's jobs in several parts. */
  async receive(): Promise<string[]> {
    const bodies: string[] = []
    for (let round = 0; round < 8; round++) {
      const { messages } = await this.must(`POST /receive?${QUEUE}&max=1000&wait=500ms&lease=10m`)
      bodies.push(...messages.map(({ body }) => body))
    }
    return bodies
  }

  /** Asserts that a paused schedule of every second has made one job for each of its due times. */
  async assertRanEverySecond(name: string): Promise<void> {
    const { runs, last } = await this.show(name)
    const times = (await this.receive()).map(Number)
    assert.deepEqual(
      times.toSorted((a, b) => a - b),
      Array.from({ length: runs }, (_, i) => Date.parse(last!) - (runs - 1 - i) * 1_000),
    )
  }
}

/** Until the returned function is called, nodes keep declared schedules as 0.9.0 does. */
export function withOlderNode({ mock }: TestContext): () => void {
  const getter = mock.getter(DeclaredRecords.prototype, 'obstacle', () => 'old must be upgraded')
  return () => getter.mock.restore()
}
