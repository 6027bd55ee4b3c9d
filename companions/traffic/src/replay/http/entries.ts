// Joins the findings that have one cause, such as a header that every route has lost.

import { safe } from '../../show/safe-text.ts'
import { whole } from '../../show/units.ts'
import { ABSENT } from '../compare/difference.ts'
import type { Finding, RouteResults } from './results.ts'

const MAX_LISTED = 5

/** The first finding of a cause, with the routes and the places of the others. */
export interface Entry extends Finding {
  readonly routes: Set<string>
  readonly groups: Set<string>
}

/** Leaves out a route whose findings are all listed under earlier ones. */
export function entriesOf(routes: readonly RouteResults[]): Map<RouteResults, Entry[]> {
  const byCause = new Map<string, { entry: Entry; route: RouteResults }>()
  const byRoute = new Map<RouteResults, Entry[]>()
  for (const route of routes) {
    const findings = [...route.findings.values()].toSorted((one, other) => other.count - one.count)
    for (const finding of findings) {
      const known = byCause.get(causeOf(finding))
      if (known === undefined) {
        const entry = { ...finding, routes: new Set<string>(), groups: new Set<string>() }
        byCause.set(causeOf(finding), { entry, route })
        byRoute.getOrInsert(route, []).push(entry)
        continue
      }
      if (known.route !== route) known.entry.routes.add(route.route)
      if (known.entry.group !== finding.group) known.entry.groups.add(finding.group)
    }
  }
  return byRoute
}

export function elsewhereOf({ routes, groups, cause }: Entry): string[] {
  return [
    ...(routes.size > 0 ? [`also in ${listOf(routes)}`] : []),
    ...(groups.size > 0 ? [`also at ${listOf(groups)}`] : []),
    ...(cause === undefined ? [] : [`if it is intended, add --ignore='${safe(cause)}'`]),
  ]
}

function causeOf({ cause, group, recorded, replayed }: Finding): string {
  if (cause !== undefined) return cause
  // A field that is gone or new is one change, whatever its values and whatever contains it.
  const isField = group.startsWith('$') && !group.endsWith(']')
  const name = isField ? group.slice(group.lastIndexOf('.')) : group
  if (replayed === ABSENT) return `without ${name}`
  return recorded === ABSENT ? `with ${name}` : JSON.stringify([group, recorded, replayed])
}

function listOf(names: ReadonlySet<string>): string {
  const rest = names.size > MAX_LISTED ? ` and ${whole(names.size - MAX_LISTED)} more` : ''
  return safe([...names].slice(0, MAX_LISTED).join(', ')) + rest
}
