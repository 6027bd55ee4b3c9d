import assert from 'node:assert/strict'

import { SERVER_DEFAULTS } from '@tsq/admin/queue-settings'
import { SEED } from '@tsq/testing'

import { SimulatedMachine } from '../../support/simulated-machine.ts'
import { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'

/** Unlike the parameter `key`, the header is also accepted by a queue without an order. */
export const KEY_HEADER = encodeURIComponent('{"##key":"k"}')
export const QUEUE = 'topic=q&channel=c'

/** Without these two of a queue's defaults, nsqd takes the topic for one of messages, which may have several partitions. */
const {
  max_reported_attempts: _attempts,
  finish_on_shutdown: _finish,
  ...DEFAULTS
} = SERVER_DEFAULTS

/** The fields of all responses that these tests read. */
export interface Reply {
  readonly status: number
  readonly state: string
  readonly partitions: number
  readonly detail: string
  readonly incarnation: string
  readonly problems: string[]
  readonly warnings: string[]
  readonly messages: { readonly token: string; readonly headers: Record<string, string> }[]
  readonly settings: Record<string, unknown>
  readonly waiting: number
  readonly deferred: number
  readonly in_flight: number
  readonly paused: boolean
}

/** One machine without replication, which has a topic with a queue's settings, and two that have not started. */
export class World {
  readonly cluster = new SimulatedCluster(SEED)
  readonly a = this.#machine(1)
  readonly b = this.#machine(2)
  readonly c = this.#machine(3)

  static async start(settings: object = {}): Promise<World> {
    const world = new World()
    await world.cluster.timeline.wait(world.a.start())
    await world.declare(world.a, settings)
    return world
  }

  /** As {@link start}, but the machines will have streams of 0.9.0, and logs will move only on request. */
  static async held(settings: object = {}): Promise<World> {
    const world = await World.start(settings)
    world.cluster.holdsMoves = true
    return world
  }

  #machine(nodeId: number): SimulatedMachine {
    const options = { nodeId, host: `10.0.0.${nodeId}`, isReplicated: nodeId > 1, lookupds: [] }
    return new SimulatedMachine(this.cluster, options)
  }

  async send(machine: SimulatedMachine, line: string, body: object = {}): Promise<Reply> {
    const [method, target] = line.split(' ') as [string, string]
    const content = method === 'PUT' || target.startsWith('/pub') ? JSON.stringify(body) : ''
    const { status, text } = await this.cluster.timeline.wait(
      machine.request(method, target, content),
    )
    return { status, ...(text.startsWith('{') && JSON.parse(text)) }
  }

  async must(...args: Parameters<World['send']>): Promise<Reply> {
    const reply = await this.send(...args)
    assert.equal(reply.status, 200, JSON.stringify(reply))
    return reply
  }

  declare(machine: SimulatedMachine, settings: object = {}): Promise<Reply> {
    return this.must(machine, `PUT /channel/declare?${QUEUE}&queue=true`, {
      settings,
      defaults: DEFAULTS,
    })
  }

  async add(machine: SimulatedMachine, ...ids: (string | number)[]): Promise<void> {
    for (const id of ids)
      await this.must(machine, `POST /pub?topic=q&id=${id}&headers_json=${KEY_HEADER}`)
  }

  async receive(machine: SimulatedMachine): Promise<Reply['messages']> {
    return (await this.must(machine, `POST /receive?${QUEUE}&max=10&wait=5s&lease=10m`)).messages
  }

  counts(): Promise<Reply> {
    return this.must(this.b, `GET /channel/counts?${QUEUE}&cluster=true`)
  }

  /** @param meanwhile runs while only the new machines are up. */
  async join(meanwhile?: () => Promise<unknown>): Promise<void> {
    const { timeline } = this.cluster
    await timeline.wait(Promise.all([this.a.stop(), this.b.start(), this.c.start()]))
    await timeline.pass(4_000)
    await meanwhile?.()
    this.a.joinCluster(11)
    await timeline.wait(this.a.start())
    await timeline.pass(5_000)
  }

  async grow(partitions = 1): Promise<Reply> {
    for (let i = 0; i < 100; i++) {
      const reply = await this.send(this.b, `POST /topic/grow?topic=q&partitions=${partitions}`)
      if (reply.state !== 'copying') return reply
    }
    throw new Error('the copy does not end')
  }

  async destroyFirst(): Promise<void> {
    this.a.kill()
    await this.cluster.timeline.pass(30_000)
  }

  /** The process of the first machine, once it has joined. */
  get first(): SimulatedNode {
    return this.process(11)
  }

  process(nodeId: number): SimulatedNode {
    return this.cluster.listening.find((one) => one.nodeId === nodeId)!
  }

  async stop(machine: SimulatedMachine): Promise<void> {
    await this.cluster.timeline.wait(machine.stop())
    await this.cluster.timeline.pass(15_000)
  }

  async resume(...machines: SimulatedMachine[]): Promise<void> {
    await this.cluster.timeline.wait(Promise.all(machines.map((one) => one.start())))
    await this.cluster.timeline.pass(10_000)
  }

  set(values: object, topic = 'q'): Promise<Reply> {
    return this.must(this.b, `PUT /topic/settings?topic=${topic}&cluster=true`, values)
  }

  /** The HTTP status of a search in the whole cluster. */
  async find(id: number, topic = 'q'): Promise<number> {
    return (await this.send(this.b, `GET /message?topic=${topic}&publish_id=${id}&cluster=true`))
      .status
  }
}

/** A cluster whose first machine has brought the jobs 1 and 2 along. */
export async function joinedWorld(settings: object = {}): Promise<World> {
  const world = await World.start(settings)
  await world.add(world.a, 1, 2)
  await world.join()
  return world
}

/** A cluster right after an upgrade, whose first machine still has the jobs 1 and 2 in its own log. */
export async function unmovedWorld(settings: object = {}): Promise<World> {
  const world = await World.held(settings)
  await world.add(world.a, 1, 2)
  await world.join()
  return world
}
