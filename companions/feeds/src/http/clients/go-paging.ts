// Stream's Go client does not follow `next`. It copies the parameters that it knows, `id_lt` among them, into a new
// request. For that client, `id_lt` therefore also carries the parameters that would be lost:
//
//   id_lt => [ id ] ":" base64url(JSON object of parameters)

import type { HttpRequest } from '@tsq/daemon'
import { isObject } from '@tsq/protocol'

import { refuse } from '../../feed-error.ts'

/** Returns the query of `next`. For the Go client, the `dropped` parameters are copied into `id_lt`. */
export function packQuery(request: HttpRequest, query: string, dropped: readonly string[]): string {
  if (!String(request.headers['x-stream-client']).startsWith('stream-go')) return query
  const params = new URLSearchParams(query)
  const carried = [...params].filter(([name]) => dropped.includes(name))
  if (carried.length === 0) return query
  const packed = Buffer.from(JSON.stringify(Object.fromEntries(carried))).toString('base64url')
  params.set('id_lt', `${params.get('id_lt') ?? ''}:${packed}`)
  return params.toString()
}

/**
 * Restores the parameters in `id_lt`, unless the request has them itself.
 *
 * @throws {FeedError} `InputException`
 */
export function unpackQuery(query: string): URLSearchParams {
  const params = new URLSearchParams(query)
  const [, id = '', packed] = /^([^:]*):(.*)$/.exec(params.get('id_lt') ?? '') ?? []
  if (packed === undefined) return params
  const carried = decode(packed)
  if (!isObject(carried)) refuseCursor()
  params.set('id_lt', id)
  for (const [name, value] of Object.entries(carried)) {
    if (typeof value !== 'string') refuseCursor()
    if (!params.has(name)) params.set(name, value)
  }
  return params
}

function refuseCursor(): never {
  return refuse('invalid id_lt: use an id, or the next of a page')
}

function decode(packed: string): unknown {
  try {
    return JSON.parse(Buffer.from(packed, 'base64url').toString())
  } catch {
    return undefined
  }
}
