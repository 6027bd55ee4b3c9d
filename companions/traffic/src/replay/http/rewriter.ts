// Turns a recorded request into the one to send.

import { percentDecoded } from '../../fields/field.ts'
import { isSecretName } from '../../fields/names.ts'
import { MASK, REFUSED } from '../../fields/redaction.ts'
import {
  type Exchange,
  type Header,
  headerOf,
  hostOf,
  type HttpRequest,
  isSwitch,
  isWriting,
  pathAndQueryOf,
} from '../../http/exchange.ts'
import { splitAddress } from '../../tcp/address.ts'
import { isOwn } from '../compare/origins.ts'
import { parseHeaderRule, parseParameter, Substitution } from './rules.ts'
import type { HttpTarget } from './targets.ts'

const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/
const VALUE = /^[\t\u0020-\u007e\u0080-\u00ff]*$/
const PATH = /^\/[\u0021-\u00ff]*$/
/** They describe the recorded connection and its framing. */
const HOP_BY_HOP: ReadonlySet<string> = new Set([
  'connection',
  'content-length',
  'expect',
  'http2-settings',
  'keep-alive',
  'proxy-connection',
  'trailer',
  'transfer-encoding',
  'upgrade',
])
const FORWARDED_TLS = /^(?:x-forwarded-proto: |forwarded: [^,]*proto="?)https/i
const ABSOLUTE_URL = /^(https?):\/\/([^/?#]+)(.*)$/is

/** Why a request cannot be sent. */
export const UNSENDABLE = {
  incomplete: 'the body is incomplete',
  switching: 'they switch to another protocol',
  encoded: 'the body has a Transfer-Encoding other than chunked',
  invalid: 'the request line or a header is invalid',
} as const

export interface Rewritten {
  readonly method: string
  readonly path: string
  /** Names and values in turn. Without a Host, that of the target is sent. */
  readonly headers: string[]
  readonly body: Buffer
  /** Whether a masked header was left out. */
  readonly lacksCredentials: boolean
  /** The indexes in `headers` of an Origin and a Referer that name the recorded server, if Host does not. */
  readonly ownUrls: readonly number[] | undefined
}

export interface RewriteOptions {
  readonly host: string
  readonly setHeaders: readonly string[]
  readonly removedHeaders: readonly string[]
  readonly headerRules: readonly string[]
  readonly urlRules: readonly string[]
  readonly setParameters: readonly string[]
  readonly clientHeader: string
}

export class Rewriter {
  readonly #host: string
  readonly #added: readonly string[]
  /**
   * The headers of `--set-header` with their credentials made invalid, for a write that was refused
   * in the recording.
   */
  readonly #addedIfRefused: readonly string[]
  readonly #removed: ReadonlySet<string>
  readonly #headerRules: readonly (readonly [string, Substitution])[]
  readonly #urlRules: readonly Substitution[]
  readonly #parameters: readonly (readonly [string, string])[]
  readonly #clientHeader: string
  /** Requests whose client's address is unknown, if it is to be sent. */
  #withoutClient = 0

  constructor(options: RewriteOptions) {
    const added = options.setHeaders.map(parseHeader)
    this.#added = added.flat()
    this.#addedIfRefused = added.flatMap(([name, value]) => {
      const isCredential =
        /^cookie$/i.test(name) || (isSecretName(name) && !/^proxy-|[cx]srf/i.test(name))
      return [name, isCredential ? (/^\w+ /.exec(value)?.[0] ?? '') + REFUSED : value]
    })
    const replaced = added.map(([name]) => name.toLowerCase())
    this.#removed = new Set([
      ...HOP_BY_HOP,
      'host',
      ...replaced,
      ...namesIn(options.removedHeaders),
    ])
    this.#host = options.host
    this.#headerRules = options.headerRules.map(parseHeaderRule)
    this.#urlRules = options.urlRules.map((rule) => new Substitution(rule, ':'))
    this.#parameters = options.setParameters.map(parseParameter)
    this.#clientHeader = options.clientHeader
  }

  /** One sentence for each flag that had no effect. */
  get unused(): string[] {
    const rules = { url: this.#urlRules, header: this.#headerRules.map(([, rule]) => rule) }
    return [
      ...Object.entries(rules).flatMap(([what, list]) =>
        list.flatMap(({ hasMatched, text }) =>
          hasMatched ? [] : [`--rewrite-${what} matched nothing: ${text}`],
        ),
      ),
      ...(this.#withoutClient > 0
        ? ["--client-address-header: the recording lacks some clients' addresses"]
        : []),
    ]
  }

  /** Whether a flag replaces or removes a header. @param name in lower case */
  overrides(name: string): boolean {
    return this.#removed.has(name) || this.#headerRules.some(([header]) => header === name)
  }

  /** @param request that of the exchange, if values in it have been replaced */
  apply(exchange: Exchange, request = exchange.request): Rewritten | keyof typeof UNSENDABLE {
    const { method, body, masked } = request
    if (request.flaw !== undefined) return 'incomplete'
    if (isSwitching(exchange)) return 'switching'
    const path = this.#pathOf(request)
    const host = this.#hostOf(request)
    if (!TOKEN.test(method) || !PATH.test(path) || !VALUE.test(host)) return 'invalid'
    const headers = host === '' ? [] : ['host', host]
    const client = this.#clientHeader === '' ? undefined : this.#clientOf(exchange)
    let lacksCredentials = false
    let ownUrls: number[] | undefined
    for (const [name, recorded] of request.headers) {
      const lower = name.toLowerCase()
      if (lower === 'transfer-encoding' && /gzip|deflate|compress/i.test(recorded)) return 'encoded'
      if (this.#removed.has(lower)) continue
      if (client !== undefined && lower === this.#clientHeader.toLowerCase()) continue
      if (!TOKEN.test(name) || !VALUE.test(recorded)) return 'invalid'
      if (recorded === MASK && masked.includes(lower)) {
        lacksCredentials = true
        continue
      }
      const value = this.#rewritten(lower, recorded)
      if (value !== recorded && !VALUE.test(value)) return 'invalid'
      if ((lower === 'origin' || lower === 'referer') && followsHost(value, request, host))
        (ownUrls ??= []).push(headers.length + 1)
      headers.push(name, value)
    }
    if (client !== undefined) headers.push(this.#clientHeader, client)
    headers.push(...(isRefusedWrite(exchange) ? this.#addedIfRefused : this.#added))
    return { method, path, headers, body, lacksCredentials, ownUrls }
  }

  #pathOf(request: HttpRequest): string {
    let path = pathAndQueryOf(request)
    for (const rule of this.#urlRules) {
      const changed = rule.apply(path)
      if (changed === undefined) continue
      path = changed
      break
    }
    for (const [name, value] of this.#parameters) path = withParameter(path, name, value)
    return path
  }

  #hostOf(request: HttpRequest): string {
    if (this.#host !== 'target')
      return this.#rewritten('host', this.#host === 'recorded' ? hostOf(request) : this.#host)
    if (this.#headerRules.length === 0) return ''
    const host = this.#rewritten('host', hostOf(request))
    return host === hostOf(request) ? '' : host
  }

  #rewritten(name: string, recorded: string): string {
    let value = recorded
    for (const [header, rule] of this.#headerRules)
      if (header === name) value = rule.apply(value) ?? value
    return value
  }

  #clientOf({ connection }: Exchange): string | undefined {
    const host = splitAddress(connection.client)?.host
    if (host === undefined) this.#withoutClient += 1
    return host
  }
}

/** Its client may have repeated it with another credential, so a valid one would apply it twice. */
export function isRefusedWrite({ request, response }: Exchange): boolean {
  return response?.status === 401 && isWriting(request.method)
}

/** The Host header that a target gets. */
export function hostAt({ headers }: Rewritten, { origin }: HttpTarget): string {
  return headers[0] === 'host' ? headers[1]! : origin.slice(origin.indexOf('//') + 2)
}

/** Whether a proxy's header says that the client uses TLS. */
export function isForwardedTls({ headers }: Rewritten): boolean {
  return headers.some((name, i) => i % 2 === 0 && FORWARDED_TLS.test(`${name}: ${headers[i + 1]}`))
}

/** The headers for one target, with its name in Origin and Referer. */
export function headersAt(request: Rewritten, target: HttpTarget): string[] {
  if (request.ownUrls === undefined) return request.headers
  const headers = [...request.headers]
  // Behind a proxy, the application takes the scheme from this header, and not from the connection.
  const keepsScheme = headers.some((name, i) => i % 2 === 0 && /^x-forwarded-proto$/i.test(name))
  for (const i of request.ownUrls) {
    const [, recorded, , rest = ''] = ABSOLUTE_URL.exec(headers[i]!)!
    const scheme = keepsScheme ? recorded : target.origin.split(':', 1)[0]
    headers[i] = `${scheme}://${hostAt(request, target)}${rest && target.prefix + rest}`
  }
  return headers
}

/** A URL of another site stays, so that a request that was refused as cross-site is refused again. */
function followsHost(url: string, request: HttpRequest, host: string): boolean {
  const named = ABSOLUTE_URL.exec(url)?.[2]
  if (named === undefined || !isOwn(named, [hostOf(request)])) return false
  return !isOwn(named, [host, headerOf(request.headers, 'x-forwarded-host') ?? ''])
}

function withParameter(url: string, name: string, value: string): string {
  const [path = ''] = url.split('?', 1)
  const parameters = url
    .slice(path.length + 1)
    .split('&')
    .filter((one) => one !== '')
  const isNamed = (one: string): boolean =>
    percentDecoded(one.split('=', 1)[0]!) === percentDecoded(name)
  const at = parameters.findIndex(isNamed)
  const others = parameters.filter((one) => !isNamed(one))
  return `${path}?${others.toSpliced(at === -1 ? others.length : at, 0, `${name}=${value}`).join('&')}`
}

/** Splits lists such as `Cookie, X-Trace` into lower-case names. */
export function namesIn(lists: readonly string[]): string[] {
  return lists.flatMap((list) => list.split(',')).map((name) => name.trim().toLowerCase())
}

export function nameProblem(list: string): string | undefined {
  return namesIn([list]).every((name) => TOKEN.test(name))
    ? undefined
    : 'must be the name of a header'
}

export function headerProblem(given: string): string | undefined {
  const [name, value] = parseHeader(given)
  if (!TOKEN.test(name) || !VALUE.test(value)) return "must have the form 'Name: value'"
  if (name.toLowerCase() === 'host') return 'cannot set Host; use --host'
  return HOP_BY_HOP.has(name.toLowerCase()) ? `cannot set ${name}, which replay sets` : undefined
}

function parseHeader(given: string): Header {
  const [, name = '', value = ''] = /^([^:=]*)[:=](.*)$/s.exec(given) ?? []
  return [name.trim(), Buffer.from(value.trim()).toString('latin1')]
}

/** An upgrade that the server declined was an ordinary request. */
function isSwitching({ request, response }: Exchange): boolean {
  if (request.method === 'CONNECT') return true
  if (response === undefined) return headerOf(request.headers, 'upgrade') !== undefined
  return isSwitch(request.method, response.status)
}
