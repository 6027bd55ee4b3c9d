// The one check of an nsqd's release. All other checks of features tell tsq's nsqd from NSQ's.

import { SourceError } from './http/upstream-error.ts'
import { readAs } from './responses/fields.ts'
import { INFO } from './responses/nodes.ts'
import type { Getter } from './survey.ts'

const OLDEST_RELEASE = '0.8.0'
/** `/info` has NSQ's version, so the release is told by the last feature that it has added. */
const ITS_LAST_FEATURE = 'announces_drain'

/** For each client, the nodes that have passed. They are not asked again. */
const accepted = new WeakMap<Getter, Set<string>>()
const MAX_ACCEPTED = 10_000

/**
 * Says which of these nodes are too old, and what to do. Undefined if none is. A node that does not
 * respond is asked again next time, and the caller's own requests report its failure.
 */
export async function tooOldAmong(
  api: Getter,
  nodes: readonly string[],
): Promise<string | undefined> {
  const known = accepted.get(api) ?? new Set<string>()
  accepted.set(api, known)
  if (known.size > MAX_ACCEPTED) known.clear()
  const old: string[] = []
  const check = async (node: string): Promise<void> => {
    try {
      const { features } = await api.get(node, '/info', {}, (json) => readAs(INFO, json))
      // NSQ's nsqd lists no features.
      if (features.length === 0 || features.includes(ITS_LAST_FEATURE)) known.add(node)
      else old.push(node)
    } catch (error) {
      if (!(error instanceof SourceError)) throw error
    }
  }
  await Promise.all(nodes.filter((node) => !known.has(node)).map(check))
  if (old.length === 0) return undefined
  return `this release needs nsqd of tsq ${OLDEST_RELEASE} or later; too old: ${old.toSorted().join(', ')}. Upgrade the servers first, with the tsq command of their own release`
}
