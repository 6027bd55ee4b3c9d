// Three machines, each with an nsqd and a NATS server, and what their nodes report under a fault.

import type { Finding } from '../../../src/findings/finding.ts'
import { clusterFindings } from '../../../src/findings/index.ts'
import type { Diagnosis, LinkOutcome } from '../../../src/responses/stats/index.ts'
import { report } from '../support.ts'

export const MACHINES = ['ant', 'bee', 'cat'] as const
export type Machine = (typeof MACHINES)[number]
/** `desk` is the operator's computer. */
export type Place = Machine | 'desk'
export const PORTS = { nsqd: [4150, 4151], clients: [4222], routes: [6222] }

export interface Fault {
  /** Undefined for a connection that works. */
  readonly connect?: (from: Place, to: Machine, port: number) => LinkOutcome | undefined
  readonly natsDiskMs?: Partial<Record<Machine, number>>
  readonly nsqdDiskMs?: Partial<Record<Machine, number>>
  /** The node that the others find slow. */
  readonly slow?: Machine
  /** What each node remembers of earlier failures. */
  readonly probations?: Partial<Record<Machine, Diagnosis['probations']>>
}

const isAnswered = ({ result }: LinkOutcome): boolean => result === 'ok' || result === 'only small'
const isWorking = ({ result }: LinkOutcome): boolean => result === 'ok'

/** @param isOld whether the nodes are of a release that tests nothing. */
export function findingsUnder(fault: Fault, reader: Place, isOld = false): Finding[] {
  const link = (from: Place, to: Machine, port: number): LinkOutcome =>
    fault.connect?.(from, to, port) ?? { result: 'ok', ms: 1 }
  const route = (a: Machine, b: Machine): LinkOutcome =>
    [link(a, b, 6222), link(b, a, 6222)].find((one) => one.ms !== 1) ?? link(a, b, 6222)
  const othersOf = (machine: Machine): Machine[] => MACHINES.filter((one) => one !== machine)
  const isRunning = (machine: Machine): boolean => isWorking(link(machine, machine, 4151))
  const isStoring = (machine: Machine): boolean =>
    isWorking(link(machine, machine, 4222)) && (fault.natsDiskMs?.[machine] ?? 0) < 1_500
  const follows = (leader: Machine, one: Machine): boolean =>
    isStoring(one) && isWorking(route(leader, one))
  // The worst case: each node stays on its own server while that runs, and its stream is led there.
  const leaderFor = (node: Machine): Machine | undefined => {
    const server = isStoring(node) ? node : othersOf(node)[0]!
    return othersOf(server).some((one) => follows(server, one)) ? server : undefined
  }

  function statsOf(node: Machine): object {
    const leader = leaderFor(node)
    const unavailable = leader ? othersOf(leader).filter((one) => !follows(leader, one)) : []
    const reached = MACHINES.filter((one) => isWorking(link(node, one, 4222)))
    const diagnosis = {
      servers: MACHINES.map((one) => ({
        address: `${one}:4222`,
        ...(reached.includes(one) && { name: `nats-${one}` }),
        ...link(node, one, 4222),
      })),
      routes: reached.flatMap((from) =>
        reached
          .filter((to) => to > from)
          .map((to) => {
            const outcome = route(from, to)
            return {
              from: `${from}:4222`,
              to: `${to}:4222`,
              ...(isAnswered(outcome) ? outcome : { result: 'silent' }),
            }
          }),
      ),
      nodes: othersOf(node).flatMap((one) =>
        PORTS.nsqd.map((port) => {
          const outcome = link(node, one, port)
          const isSmall = port === 4151 && outcome.result === 'only small'
          return {
            node: `${one}:4151`,
            address: `${one}:${port}`,
            ...outcome,
            ...(isSmall && { result: 'ok' }),
          }
        }),
      ),
      replicas: (leader ? MACHINES : []).map((one) => ({
        name: `nats-${one}`,
        ms: unavailable.includes(one) ? 1_500 : (fault.natsDiskMs?.[one] ?? 2),
      })),
      disk_ms: fault.nsqdDiskMs?.[node] ?? 2,
      probations: fault.probations?.[node] ?? [],
      ...(fault.slow !== undefined &&
        fault.slow !== node && { slow_nodes: [`${fault.slow}:4151`] }),
    }
    const silent = leader ? othersOf(node).filter((one) => !isRunning(one) || !leaderFor(one)) : []
    const dead = othersOf(node).filter(
      (one) => !isRunning(one) || !isAnswered(link(node, one, 7946)),
    )
    return {
      replication: {
        home: node,
        state: leader ? 'open' : 'no quorum',
        last_ok_ms: leader ? 10 : 20_000,
        available_replicas: leader ? 3 - unavailable.length : null,
        unavailable_servers: unavailable.map((one) => `nats-${one}`),
        silent: silent.map((one) => ({ home: one, from: `${one}:4151`, why: 'quiet', due_ms: 1 })),
        ...(!isOld && { diagnosis }),
      },
      gossip: {
        member_count: 3 - dead.length,
        absent: dead.map((one) => ({ node: `${one}:4151`, state: 'dead' })),
      },
      // Each node leads one partition, and hears the other leaders only over a working route.
      topics: [
        {
          topic_name: 'orders',
          partitions: MACHINES.map((one, partition) => {
            if (one === node) return { partition, leader: `${one}:4151`, depth: 0 }
            const isHeard = isRunning(one) && isWorking(route(node, one))
            return { partition, leader: isHeard ? `${one}:4151` : null }
          }),
        },
      ],
    }
  }

  const read = MACHINES.filter((one) => isWorking(link(reader, one, 4151)))
  return clusterFindings(
    read.map((one) => report(`${one}:4151`, statsOf(one))),
    MACHINES.filter((one) => !read.includes(one)).map((one) => ({
      node: `${one}:4151`,
      kind: 'nsqd',
      error: 'no answer',
    })),
  )
}
