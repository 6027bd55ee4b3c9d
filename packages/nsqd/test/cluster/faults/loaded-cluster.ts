import assert from 'node:assert/strict'

import { withDefaults } from '@tsq/daemon'
import type { ChannelName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { nsqdOptions, nsqdRules } from '../../../src/options/options.ts'
import { SimulatedCluster } from '../simulation/cluster.ts'
import type { Connection } from '../simulation/connection.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { HELD, LIVE, Load } from './load.ts'

const { msgTimeoutMs } = withDefaults(nsqdOptions, {}, nsqdRules)
/** Undoes the simulation's shorter times. */
export const DEFAULT_FLAGS = { msgTimeoutMs }
/** Far above the documented times, so that a failure says by how much one was missed. */
const GIVE_UP_MS = 400_000

export interface Received {
  readonly body: string
  readonly attempts: number
  readonly atMs: number
}

/** Three nodes with the default flags, and a topic under load. */
export class LoadedCluster extends SimulatedCluster {
  load!: Load

  /**
   * @param settings of the topic.
   * @param phaseMs shifts what follows against the nodes' polls.
   */
  static async with(settings: Record<string, unknown> = {}, phaseMs = 0): Promise<LoadedCluster> {
    const cluster = new LoadedCluster(SEED + phaseMs)
    cluster.useLocalTopic()
    for (let i = 0; i < 3; i++) cluster.add(undefined, undefined, DEFAULT_FLAGS)
    await cluster.until('all nodes listen', () => cluster.listening.length === 3)
    await cluster.change({ kind: 'set', values: { max_attempts: 100, ...settings } })
    for (const channel of [LIVE, HELD]) {
      await cluster.change({ kind: 'create', channel: channel as ChannelName })
    }
    await cluster.timeline.pass(1_000 + phaseMs)
    cluster.load = new Load(cluster, 'dedupe_by' in settings)
    return cluster
  }

  get now(): number {
    return this.timeline.now
  }

  /** Lets time pass until `find` returns something. */
  async until<T>(what: string, find: () => T | undefined | false, stepMs = 100): Promise<T> {
    const isFound = await this.timeline.until(() => Boolean(find()), GIVE_UP_MS, stepMs)
    assert.ok(isFound, `this never happened: ${what}`)
    return find() as T
  }

  /** Builds up a backlog. It is released when the caller next lets time pass, and so after its fault has begun. */
  async buildBacklog(): Promise<void> {
    this.load.hold(true)
    await this.timeline.pass(2_000)
    this.load.hold(false)
  }

  /** Starts a node again after it has ended, with its disk or an empty one. */
  async startAgain(node: SimulatedNode, disk: 'kept' | 'empty'): Promise<SimulatedNode> {
    const files = disk === 'kept' ? node.files.afterKill() : undefined
    const next = this.add(node.nodeId, files, DEFAULT_FLAGS)
    await this.until(`${next.name} listens`, () => next.isListening)
    return next
  }

  /** Sends one command, and resolves to whether it was acknowledged. */
  send(node: SimulatedNode, command: string, body: string | Buffer): Promise<boolean> {
    const response = new Promise<boolean>((resolve) => {
      const onOk = (): void => {
        resolve(true)
        connection.destroy()
      }
      const connection = node.connect({ onOk, onClosed: () => resolve(false) })
      connection.send(`${command}\n`, body)
    })
    return this.timeline.wait(response)
  }

  /** Subscribes to `<topic> <channel>`. Returns the list to which deliveries are added. */
  receive(
    nodes: readonly SimulatedNode[],
    target: string,
    respond = (id: string, _attempts: number) => `FIN ${id}`,
  ): Received[] {
    const received: Received[] = []
    for (const node of nodes) {
      const connection: Connection = node.connect({
        onMessage: (id, body, attempts) => {
          received.push({ body, attempts, atMs: this.now })
          connection.send(`${respond(id, attempts)}\n`)
        },
        onClosed: () => undefined,
      })
      connection.send(`SUB ${target}\nRDY 50\n`)
    }
    return received
  }

  /**
   * Checks that every node acknowledges publishes, and that both channels get every acknowledged message.
   *
   * @param expected a log line that would otherwise count as a defect.
   */
  async finish(expected?: RegExp): Promise<void> {
    const { load, now } = this
    const acknowledges = (node: SimulatedNode): boolean =>
      load.acknowledged.some((one) => one.node === node && one.sentMs >= now)
    await this.until('every node acknowledges', () => this.listening.every(acknowledges))
    load.isPublishing = false
    await this.timeline.pass(500)
    await this.timeline.until(() => load.checker.missingCount() === 0, 60_000)
    assert.ok(this.localClients!.some(({ served }) => served > 0))
    const defects = this.history.violations.filter((text) => expected?.test(text) !== true)
    assert.deepEqual([...defects, ...Object.values(load.checker.violations()).flat()], [])
  }
}
