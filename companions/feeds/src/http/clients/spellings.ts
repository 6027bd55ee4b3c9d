// Stream's clients spell the same request in different ways. Routes use the documented spelling, and the others are
// translated here.

import type { HttpRequest } from '@tsq/daemon'

/** Names that differ from the documented one by more than camelCase and snake_case. */
const NAME_ALIASES: ReadonlyMap<string, string> = new Map([
  // JavaScript
  ['foreignID', 'foreign_id'],
  ['ownReactions', 'withOwnReactions'],
  ['withUserId', 'user_id'],
  // Go
  ['reaction_limit', 'recentReactionsLimit'],
  // .NET
  ['override_existing', 'override'],
])

/** The known parameter or field that a client means by this name. */
export function knownName(written: string, known: readonly string[]): string | undefined {
  if (known.includes(written)) return written
  const snakeCase = written.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
  const camelCase = written.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase())
  const alias = NAME_ALIASES.get(written)
  return known.find((name) => name === snakeCase || name === camelCase || name === alias)
}

/** Python and .NET write `True`, PHP `1`, and Java `YES`. */
export function parseFlag(text: string): boolean | undefined {
  if (/^(?:1|true|yes)$/i.test(text)) return true
  return /^(?:0|false|no)$/i.test(text) ? false : undefined
}

/** PHP encodes an empty object as `[]`. */
export function emptyListAsObject(given: unknown): unknown {
  return Array.isArray(given) && given.length === 0 ? {} : given
}

const PATH_ALIASES: readonly (readonly [documented: RegExp, alias: string])[] = [
  // Python, Go, Ruby and PHP
  [/\/following\//, '/follows/'],
  // PHP
  [/\/collections\/$/, '/meta/'],
]

/**
 * Adds the other paths of each route. Java and Ruby omit some final slashes, and follow no redirects. Those paths come
 * last, because routes are matched in order.
 */
export function withPathAliases<Route extends { readonly path: string }>(
  routes: readonly Route[],
): Route[] {
  const aliased = routes.flatMap((route) => [
    route,
    ...PATH_ALIASES.filter(([documented]) => documented.test(route.path)).map(
      ([documented, alias]) => ({ ...route, path: route.path.replace(documented, alias) }),
    ),
  ])
  return [...aliased, ...aliased.map((route) => ({ ...route, path: route.path.slice(0, -1) }))]
}

/** The .NET client treats any status but 201 as a failed update. */
export function successStatus({ method, headers }: HttpRequest): number {
  const isDotNet = String(headers['x-stream-client']).startsWith('stream-net')
  return method === 'POST' || (method === 'PUT' && isDotNet) ? 201 : 200
}
