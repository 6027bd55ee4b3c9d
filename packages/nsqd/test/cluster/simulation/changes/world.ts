// A queue with one job in each state, on a simulated cluster that is used through its HTTP API.

import assert from 'node:assert/strict'

import { SimulatedApi } from '../../../support/simulated-api.ts'
import { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'

export const QUEUE = 'topic=q&channel=c'
const JOBS = ['finished', 'dead', 'running', 'deferred', 'waiting', 'added']
/** Longer than any request may take. */
const RESPONSE_MS = 90_000
const RECOVERY_MS = 120_000

/** The fields of all responses that are read by name. */
interface Body {
  readonly missing?: readonly string[]
  readonly messages: readonly { id: string; token: string }[]
  readonly channels: readonly { channel: string; state: string }[]
  readonly settings: { ttl: string }
  readonly paused: boolean
  readonly deferred: number
}

export interface Reply {
  /** 0 if the node has not responded. */
  readonly status: number
  readonly body: Body
}

export class World {
  readonly cluster: SimulatedCluster
  /** The lease of the job `running`. */
  token = ''
  /** The message id of the job `finished`. */
  finishedId = ''
  readonly #apis = new Map<SimulatedNode, SimulatedApi>()

  private constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** A cluster without the queue. */
  static async empty(seed: number): Promise<World> {
    return new World(await SimulatedCluster.start(seed))
  }

  static async start(seed: number, isPartitioned: boolean): Promise<World> {
    const world = isPartitioned
      ? await World.empty(seed)
      : new World(await SimulatedCluster.justUpgraded(seed))
    const settings = { max_attempts: 5, keep_finished: '1h' }
    const defaults = { partitions: isPartitioned ? 1 : 0 }
    const line = `PUT /channel/declare?${QUEUE}&queue=true`
    await world.must(world.cluster.listening[0]!, line, { settings, defaults })
    await world.cluster.timeline.pass(5_000)
    const { holder } = world
    const run = async (id: string) => {
      await world.must(holder, `POST /pub?topic=q&id=${id}`, {})
      return world.lease(holder)
    }
    const finished = await run('finished')
    world.finishedId = finished.id
    await world.must(holder, `POST /finish?token=${finished.token}`)
    await world.must(holder, `POST /reject?token=${(await run('dead')).token}`)
    await run('running')
    await world.must(holder, 'POST /pub?topic=q&id=deferred&defer=3000000', {})
    await world.must(holder, 'POST /pub?topic=q&id=waiting', {})
    await world.cluster.timeline.pass(2_000)
    return world
  }

  /** The node that leads the queue's partition, or else the first. */
  get holder(): SimulatedNode {
    const { listening } = this.cluster
    return listening.find(({ coordinator }) => coordinator.leads(0)) ?? listening[0]!
  }

  async lease(node: SimulatedNode): Promise<{ id: string; token: string }> {
    const [message] = (await this.must(node, `POST /receive?${QUEUE}&wait=5s&lease=10m`)).messages
    this.token = message!.token
    return message!
  }

  /** Sends a request without letting time pass. */
  async request(node: SimulatedNode, line: string, body?: object): Promise<Reply> {
    const [method, target] = line.split(' ') as [string, string]
    const api = this.#apis.get(node) ?? this.serve(node)
    const { status, text } = await api.request(method, target, body && JSON.stringify(body))
    return { status, body: text.startsWith('{') ? JSON.parse(text) : {} }
  }

  serve(node: SimulatedNode): SimulatedApi {
    if (!this.#apis.has(node)) this.#apis.set(node, new SimulatedApi(node))
    return this.#apis.get(node)!
  }

  /** @param onReply called before any further event of the simulation. */
  async send(node: SimulatedNode, line: string, body?: object, onReply?: (reply: Reply) => void) {
    for (const one of this.cluster.listening) this.serve(one)
    let reply: Reply = { status: 0, body: {} as Body }
    const receive = (one: Reply): void => {
      if (node.clock.isDead) return
      reply = one
      onReply?.(one)
    }
    void this.request(node, line, body).then(receive)
    await this.cluster.timeline.until(() => reply.status > 0 || node.clock.isDead, RESPONSE_MS, 20)
    return reply
  }

  async must(node: SimulatedNode, line: string, body?: object): Promise<Reply['body']> {
    const reply = await this.send(node, line, body)
    assert.equal(reply.status, 200, `${line}: ${JSON.stringify(reply.body)}`)
    return reply.body
  }

  /** What the cluster says of the queue, once it can tell again. */
  async observe(): Promise<Record<string, unknown>> {
    const { timeline } = this.cluster
    // The log of a node that is gone is readable again once it has moved.
    this.cluster.holdsMoves = false
    const endMs = timeline.now + RECOVERY_MS
    const read = async (target: string): Promise<Reply['body'] | undefined> => {
      for (; ; await timeline.pass(1_000)) {
        const { status, body } = await this.send(this.holder, `GET ${target}&cluster=true`)
        if (status === 404) return undefined
        if (status === 200 && body.missing === undefined) return body
        assert.ok(timeline.now < endMs, `${target}: ${status} ${JSON.stringify(body)}`)
      }
    }
    const counts = await read(`/channel/counts?${QUEUE}`)
    // A search finds only one of two jobs with the same id, so the count shows a replaced job that has returned.
    const state: Record<string, unknown> = {
      paused: counts?.paused,
      deferredCount: counts?.deferred,
    }
    const others = ['topic=q', QUEUE, 'topic=other', 'topic=q&channel=other']
    for (const id of JOBS) state[id] = stateOf(await read(`/message?topic=q&publish_id=${id}`))
    for (const names of others) {
      const view = await read(`/topic/settings?${names}`)
      state[names] = view && { ttl: view.settings.ttl }
    }
    return state
  }
}

/** Leaves out what a failover may change: whether a job is running, and the record of one that has ended. */
function stateOf(message: Reply['body'] | undefined): string | undefined {
  const state = message?.channels.find(({ channel }) => channel === 'c')?.state
  if (state === 'in_flight' || state === 'waiting') return 'pending'
  return state === 'deferred' || state === 'dead' ? state : undefined
}
