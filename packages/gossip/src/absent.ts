import type { AbsentNode } from '@tsq/admin/stats'
import { hostPort } from '@tsq/daemon'
import type { Member } from '@tsq/memberlist'

import { decodeMeta, type NodeMeta } from './node-meta.ts'
import type { KnownNode } from './directory.ts'

/** The suspected or dead members, except those that have restarted under a new name. */
export function absentNodes(
  members: readonly Pick<Member, 'incarnation' | 'meta' | 'state'>[],
  nodes: Iterable<Pick<KnownNode, 'about' | 'isAlive'>>,
): AbsentNode[] {
  const startedAt = new Map<string, number>()
  for (const { isAlive, about } of nodes) {
    const key = addressKey(about)
    if (isAlive) startedAt.set(key, Math.max(about.startedAt, startedAt.get(key) ?? 0))
  }
  return members.flatMap(({ state, incarnation, meta }) => {
    const about = decodeMeta(meta)
    if (state === 'alive' || state === 'left' || about === undefined) return []
    if ((startedAt.get(addressKey(about)) ?? 0) > about.startedAt) return []
    return [{ node: hostPort(about.broadcastAddress, about.httpPort), state, incarnation }]
  })
}

function addressKey({ broadcastAddress, tcpPort, httpPort }: NodeMeta): string {
  return `${broadcastAddress} ${tcpPort} ${httpPort}`
}
