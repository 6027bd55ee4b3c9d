// Three nsqd that gossip, each in its own network namespace, while connections between them are cut.

import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'

import { type DaemonProcess, NsqdProcess, TempFolder } from '@tsq/testing'
import type { Network, NetworkNode } from '@tsq/testing/cluster'

import { timeUntil } from './time-until.ts'
import { WorkerProcess } from './worker-process.ts'

const NAMES = ['a', 'b', 'c'] as const
const START_LIMIT_MS = 20_000
/** The isolated node takes longest, because no peer confirms its suspicions. */
const DEATH_LIMIT_MS = 40_000
/** Lost nodes are tried again every 30 s. */
const HEAL_LIMIT_MS = 40_000
/** If two nodes that reach each other only through the third declare each other dead, they do so within this time. */
const DETOUR_MS = 15_000

interface Machine {
  readonly node: NetworkNode
  readonly nsqd: DaemonProcess
  /** Sends requests from that namespace. */
  readonly worker: WorkerProcess
}

export interface GossipCutOptions {
  readonly network: Network
  /** How long one node is cut off. */
  readonly cutMs: number
  readonly note: (text: string) => void
}

/** @throws if the cluster splits needlessly, or does not merge after the cut */
export async function cutGossip({ network, cutMs, note }: GossipCutOptions): Promise<void> {
  using folder = new TempFolder('gossip-cut')
  const locations = NAMES.map((name) => network.add(name))
  const join = locations.map(({ host }) => `${host}:7946`).join(',')
  const machines: Machine[] = []
  try {
    for (const node of locations) {
      const dataPath = folder.at(node.name)
      const gossip = [`--gossip-address=${node.host}:7946`, `--gossip-join=${join}`]
      const flags = gossip
      const nsqd = await NsqdProcess.start({
        dataPath,
        keepsPorts: true,
        name: node.name,
        location: node,
        flags,
      })
      machines.push({ node, nsqd, worker: new WorkerProcess(node) })
    }
    const [a, b, c] = machines as [Machine, Machine, Machine]
    const sees = async (counts: string): Promise<boolean> =>
      (await Promise.all(machines.map(nodesSeen))).join(' ') === counts
    await timeUntil('all see each other', START_LIMIT_MS, () => sees('3 3 3'))

    network.cut(a.node, c.node)
    await pause(DETOUR_MS)
    assert.ok(await sees('3 3 3'), 'b reaches both, so nobody is dead')
    note('two nodes that reach each other through the third stay together')

    network.cut(b.node, c.node)
    const lostMs = await timeUntil('each side is alone', DEATH_LIMIT_MS, () => sees('2 2 1'))
    await request(a, '/topic/create?topic=left', 'POST')
    await request(c, '/topic/create?topic=right', 'POST')
    await pause(cutMs)
    network.heal(a.node, c.node)
    network.heal(b.node, c.node)
    const healedMs = await timeUntil('they are together again', HEAL_LIMIT_MS, () => sees('3 3 3'))
    await timeUntil('all know what either side did', START_LIMIT_MS, async () => {
      const topics = await Promise.all(machines.map((machine) => request(machine, '/topics')))
      return topics.every((text) => text === '{"topics":["left","right"]}')
    })
    note(`a node was cut off: each side alone after ${lostMs} ms, together ${healedMs} ms after it`)
  } finally {
    await Promise.all(machines.flatMap(({ nsqd, worker }) => [nsqd.end('SIGKILL'), worker.kill()]))
  }
}

async function request(
  { nsqd, worker }: Machine,
  target: string,
  method: 'GET' | 'POST' = 'GET',
): Promise<string> {
  return (await worker.request(`http://${nsqd.httpAddress}${target}`, method)).text
}

async function nodesSeen(machine: Machine): Promise<number> {
  const text = await request(machine, '/nodes')
  return (JSON.parse(text) as { readonly producers: unknown[] }).producers.length
}
