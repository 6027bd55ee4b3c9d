// `--sample-key` for requests.

import { valueAt } from '@tsq/expression'

import { decodedBody } from '../../http/content.ts'
import { type Exchange, headerOf, pathOf, queryOf } from '../../http/exchange.ts'
import { jsonIn } from '../sampling.ts'

/** Returns undefined or null if the request has no key. */
export type RequestKey = (exchange: Exchange) => unknown

export const REQUEST_KEYS =
  'body.json.PATH, header.NAME, cookie.NAME, query.NAME, path, client, conn'

/** Returns undefined for an invalid name. */
export function requestKeyFor(key: string): RequestKey | undefined {
  if (key === 'path') return ({ request }) => pathOf(request)
  if (key === 'conn') return ({ connection }) => connection.number
  if (key === 'client') return ({ connection }) => connection.client.replace(/:\d+$/, '') || null
  const [, kind, name = ''] = /^(body\.json|header|cookie|query)\.(.+)$/.exec(key) ?? []
  if (kind === 'header') return ({ request }) => headerOf(request.headers, name.toLowerCase())
  if (kind === 'query') return ({ request }) => new URLSearchParams(queryOf(request)).get(name)
  if (kind === 'cookie') {
    return ({ request }) =>
      headerOf(request.headers, 'cookie')
        ?.split(/[;,] */)
        .find((cookie) => cookie.startsWith(`${name}=`))
        ?.slice(name.length + 1)
  }
  if (kind === undefined) return undefined
  const steps = name.split('.')
  return ({ request }) => valueAt(jsonIn(decodedBody(request) ?? request.body), steps)
}
