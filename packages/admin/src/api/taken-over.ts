// A failed machine stays in nsqlookupd's list for minutes.
// That does not matter to a replicated topic once the other nodes serve all of it.
// See docs/dev/calls-across-nodes.md#any-node-answers-for-the-cluster.

import { SourceError } from '../http/upstream-error.ts'
import { readAs } from '../responses/fields.ts'
import { INFO } from '../responses/nodes.ts'
import { SCOPE } from '../responses/scope.ts'
import type { ReplicationSnapshot } from '../responses/stats/index.ts'
import type { Getter } from '../survey.ts'
import { type Discovered, statsParams } from './transport.ts'

/** The nodes that these reports name as members of their cluster, whether they run or not. */
export function membersIn(reports: readonly (ReplicationSnapshot | undefined)[]): string[] {
  return reports
    .filter((report) => report !== undefined)
    .flatMap(({ peers = [], absent_peers: absent = [], silent, adopted }) => [
      ...[...peers, ...absent].map(({ address }) => address),
      ...[...silent, ...adopted].map(({ from }) => from),
    ])
}

/** Turns the absent members into warnings, if the responding nodes have every part of the topic. */
export async function withoutTakenOver(
  api: Getter,
  discovered: Discovered,
  topic: string,
): Promise<Discovered> {
  const { addresses, failed, missed = [], warnings, fleet } = discovered
  const down = failed.filter(
    ({ node, kind, code }) =>
      kind === 'nsqd' && code === 'UNREACHABLE' && fleet!.members.includes(node),
  )
  const absent = [...down, ...missed]
  if (absent.length === 0 || !(await servesAll(api, addresses, topic))) return discovered
  return {
    ...discovered,
    failed: failed.filter((one) => !down.includes(one)),
    missed: [],
    warnings: [
      ...warnings,
      ...absent.map(
        ({ node }) => `skipped ${node}, which is down: the other nodes serve all of ${topic}`,
      ),
    ],
  }
}

/** False also if the first of these nodes cannot tell. The absent nodes then keep their own errors. */
async function servesAll(api: Getter, nodes: readonly string[], topic: string): Promise<boolean> {
  try {
    // A node that is unreachable only from here still serves its part.
    const { peers } = await api.get(nodes[0]!, '/info', {}, (json) => readAs(INFO, json))
    if (peers?.every((peer) => nodes.includes(peer)) !== true) return false
    const params = { ...statsParams(topic), cluster: 'true' }
    const { scope, missing = [] } = await api.get(nodes[0]!, '/stats', params, (json) =>
      readAs(SCOPE, json),
    )
    return scope === 'cluster' && missing.length === 0
  } catch (error) {
    if (error instanceof SourceError) return false
    throw error
  }
}
