// The nodes of a replicated cluster that the other nodes miss.

import { isEphemeralName } from '@tsq/protocol'

import { absentPeers, AWAITED_MS, withoutDrained } from '../api/missed-nodes.ts'
import { finding, type Finding, limited, listed, waitText } from './finding.ts'
import { suspicionsOf } from './gossip.ts'
import type { NodeReport } from './report.ts'
import { isCutOff } from './witnesses.ts'

export interface Naming {
  readonly nameOf: (address: string) => string
  /** A node that is missed and still responds was paused, or is cut off from NATS only. */
  readonly isResponding: (address: string) => boolean
}

export function absenceFindings(
  nodes: readonly NodeReport[],
  { nameOf, isResponding }: Naming,
): Finding[] {
  const witnesses = nodes.filter((node) => !isCutOff(node, nodes))
  const ages = absentPeers(witnesses.map(({ replication }) => replication))
  const local = localTopicsText(nodes)
  const absent = new Set([...ages.keys(), ...ownersOfSilentStreams(witnesses)])
  const findings = [...absent].toSorted().flatMap((address): Finding[] => {
    const node = nameOf(address)
    const ms = ages.get(address)
    const time = ms === undefined ? '' : ` for ${waitText(ms)}`
    if (isResponding(address)) {
      const cause = `The other nodes have not heard from ${node}${time}.`
      return [finding('NODE_ABSENT', { cause, advice: 'running', node })]
    }
    if (local === '' && suspicionsOf(nodes, address).some(({ state }) => state === 'dead'))
      return []
    const cause = `${node} ${ms === undefined ? 'is' : 'has been'} stopped or down${time}.${local}`
    if ((ms ?? 0) < AWAITED_MS) return [finding('NODE_ABSENT', { cause, advice: 'silent', node })]
    return [
      finding('NODE_ABSENT', {
        level: local === '' ? 'done' : 'notice',
        cause: `${cause} The replicated topics do not need it, and it can rejoin at any time.`,
        advice: 'none',
      }),
    ]
  })
  return limited(findings)
}

/** Nodes of 0.9.0 are missed only through their streams. A node that waits for a stream itself has a new disk, and runs. */
function ownersOfSilentStreams(nodes: readonly NodeReport[]): string[] {
  const streams = nodes.flatMap(({ address, replication }) =>
    (replication ? withoutDrained(replication).silent : [])
      .filter(({ why }) => why !== 'damaged')
      .map(({ from }) => ({ from, isLeftBehind: from === address })),
  )
  return [...Map.groupBy(streams, ({ from }) => from)]
    .filter(([, some]) => !some.some(({ isLeftBehind }) => isLeftBehind))
    .map(([from]) => from)
}

/**
 * The sentence about an absent node's local topics, or nothing if every topic is replicated. No other node
 * knows which of them it had, or how many messages.
 */
function localTopicsText(nodes: readonly NodeReport[]): string {
  const names = nodes
    .filter(({ replication }) => replication !== undefined)
    .flatMap(({ topics }) => [...topics.values()])
    .filter(({ topic_name: name, replicated }) => replicated === false && !isEphemeralName(name))
    .map(({ topic_name: name }) => name)
  if (names.length === 0 && !nodes.some(({ replication }) => replication?.replicated_topics))
    return ''
  const examples = names.length === 0 ? '' : `, such as ${listed([...new Set(names)].toSorted())},`
  return ` Local topics${examples} are not replicated: any messages that it had in them are missing, unless it returns with its disk.`
}
