// The one check of an nsqd's release, for the commands, `Admin`, `Queue` and `EventBus`.
// The Python and Go libraries look for the same feature.

import { AdminError } from './api/error.ts'
import { SourceError } from './http/upstream-error.ts'
import { readAs } from './responses/fields.ts'
import { INFO } from './responses/nodes.ts'
import type { Getter } from './survey.ts'

/** `/info` has NSQ's version, so the release is recognized by a feature that it has added. */
const OLDEST = { release: '0.9.0', feature: 'results' } as const

/** For each client, the nodes that have passed. They are not asked again. */
const accepted = new WeakMap<Getter, Set<string>>()
const MAX_ACCEPTED = 10_000

/**
 * Refuses the nodes that are too old. A node that does not respond is asked again next time, and the
 * caller's own requests report its failure.
 *
 * @param refusesNsq whether NSQ's nsqd is refused too. It must be the same for each call with one `api`.
 * @throws {AdminError} `NOT_SUPPORTED`, which names the nodes.
 */
export async function refuseOlderNodes(
  api: Getter,
  nodes: readonly string[],
  { refusesNsq = false } = {},
): Promise<void> {
  const known = accepted.getOrInsertComputed(api, () => new Set())
  if (known.size > MAX_ACCEPTED) known.clear()
  const problems: string[] = []
  const check = async (node: string): Promise<void> => {
    try {
      const { features } = await api.get(node, '/info', {}, (json) => readAs(INFO, json))
      const isNsq = features.length === 0
      if (isNsq ? !refusesNsq : features.includes(OLDEST.feature)) known.add(node)
      else if (isNsq) problems.push(`nsqd ${node} is NSQ's, which has no jobs or events`)
      else problems.push(`nsqd ${node} is older than tsq ${OLDEST.release}`)
    } catch (error) {
      if (!(error instanceof SourceError)) throw error
    }
  }
  await Promise.all(nodes.filter((node) => !known.has(node)).map(check))
  if (problems.length === 0) return
  const advice = `Upgrade every nsqd to tsq ${OLDEST.release} or later first`
  throw new AdminError('NOT_SUPPORTED', `${problems.toSorted().join('; ')}. ${advice}`)
}
