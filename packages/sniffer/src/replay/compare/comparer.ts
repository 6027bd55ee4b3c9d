// `--compare`: finds where a response differs from the recorded one.

import { editMessage, type Message } from '../../fields/editor.ts'
import { editEmbedded } from '../../fields/embedded.ts'
import { pathText, type Step } from '../../fields/paths.ts'
import { MASK } from '../../fields/redaction.ts'
import { decodedBody, textOf } from '../../http/content.ts'
import {
  type Exchange,
  headerOf,
  hostOf,
  type HttpResponse,
  MASKED_BODY,
  pathOf,
  readable,
} from '../../http/exchange.ts'
import { type Doubt, labelOf, type Pairing } from '../correlate/correlator.ts'
import { increase } from '../http/planner.ts'
import type { Reply } from '../http/reply.ts'
import { namesIn } from '../http/rewriter.ts'
import type { Result } from '../http/sender.ts'
import { Concealer } from './concealer.ts'
import { ABSENT, type Difference, difference } from './difference.ts'
import { documentsIn, type Format, formatOf } from './documents.ts'
import { IgnoredPaths } from './ignored-paths.ts'
import { findDifferences } from './json-differences.ts'
import { locationDifferences, matches, type Site, withoutOrigins } from './location.ts'

/** Further differences in one body are not listed. */
const MAX_PLACES = 100
const NO_SITE: Site = { hosts: [], prefix: '' }
const LOCATION = ['header', 'location']
/** A Content-Security-Policy has another one in every page. */
const NONCE = /(?<=\snonce=")[^"]*/g

export interface CompareOptions {
  readonly comparedHeaders: readonly string[]
  readonly comparedBodies: 'json' | 'all' | 'none'
  readonly ignoredPaths: readonly string[]
  readonly absentPaths?: readonly string[]
}

/** One response and its counterpart. */
interface Sides {
  readonly exchange: Exchange
  /** With the target's values, if they are correlated. */
  readonly response: HttpResponse
  readonly reply: Reply
  readonly route: string
  /** Without the recorded name. */
  readonly site: Site
  readonly isCorrelated: boolean
}

export class Comparer {
  compared = 0
  /** Counts by what could not be compared, and why. */
  readonly omissions = new Map<string, number>()
  readonly ignored: IgnoredPaths
  readonly concealer: Concealer
  readonly #headers: ReadonlySet<string>
  readonly #bodies: CompareOptions['comparedBodies']

  /** @param secrets values that the report must not show */
  constructor(options: CompareOptions, secrets?: readonly string[]) {
    this.#headers = new Set(['content-type', ...namesIn(options.comparedHeaders)])
    this.#bodies = options.comparedBodies
    this.ignored = new IgnoredPaths(options.ignoredPaths, options.absentPaths)
    this.concealer = new Concealer(secrets)
  }

