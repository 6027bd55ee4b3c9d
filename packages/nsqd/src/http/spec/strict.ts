// Refuses parameters that a route would ignore, since `limt=1` or `dryrun=true` would otherwise discard everything.

import {
  decodeText,
  HttpError,
  type HttpRequest,
  nearest,
  type Route,
  type RouteInput,
} from '@tsq/daemon'

import type { Endpoint } from './endpoint.ts'
import { endpointOf } from './endpoints.ts'
import { hasMeaning } from './known-names.ts'

const MAX_NAME_SHOWN = 64

export function inputOf(route: Route): RouteInput {
  const { required, optional, body } = endpointOf(route)
  const parameters = { ...required, ...optional }
  const query = Object.keys(parameters)
  const values: Record<string, readonly string[]> = {}
  for (const [name, { understood }] of Object.entries(parameters)) {
    if (understood !== undefined) values[name] = understood
  }
  return { query, values, ...(body !== undefined && { body: 'any' }) }
}

export function strict(route: Route): Route {
  const endpoint = endpointOf(route)
  const known = new Set(Object.keys({ ...endpoint.required, ...endpoint.optional }))
  return {
    ...route,
    handle: (request) => {
      if (!isPlainlyValid(request, endpoint, known)) checkParameters(request, endpoint)
      return route.handle(request)
    },
  }
}

/** Most requests have only known parameters, each once, and no body in which others could be. */
function isPlainlyValid(
  request: HttpRequest,
  { required, body }: Endpoint,
  known: Set<string>,
): boolean {
  if (body === undefined && request.body.length > 0) return false
  // A route without a topic does not refuse a malformed query here.
  if (required?.['topic'] === undefined) return false
  try {
    const { query } = request
    for (const name of query.names()) if (!known.has(name)) return false
    return query.conflicting === undefined
  } catch {
    // The route refuses a malformed query, in the order of NSQ's checks.
    return true
  }
}

function checkParameters(request: HttpRequest, endpoint: Endpoint): void {
  const { required, optional, refuses, body } = endpoint
  const known = Object.keys({ ...required, ...optional })
  // A malformed query or a missing topic keeps NSQ's error.
  if (required?.['topic'] !== undefined && !request.query.has('topic')) return
  const matters = (name: string, value: string): boolean => {
    // `_` is the usual cache buster.
    if (refuses === 'all') return name !== '_'
    if (/^dry/i.test(name) || nearest(name, ['dry_run']) !== undefined) return true
    return value !== '' && endpoint.tolerates?.(name, value) !== true && hasMeaning(name, known)
  }
  const query = new URLSearchParams(/\?(.*)/.exec(request.url)?.[1])
  for (const [name, value] of query) {
    if (!matters(name, value)) continue
    if (!known.includes(name))
      refuse(name, `is not supported here; this route takes ${known.join(', ') || 'none'}`)
    if (value !== query.get(name)) refuse(name, 'is given more than once')
  }
  if (body !== undefined) return
  // `curl -d limit=1` sends its parameter in the body. Required ones are either in the query or reported as missing.
  for (const [name, value] of fieldsOf(unreadText(request.body))) {
    if (Object.hasOwn(required ?? {}, name)) continue
    if (matters(name, value) && value !== query.get(name))
      refuse(name, 'is in the body, but only the query string is read')
  }
}

/** The route does not read this body, so one that is not text has no fields to refuse. */
function unreadText(body: Buffer): string {
  try {
    return decodeText(body, 'the request body').trim()
  } catch {
    return ''
  }
}

function fieldsOf(body: string): Iterable<[string, string]> {
  try {
    const json = (JSON.parse(body) ?? {}) as Record<string, unknown>
    return Object.entries(json).map(([name, value]) => [name, textOf(value)])
  } catch {
    return new URLSearchParams(body)
  }
}

/** One value that has no text, such as a deeply nested list, must not hide the body's fields. */
function textOf(value: unknown): string {
  try {
    return String(value)
  } catch {
    return '...'
  }
}

function refuse(name: string, problem: string): never {
  throw new HttpError(
    400,
    'UNSUPPORTED_ARG',
    {},
    `parameter "${name.slice(0, MAX_NAME_SHOWN)}" ${problem}`,
  )
}
