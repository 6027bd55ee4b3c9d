// Hot: runs for every request of a consumer.
//
// People send parameters in the query, as a form or as JSON, and `curl -d` calls all bodies a form.
// So the content type is ignored, and the query and the body are merged.

import { bodyText, HttpError, HttpRequest, invalidEscapesIn, Query, suggestion } from '@tsq/daemon'
import { isObject } from '@tsq/protocol'

import { MAX_BATCH } from '../../receive/limits.ts'
import { groupTokens, type TokenGroup } from '../../receive/tokens.ts'
import type { Declared } from '../spec/parameter.ts'
import { MESSAGE_ID } from '../spec/parameters.ts'

const MAX_TEXT_SHOWN = 64
const NO_TOKEN = /^[\s,]*$/

/** What a worker says of one token besides its response: fields such as `result_json`, by name. */
export type Report = Readonly<Record<string, string>>

/** What a route reads. */
export interface Accepted {
  readonly names: readonly string[]
  /** The parameter that has tokens, followed by its other names. */
  readonly tokenNames: readonly [string, ...string[]]
  /** The fields that a listed token may have, if it is given as an object. */
  readonly reportNames: readonly string[]
}

export function acceptedBy(
  { required, optional }: Declared,
  tokenNames: Accepted['tokenNames'],
  reportNames: readonly string[] = [],
): Accepted {
  return {
    names: [...new Set([...Object.keys({ ...required, ...optional }), ...tokenNames])],
    tokenNames,
    reportNames,
  }
}

/** A request whose `query` also has the fields of its body. */
export class Arguments extends HttpRequest {
  /** The tokens of a JSON list; undefined if the body has none. Others are in the query. */
  listed: string[] | undefined
  /** The reports of the listed tokens, by token. */
  reports: Map<string, Report> | undefined
  readonly #accepted: Accepted
  readonly #values = new Map<string, string>()
  readonly #merged = new Query(this.#values)

  /** @throws {HttpError} 400 */
  constructor(request: HttpRequest, accepted: Accepted) {
    super(request.raw, request.params, request.body)
    this.#accepted = accepted
    const { query, url } = request
    if (query.conflicting === undefined) {
      for (const name of query.names()) this.#add(name, query.get(name)!)
    } else this.#addForm(url.slice(url.indexOf('?')))
    const body = bodyText(request.body).trim()
    if (body.startsWith('{') || body.startsWith('[')) this.#addJson(body)
    else if (body !== '' && body !== 'null') this.#addForm(body)
  }

  override get query(): Query {
    return this.#merged
  }

  #addForm(text: string): void {
    const problem = invalidEscapesIn(text)
    if (problem !== undefined) refuseBody(problem)
    for (const [name, value] of new URLSearchParams(text)) this.#add(name, value)
  }

  #addJson(text: string): void {
    const { tokenNames } = this.#accepted
    const json = parseJson(text)
    const fields = Array.isArray(json) ? { [tokenNames[0]]: json } : json
    for (const [name, value] of Object.entries(fields)) {
      if (name === 'token' && value === null && tokenNames.includes(name)) continue
      // Go encodes an empty slice as null.
      if (tokenNames.includes(name) && (value === null || Array.isArray(value)))
        this.#addList(name, value ?? [])
      else if (typeof value === 'string' || typeof value === 'number') this.#add(name, `${value}`)
      else {
        this.#checkName(name)
        const kind = name.endsWith('_json') ? 'JSON text in a string' : 'a string or a number'
        if (value !== null) refuseBody(`${name} must be ${kind}`)
      }
    }
  }

  #addList(name: string, list: readonly unknown[]): void {
    const tokens = list.map((one) => (typeof one === 'string' ? one : this.#addReport(name, one)))
    this.listed = [...(this.listed ?? []), ...tokens]
  }

  /** Returns the report's token. */
  #addReport(name: string, entry: unknown): string {
    const { reportNames } = this.#accepted
    const { token, ...report } = isObject(entry) ? entry : {}
    const fields = Object.entries(report)
    const isReport =
      fields.length === 1 &&
      fields.every(([field, value]) => reportNames.includes(field) && typeof value === 'string')
    if (typeof token !== 'string' || !isReport) {
      const advice = token === undefined ? '' : `: send each message's "token"`
      const objects = `; an entry may also be an object with a token and the text ${reportNames.join(' or ')}`
      refuseBody(
        `${name} must be a list of strings${advice}${reportNames.length > 0 ? objects : ''}`,
      )
    }
    this.reports ??= new Map()
    this.reports.set(token, report as Report)
    return token
  }

  #add(given: string, value: string): void {
    // The usual cache buster.
    if (given === '_') return
    this.#checkName(given)
    // An empty `token` comes from an unset variable, and counts as missing. An empty `tokens` is an empty list.
    if (given === 'token' && NO_TOKEN.test(value)) return
    const { tokenNames } = this.#accepted
    const isToken = tokenNames.includes(given)
    const name = isToken ? tokenNames[0] : given
    const earlier = this.#values.get(name)
    if (earlier === undefined) this.#values.set(name, value)
    else if (isToken) this.#values.set(name, `${earlier},${value}`)
    else if (earlier !== value)
      unsupported(`parameter "${name}" is given twice, with different values`)
  }

  #checkName(name: string): void {
    const { names } = this.#accepted
    if (names.includes(name)) return
    const shown = name.slice(0, MAX_TEXT_SHOWN)
    const advice = suggestion(shown, names) || `; this route takes ${names.join(', ')}`
    unsupported(`parameter "${shown}" is not supported here${advice}`)
  }
}

export interface Tokens {
  readonly texts: readonly string[]
  readonly groups: readonly TokenGroup[]
}

/**
 * The tokens of a request; undefined if it has not even an empty list.
 *
 * @param unlisted the value of the parameter `name`.
 * @throws {HttpError} 400
 */
export function tokensOf(
  { listed }: Arguments,
  name: 'token' | 'finish',
  unlisted: readonly string[] | undefined,
): Tokens | undefined {
  const texts = listed && unlisted ? [...unlisted, ...listed] : (listed ?? unlisted)
  if (texts === undefined) return undefined
  const refuse = (detail: string): never => {
    throw new HttpError(400, `INVALID_ARG_${name.toUpperCase()}`, {}, detail)
  }
  if (texts.length > MAX_BATCH) refuse(`too many tokens: ${texts.length} > ${MAX_BATCH}`)
  const groups = groupTokens(texts)
  if (typeof groups !== 'number') return { texts, groups }
  const text = texts[groups]!
  const what = MESSAGE_ID.test(text) ? 'a message id' : 'not a token'
  return refuse(
    `"${text.slice(0, MAX_TEXT_SHOWN)}" is ${what}; send the whole "token" of a message from /receive`,
  )
}

function parseJson(text: string): object {
  try {
    return JSON.parse(text) as object
  } catch (error) {
    return refuseBody(`the body is not valid JSON: ${(error as Error).message}`)
  }
}

function refuseBody(detail: string): never {
  throw new HttpError(400, 'INVALID_BODY', {}, detail)
}

function unsupported(detail: string): never {
  throw new HttpError(400, 'UNSUPPORTED_ARG', {}, detail)
}