  /** Returns at most one certain difference of each group. After another status, nothing else is compared. */
  compare(
    exchange: Exchange,
    route: string,
    result: Result,
    site = NO_SITE,
    pair?: () => Pairing,
  ): Difference[] {
    if (result.kind === 'unsent' || result.kind === 'dropped') return []
    if (exchange.response === undefined)
      return this.#omit('responses not compared because none was recorded')
    this.compared += 1
    this.concealer.learn(exchange)
    const { status } = exchange.response
    if (result.kind === 'unanswered') return [difference('no response', `${status}`, result.error)]
    const { reply } = result
    if (reply.status !== status)
      return [
        difference('status', `${status}`, `${reply.status}`, `status ${status} → ${reply.status}`),
      ]
    const pairing = pair?.()
    const response = pairing?.expected ?? exchange.response
    const sides = { exchange, response, reply, route, site, isCorrelated: pairing !== undefined }
    const found = [...this.#inHeaders(sides), ...this.#inLocation(sides), ...this.#inBody(sides)]
    for (const doubt of pairing?.doubts.slice(0, MAX_PLACES) ?? [])
      found.push(...this.#inDoubt(doubt, sides))
    return found
  }

  *#inHeaders({ response, reply, route }: Sides): Generator<Difference> {
    for (const name of this.#headers) {
      if (name === 'location') continue
      let [one, other] = [headerOf(response.headers, name), headerOf(reply.headers, name)]
      if (one === other || (response.masked.includes(name) && other !== undefined)) continue
      if (name === 'content-type')
        [one, other] = [one, other].map((type) => type?.toLowerCase().replace(/\s*;\s*/g, '; '))
      if (
        one === other ||
        this.ignored.coversOutsideBody(route, ['header', name], other === undefined)
      )
        continue
      const shown = (value: string | undefined): string => {
        if (value === undefined) return ABSENT
        return this.concealer.hides(name) ? MASK : this.concealer.text(readable(value))
      }
      yield difference(`header ${name}`, shown(one), shown(other))
    }
  }

  /** That of a 201 has a new id, which only correlation can tell from another place. */
  #inLocation(sides: Sides): Difference[] {
    const { exchange, response, reply, route, isCorrelated } = sides
    const isRedirect = response.status >= 300 && response.status < 400
    if (!isRedirect && !isCorrelated && !this.#headers.has('location')) return []
    const [one, other] = [
      headerOf(response.headers, 'location'),
      headerOf(reply.headers, 'location'),
    ]
    if (one === other) return []
    if (one === MASK && other !== undefined)
      return this.#omit('locations not compared because the recorded one is masked')
    const parts =
      one === undefined || other === undefined
        ? [{ name: '', isAbsent: other === undefined }]
        : locationDifferences(one, other, pathOf(exchange.request), siteOf(sides))
    const [recorded, replayed] = [one, other].map((url) =>
      url === undefined ? ABSENT : readable(this.concealer.url(url)),
    ) as [string, string]
    return parts.slice(0, MAX_PLACES).flatMap(({ name, isAbsent }) => {
      const path = name === '' ? LOCATION : [...LOCATION, name]
      if (this.ignored.coversOutsideBody(route, path, isAbsent)) return []
      return [difference(`header ${path.slice(1).join('.')}`, recorded, replayed)]
    })
  }

  #inBody(sides: Sides): Difference[] {
    const { response, reply } = sides
    const omit = (why: string): Difference[] => this.#omit(`bodies not compared because ${why}`)
    if (this.#bodies === 'none')
      return response.body.length > 0 ? omit('of --compare-bodies=none') : []
    const type = headerOf(response.headers, 'content-type') ?? ''
    const isCut = response.flaw !== undefined
    if (isCut && (formatOf(Buffer.alloc(0), type) === undefined || response.body.length === 0))
      return omit('the recorded one is incomplete')
    const recorded = decodedBody(response)
    if (recorded === undefined) {
      if (!isCut && reply.body.equals(response.body)) return []
      const coding = headerOf(response.headers, 'content-encoding')!
      return omit(
        `the recorded one cannot be decompressed${/zstd/.test(coding) ? ' (zstd needs Node 22.15)' : ''}`,
      )
    }
    if (response.masked.includes(MASKED_BODY) && recorded.toString() === MASK)
      return omit('the recorded one is masked')
    const replayed = decodedBody(reply)
    if (replayed?.equals(recorded) === true && (reply.isWhole || isCut)) return []
    const format = formatOf(recorded, type)
    const expected = format && documentsIn(recorded, format, isCut)
    if (expected === undefined) {
      if (this.#bodies === 'all' || (recorded.length === 0 && /json/i.test(type)))
        return this.#inText(sides)
      const kind =
        /^(?:text\/(?:html|plain|css|javascript|xml|csv)|application\/(?:xml|javascript|pdf)|image)/i.exec(
          type,
        )?.[0]
      return omit(`they are ${kind?.toLowerCase() ?? 'not JSON'} (see --compare-bodies)`)
    }
    const isReadable = replayed !== undefined && (reply.isWhole || format !== 'json')
    const actual = isReadable ? documentsIn(replayed, format!, !reply.isWhole) : undefined
    if (actual === undefined) return this.#inText(sides)
    // The recording does not say what would have followed.
    if (isCut) actual.splice(expected.length)
    try {
      return this.#inDocuments(expected, actual, format!, sides)
    } catch (error) {
      if (error instanceof RangeError) return this.#inText(sides)
      throw error
    }
  }

  #inDocuments(
    recorded: unknown[],
    replayed: unknown[],
    format: Format,
    sides: Sides,
  ): Difference[] {
    const { response, route, isCorrelated } = sides
    const found = new Map<string, Difference>()
    const isMasked = response.masked.includes(MASKED_BODY)
    const places = new Map(response.fingerprints)
    const isEquivalent = (path: readonly Step[], one: unknown, other: unknown): boolean => {
      // Only strings that are not empty have fingerprints.
      if (isMasked && one === MASK)
        return (
          (typeof other === 'string' && other !== '') ||
          (other !== undefined && !places.has(pathText(path, true)))
        )
      if (typeof one !== 'string' || typeof other !== 'string') return false
      if (isMasked && (matches(one, other) || one === editEmbedded(other, () => MASK))) return true
      return (
        isCorrelated &&
        matches(withoutOrigins(one, siteOf(sides)), withoutOrigins(other, siteOf(sides)))
      )
    }
    for (let i = 0; i < Math.min(recorded.length, replayed.length); i++) {
      findDifferences(recorded[i], replayed[i], (path, one, other) => {
        if (found.size === MAX_PLACES || isEquivalent(path, one, other)) return
        if (this.ignored.covers(route, path, other === undefined)) return
        const group = pathText(path, false)
        if (found.has(group)) return
        const place = pathText(path, true) + (format === 'json' ? '' : ` of ${format} ${i + 1}`)
        const shown = (value: unknown, document: unknown): string =>
          value === undefined ? ABSENT : this.concealer.json(path, value, document)
        found.set(
          group,
          difference(place, shown(one, recorded[i]), shown(other, replayed[i]), group),
        )
      })
    }
    if (recorded.length === replayed.length || this.ignored.covers(route, []))
      return [...found.values()]
    return [
      ...found.values(),
      difference(`number of ${format}s`, `${recorded.length}`, `${replayed.length}`),
    ]
  }

  #inText(sides: Sides): Difference[] {
    const { response, reply, route } = sides
    const recorded = this.#textOf(response, sides)
    const replayed = reply.isWhole ? this.#textOf(reply, sides) : '(longer than --max-body)'
    if (recorded === replayed || this.ignored.covers(route, [])) return []
    // In a body of another format, what is masked could be anywhere.
    const isOpaque =
      response.masked.includes(MASKED_BODY) &&
      !/html/i.test(headerOf(response.headers, 'content-type') ?? '')
    return [
      difference(
        'body',
        this.concealer.text(recorded),
        isOpaque
          ? '(not shown, because the recorded one has masked fields)'
          : this.concealer.text(replayed),
      ),
    ]
  }

