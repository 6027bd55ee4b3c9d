// Filters for HTTP exchanges, captured or recorded.

import { compile, type Language, type Name, valueAt } from '@tsq/expression'

import { decodedBody } from '../http/content.ts'
import {
  type Exchange,
  headerOf,
  hostOf,
  type HttpMessage,
  latencyOf,
  pathOf,
  queryOf,
  readable,
} from '../http/exchange.ts'
import { type RouteOf, routesWith } from '../http/route.ts'
import { BodyView } from './body-view.ts'
import { languageWith } from './language.ts'

const SECOND = 1_000_000
/** A string literal, or the name of a header with hyphens, which would be read as subtractions. */
const HYPHENATED = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|(\bheader\.\w+(?:-\w+)+)/g

class MessageView extends BodyView {
  readonly #message: HttpMessage | undefined

  constructor(message: HttpMessage | undefined) {
    super()
    this.#message = message
  }

  protected get bytes(): Buffer {
    return (this.#message && decodedBody(this.#message)) ?? Buffer.alloc(0)
  }
}

/** Its body is the request's. */
class ExchangeView extends MessageView {
  readonly exchange: Exchange
  readonly response: MessageView
  readonly routeOf: RouteOf

  constructor(exchange: Exchange, routeOf: RouteOf) {
    super(exchange.request)
    this.exchange = exchange
    this.response = new MessageView(exchange.response)
    this.routeOf = routeOf
  }
}

function text(read: (exchange: Exchange, view: ExchangeView) => string): Name<ExchangeView> {
  return { type: 'text', read: (view) => read(view.exchange, view) }
}

function number(read: (exchange: Exchange) => number | boolean | undefined): Name<ExchangeView> {
  return { type: 'number', read: ({ exchange }) => Number(read(exchange)) }
}

function header(side: 'request' | 'response'): (path: readonly string[]) => Name<ExchangeView> {
  return (path) => {
    const name = path.join('.').toLowerCase()
    const hyphenated = name.replaceAll('_', '-')
    return text((exchange) => {
      const headers = exchange[side]?.headers ?? []
      return readable(headerOf(headers, hyphenated) ?? headerOf(headers, name) ?? '')
    })
  }
}

const NAMES = {
  method: text(({ request }) => request.method),
  host: text(({ request }) => hostOf(request).toLowerCase().replace(/:\d*$/, '')),
  path: text(({ request }) => readable(pathOf(request))),
  query: text(({ request }) => readable(queryOf(request))),
  route: text(({ request }, { routeOf }) => routeOf(request)),
  status: number(({ response }) => response?.status ?? 0),
  latency: number((exchange) => latencyOf(exchange) / SECOND),
  bytes: number(({ request }) => request.bodyBytes),
  body: text((_, view) => view.text),
  'response.bytes': number(({ response }) => response?.bodyBytes),
  'response.body': text((_, view) => view.response.text),
  client: text(({ connection }) => connection.client),
  server: text(({ connection }) => connection.server),
  conn: number(({ connection }) => connection.number),
  tls: number(({ connection }) => connection.isTls),
  hole: number(
    ({ request, response }) => request.flaw === 'missing' || response?.flaw === 'missing',
  ),
}

/** The names that a filter can use. docs/guides/companions/capturing.md#http-traffic describes them. */
const names: ReadonlyMap<string, Name<ExchangeView>> = new Map(Object.entries(NAMES))

const common = languageWith(names)
const language: Language<ExchangeView> = {
  ...common,
  paths: new Map([
    ...common.paths!,
    ['header', header('request')],
    ['response.header', header('response')],
    [
      'response.body.json',
      (path) => ({ type: 'any', read: ({ response }) => valueAt(response.json, path) }),
    ],
  ]),
}

export interface ExchangeFilter {
  readonly text: string
  /** Whether it inspects bodies, which must then be kept whole. */
  readonly needsBody: boolean
  /** For each name that the filter restricts to a set of strings, that set. */
  readonly requires: ReadonlyMap<string, readonly string[]>
  readonly accepts: (exchange: Exchange) => boolean
}

/**
 * Compiles a filter such as `method == "POST" && status >= 500`.
 *
 * @throws {ExpressionError} with the position and a suggestion
 */
export function compileExchangeFilter(given: string, routeOf = routesWith()): ExchangeFilter {
  const source = given.replace(
    HYPHENATED,
    (all, name?: string) => name?.replaceAll('-', '_') ?? all,
  )
  const { holds, names: used, requires } = compile(source, language)
  return {
    text: given,
    needsBody: [...used].some((name) => /^(?:response\.)?body\b/.test(name)),
    requires,
    accepts: (exchange) => holds(new ExchangeView(exchange, routeOf)),
  }
}
