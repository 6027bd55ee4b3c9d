// Tells nsqd that a running instance still lists its schedules. See nsqd/src/declare/renewal.ts.

import { readAs } from '../../responses/fields.ts'
import { SCHEDULES } from '../../responses/schedules.ts'
import type { Admin } from '../admin.ts'
import type { Declaration } from '../job-types.ts'
import { RUNNER } from '../methods/base.ts'
import { incomplete, type Operation } from '../operation.ts'
import { isInCatalog } from './declare.ts'

type Renewal = Pick<Declaration, 'schedules' | 'version' | 'appliedOn'>

/** @throws {AdminError} */
export async function renewSchedules(
  admin: Admin,
  topic: string,
  channel: string,
  { schedules = {}, version, appliedOn = {} }: Renewal,
): Promise<void> {
  await admin[RUNNER].run({ topic, channel, options: {} }, [], async (operation) => {
    const shared = Object.values(appliedOn).find((incarnation) => isInCatalog({ incarnation }))
    const nodes = shared === undefined ? Object.keys(appliedOn) : await operation.allNodes()
    const holders = shared === undefined ? await holdersOf(operation, nodes) : undefined
    // Any one node speaks for a cluster.
    const asked = shared === undefined ? nodes : [nodes[Math.floor(Math.random() * nodes.length)]!]
    const replies = await operation.each<object>(asked, async (node) => {
      // A node that has given up its copy of a schedule must not restore it.
      const own = Object.entries(schedules).filter(
        ([name]) => holders?.get(name)?.has(node) ?? true,
      )
      await operation.transport.request(node, {
        method: 'PUT',
        path: '/channel/declare',
        params: { topic, channel, repeat: shared ?? appliedOn[node]!, renew: 'true' },
        body: JSON.stringify({ version, schedules: Object.fromEntries(own) }),
      })
      return {}
    })
    return operation.result<object>(replies)
  })
}

/** For each schedule, the nodes without replication that have it. */
async function holdersOf(
  operation: Operation,
  nodes: readonly string[],
): Promise<Map<string, Set<string>>> {
  const holders = new Map<string, Set<string>>()
  if (nodes.length === 1) return holders
  const lists = await operation.read(nodes, '/schedules', {}, (json) => readAs(SCHEDULES, json))
  // A node that does not respond may have any of them.
  if (lists.length < nodes.length) throw incomplete(operation.result([]))
  for (const { node, schedules } of lists)
    for (const { name } of schedules) holders.getOrInsertComputed(name, () => new Set()).add(node)
  return holders
}
