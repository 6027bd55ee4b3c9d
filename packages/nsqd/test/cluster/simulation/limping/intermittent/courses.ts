// Faults that come and go: each limping state in turns with health, packet loss, and a second machine that stops.

import type { Machines } from '@tsq/cluster/testing'

import type { SimulatedCluster } from '../../cluster.ts'
import type { SimulatedNode } from '../../node.ts'
import { type Fault, FAULTS, PACKET_LOSS } from '../faults.ts'

/** What happens to the machines, in rounds of equal length. */
export interface Course {
  readonly rounds: number
  readonly roundMs: number
  /** The machines whose clients must be served throughout. */
  readonly healthy: readonly number[]
  /** From this round on, machine 0 must lead no shard, and its dropouts must pause no key. */
  readonly calmFrom?: number | undefined
  /** Called at the start of each round. */
  play(cluster: SimulatedCluster, machines: Machines, round: number): void
}

/** Each lasts beyond a node's first minute, in which it gets no shards anyway. */
const RHYTHMS = {
  short: { ms: 2_000, roundMs: 10_000, rounds: 8 },
  long: { ms: 8_000, roundMs: 20_000, rounds: 5 },
  rare: { ms: 30_000, roundMs: 300_000, rounds: 3 },
}
/** The faults that stop the nsqd of machine 0 for the others. The rest may leave it a good leader. */
const DROPOUT = /^machine: cut$|^(nsqd's|each) process: (frozen|killed)$/
const LOSS = { roundMs: 10_000, rounds: 8 }
const STOPS = { roundMs: 10_000, rounds: 9, firstMs: 20_000, secondMs: 35_000 }

function nodeOn({ nodes }: SimulatedCluster, machine: number): SimulatedNode {
  return nodes.findLast(({ nodeId }) => nodeId === machine + 1)!
}

function dropouts(name: string, fault: Fault): [string, Course][] {
  return Object.entries(RHYTHMS).map(([rhythm, { ms, ...times }]) => [
    `${name}, ${rhythm} dropouts`,
    {
      ...times,
      healthy: [1, 2],
      calmFrom: DROPOUT.test(name) ? 2 : undefined,
      play: (cluster, machines) => fault.begin({ cluster, machines, node: nodeOn(cluster, 0), ms }),
    },
  ])
}

function packetLoss(fault: Fault): Course {
  const ms = LOSS.rounds * LOSS.roundMs
  return {
    ...LOSS,
    healthy: [1, 2],
    play(cluster, machines, round) {
      if (round === 0) fault.begin({ cluster, machines, node: nodeOn(cluster, 0), ms })
    },
  }
}

/** Machine 0 is killed and returns. Machine 1 is killed at a time in this range after that. */
function secondStop(minMs: number, maxMs: number): Course {
  return {
    ...STOPS,
    healthy: [2],
    play(cluster, { servers }, round) {
      if (round > 0) return
      const { timeline, random } = cluster
      const kill = (machine: number, ms: number): void => {
        const [node, server] = [nodeOn(cluster, machine), servers[machine]!]
        node.kill()
        server.kill()
        timeline.after(ms, () => {
          server.isKilled = false
          cluster.restart(node, node.flags)
        })
      }
      kill(0, STOPS.firstMs)
      timeline.after(STOPS.firstMs + random.between(minMs, maxMs), () => kill(1, STOPS.secondMs))
    },
  }
}

export const COURSES: Readonly<Record<string, Course>> = Object.fromEntries([
  ...Object.entries(FAULTS).flatMap(([name, fault]) => dropouts(name, fault)),
  ...Object.entries(PACKET_LOSS).map(([name, fault]): [string, Course] => [
    name,
    packetLoss(fault),
  ]),
  ['a second machine stops while the first catches up', secondStop(0, 1_500)],
  ['a second machine stops while the first is on probation', secondStop(10_000, 25_000)],
])
