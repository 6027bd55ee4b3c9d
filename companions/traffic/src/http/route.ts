// Groups requests by route, such as `GET /orders/:id`.

import { pathOf, readable, type RequestHead } from './exchange.ts'

const MAX_ROUTE_CHARS = 200
/** A number, a UUID, a hash, a date, or a long token with a digit. An extension after it is kept. */
const ID = /^(?:\d[\d_:-]*|(?=[a-f-]*\d)[\da-f-]{8,}|(?=[a-z_=-]*\d)[\w=-]{20,})(\.[a-z]\w*)?$/i

export type RouteOf = (request: RequestHead) => string

/**
 * Returns a function that names the route of a request. Path segments that look like ids become `:id`.
 *
 * @param patterns tried first, in order. `:name` and `{name}` match one segment, and a final `*` matches the rest.
 */
export function routesWith(patterns: readonly string[] = []): RouteOf {
  const split = patterns.map((pattern) => pattern.split('/'))
  return (request) => {
    const segments = readable(pathOf(request)).split('/')
    const route =
      split.find((pattern) => matches(pattern, segments)) ??
      segments.map((segment) => segment.replace(ID, ':id$1'))
    return `${request.method} ${route.join('/')}`.slice(0, MAX_ROUTE_CHARS)
  }
}

export function routesProblem(patterns: readonly string[]): string | undefined {
  const isValid = patterns.every((pattern) => /^\/[^*?]*(?:(?<=\/)\*)?$/.test(pattern))
  return isValid ? undefined : 'must be a path such as /users/:name or /static/*'
}

function matches(pattern: readonly string[], segments: readonly string[]): boolean {
  const isOpen = pattern.at(-1) === '*'
  if (isOpen ? segments.length < pattern.length : segments.length !== pattern.length) return false
  return pattern.every(
    (part, i) => part === '*' || part === segments[i] || (/^[:{]/.test(part) && segments[i] !== ''),
  )
}
