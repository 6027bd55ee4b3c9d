// The queue `q` with `keep_results`, on one node and on a cluster.

import type { MemoryFiles } from '@tsq/broker'
import { freshFiles, HARSHEST_CUT } from '@tsq/broker/testing'
import { withDefaults } from '@tsq/daemon'
import { Random } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { nsqdOptions, nsqdRules } from '../../../../src/options/options.ts'
import { PlainNode } from '../../../support/plain-node.ts'
import { SimulatedApi } from '../../../support/simulated-api.ts'
import { QUEUE, World } from '../changes/world.ts'
import type { SimulatedNode } from '../node.ts'
import { Client } from './client.ts'

const OPTIONS = withDefaults(nsqdOptions, { dataPath: '/data', nodeId: 1 }, nsqdRules)
const SETTINGS = { max_attempts: 5, keep_results: true }

export interface Stage {
  readonly timeline: Timeline
  /** In a cluster, it asks a node that does not have the queue's log. */
  readonly client: Client
  /** Ends the node that has the queue's log at once, and starts it again. */
  crash(how: 'kill' | 'power cut'): void
}

export class OneNode implements Stage {
  readonly timeline = new Timeline()
  readonly client = new Client(this.timeline, async (line, body) => {
    const [method, target] = line.split(' ') as [string, string]
    const { status, text } = await this.#api.request(method, target, body && JSON.stringify(body))
    return { status, body: text.startsWith('{') ? JSON.parse(text) : {} }
  })
  readonly #random: Random
  #node!: PlainNode
  #api!: SimulatedApi

  private constructor(seed: number) {
    this.#random = new Random(seed)
    this.#start(freshFiles())
  }

  static async start(seed: number, settings = {}): Promise<OneNode> {
    const stage = new OneNode(seed)
    await stage.timeline.pass(100)
    const declaration = { settings: { ...SETTINGS, durability: 'synced', ...settings } }
    await stage.client.must(`PUT /channel/declare?${QUEUE}&queue=true`, declaration)
    return stage
  }

  get node(): PlainNode {
    return this.#node
  }

  #start(files: MemoryFiles): void {
    this.#node = new PlainNode(this.timeline, this.#random, OPTIONS, files)
    this.#api = new SimulatedApi(this.#node)
  }

  crash(how: 'kill' | 'power cut'): void {
    const { files } = this.#node
    this.#node.kill()
    this.#start(how === 'kill' ? files.afterKill() : files.afterPowerCut(HARSHEST_CUT))
  }
}

export class Partitioned implements Stage {
  readonly world: World
  readonly timeline: Timeline
  readonly client: Client

  constructor(world: World) {
    this.world = world
    this.timeline = world.cluster.timeline
    this.client = clientOf(world)
  }

  static async start(seed: number, settings = {}): Promise<Partitioned> {
    const stage = new Partitioned(await World.empty(seed))
    const declaration = { settings: { ...SETTINGS, ...settings }, defaults: { partitions: 1 } }
    await stage.client.must(`PUT /channel/declare?${QUEUE}&queue=true`, declaration)
    await stage.timeline.pass(5_000)
    return stage
  }

  crash(): void {
    const { cluster, holder } = this.world
    holder.kill()
    cluster.restart(holder)
  }
}

/** @param node gets the requests while it listens. Otherwise they go to a node without the log, if there is one. */
export function clientOf(world: World, node?: SimulatedNode): Client {
  const { cluster } = world
  return new Client(cluster.timeline, async (line, body) => {
    for (const one of cluster.listening) world.serve(one)
    const reachable = cluster.listening.filter(
      ({ link, isStopping }) => !isStopping && link.cutUntilMs <= cluster.timeline.now,
    )
    const other = reachable.findLast((one) => one !== world.holder) ?? reachable[0]
    const asked = node?.isListening ? node : other
    return asked === undefined ? { status: 0, body: {} } : world.request(asked, line, body)
  })
}

export const STAGES = { 'one node': OneNode, partitioned: Partitioned }

/** Adds the job `a`, and starts its run. Returns the token. */
export async function startJob({ client }: Stage, lease?: string, query = ''): Promise<string> {
  await client.must(`POST /pub?topic=q&id=a${query}`, { n: 1 })
  return (await client.receive(lease))[0]!.token
}