  /** Without what is masked, and with hidden fields escaped alike. */
  #textOf(message: Message, sides: Sides): string {
    const edited = editMessage(message, (field) => {
      if (field.value !== '' && this.concealer.hidesField(field)) return MASK
      return sides.isCorrelated && field.kind === 'hidden' ? field.value : undefined
    })
    const body = decodedBody(edited)
    if (body === undefined) return '(cannot be decompressed)'
    const text = body.length === 0 ? '(empty)' : (textOf(body) ?? `(hex) ${body.toString('hex')}`)
    return sides.isCorrelated ? withoutOrigins(text, siteOf(sides)).replace(NONCE, MASK) : text
  }

  /** Another value is a difference unless a later request carries it. An absent one is, if one does. */
  #inDoubt({ field, replayed, isUsed }: Doubt, { route }: Sides): Difference[] {
    const { kind, name, place } = field
    const isInLocation = place.startsWith('header location')
    if (replayed === undefined) {
      if (this.ignored.coversOutsideBody(route, [kind, name], true)) return []
      return [{ ...difference(labelOf(field), '(present)', ABSENT), holds: isUsed }]
    }
    const isCompared = place.startsWith('header ')
      ? isInLocation || (kind === 'header' && this.#headers.has(name))
      : this.#bodies === 'all' ||
        (this.#bodies === 'json' && /^(?:(?:line|event) \d+ )?\$/.test(place))
    if (!isCompared) return []
    const inJson = kind === 'json' ? field.path : (field.within ?? [])
    const path = place.startsWith('event ') ? ['data', ...inJson] : inJson
    const isIgnored = place.startsWith('header ')
      ? this.ignored.coversOutsideBody(route, isInLocation ? [...LOCATION, name] : ['header', name])
      : this.ignored.covers(route, path)
    if (isIgnored) return []
    const shown = (value: string): string => {
      if (this.concealer.hidesField(field)) return MASK
      return field.type === 'number' ? value : this.concealer.json(path, value)
    }
    const label = isInLocation ? 'header location' : labelOf(field)
    const [exact, group] = [true, false].map((hasIndexes) =>
      path.length > 0 ? pathText(path, hasIndexes) : label,
    )
    return [
      { ...difference(exact!, shown(field.value), shown(replayed), group), holds: negated(isUsed) },
    ]
  }

  #omit(what: string): Difference[] {
    increase(this.omissions, what, 1)
    return []
  }
}

function negated(test: () => boolean): () => boolean {
  return () => !test()
}

function siteOf({ site, exchange }: Sides): Site {
  return { ...site, hosts: [...site.hosts, hostOf(exchange.request)] }
}
