// `--compare`: finds where a response differs from the recorded one.

import { editMessage, type Message } from '../../fields/editor.ts'
import { editEmbedded } from '../../fields/embedded.ts'
import { isIdLike } from '../../fields/names.ts'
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
import type { Reply } from '../send/reply.ts'
import { namesIn } from '../http/rewriter.ts'
import type { Result } from '../send/sender.ts'
import { changedWords } from './changes.ts'
import { Concealer } from './concealer.ts'
import { ABSENT, type Difference, difference, type Evidence, reported } from './difference.ts'
import { documentsIn, type Format, formatOf } from './documents.ts'
import { pageDifferences } from './html-differences.ts'
import { IgnoredPaths } from './ignored-paths.ts'
import { findDifferences, Reorderings, typeOf } from './json-differences.ts'
import { locationDifferences, matches, type Site, withoutOrigins } from './location.ts'

/** Further differences in one body are reported as one. */
const MAX_PLACES = 10_000
const MAX_NOTES = 100
const NEVER_NOISE = { tolerance: 'none' } as const
const TOO_MANY = difference(
  'body',
  '(not listed)',
  `(more than ${MAX_PLACES} differences)`,
  'body',
  NEVER_NOISE,
)
const NO_SITE: Site = { hosts: [], prefix: '' }
/** How a body that is no text is shown. The first bytes of a binary one name its format. */
const NOT_TEXT = /^\((?:empty\)|cannot be|longer than|hex\) .{0,4})/
const LOCATION = ['header', 'location']
/** A Content-Security-Policy has another one in every page. */
const NONCE = /(?<=\snonce=")[^"]*/g

export interface CompareOptions {
  readonly comparedHeaders: readonly string[]
  readonly comparedBodies: 'auto' | 'json' | 'all' | 'none'
  readonly ignoredPaths: readonly string[]
  readonly absentPaths?: readonly string[]
  readonly baseline?: string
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
  readonly #hasBaseline: boolean

  constructor(options: CompareOptions, concealer = new Concealer()) {
    this.#headers = new Set(['content-type', ...namesIn(options.comparedHeaders)])
    this.#hasBaseline = Boolean(options.baseline)
    const byDefault = this.#hasBaseline ? 'all' : 'json'
    this.#bodies = options.comparedBodies === 'auto' ? byDefault : options.comparedBodies
    this.ignored = new IgnoredPaths(options.ignoredPaths, options.absentPaths)
    this.concealer = concealer
  }

  /**
   * After another status, nothing else is compared. With a baseline, it returns every difference with its evidence, and
   * otherwise one for each path of JSON.
   */
  compare(
    exchange: Exchange,
    route: string,
    result: Result,
    site = NO_SITE,
    pair?: () => Pairing,
  ): Difference[] {
    const found = this.#inResult(exchange, route, result, site, pair)
    return this.#hasBaseline ? found : found.flatMap((one) => reported(one))
  }

  #inResult(
    exchange: Exchange,
    route: string,
    result: Result,
    site: Site,
    pair?: () => Pairing,
  ): Difference[] {
    if (result.kind === 'unsent' || result.kind === 'dropped') return []
    if (exchange.response === undefined)
      return this.#omit('responses not compared because none was recorded')
    this.compared += 1
    this.concealer.learn(exchange)
    const { status } = exchange.response
    if (result.kind === 'unanswered')
      return [difference('no response', `${status}`, result.error, undefined, NEVER_NOISE)]
    const { reply } = result
    if (reply.status !== status) {
      const evidence = { tolerance: mayBeNoise(status, reply.status) ? 'exact' : 'none' } as const
      return [
        difference(
          'status',
          `${status}`,
          `${reply.status}`,
          `status ${status} → ${reply.status}`,
          evidence,
        ),
      ]
    }
    const pairing = pair?.()
    const response = pairing?.expected ?? exchange.response
    const sides = { exchange, response, reply, route, site, isCorrelated: pairing !== undefined }
    const found = [...this.#inHeaders(sides), ...this.#inLocation(sides), ...this.#inBody(sides)]
    for (const doubt of pairing?.doubts ?? []) found.push(...this.#inDoubt(doubt, sides))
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
      // Another page, such as the login, is not noise, but another id is.
      const isMoved = name === '' && pageOf(recorded) !== pageOf(replayed)
      const evidence = isAbsent || isMoved ? NEVER_NOISE : {}
      return [
        difference(`header ${path.slice(1).join('.')}`, recorded, replayed, undefined, evidence),
      ]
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
    const reorderings = this.#hasBaseline ? new Reorderings() : undefined
    const isEquivalent = (path: readonly Step[], one: unknown, other: unknown): boolean => {
      // Only strings that are not empty have fingerprints.
      if (isMasked && one === MASK)
        return (
          (typeof other === 'string' && other !== '') ||
          (other !== undefined && !places.has(pathText(path, true)))
        )
      if (typeof one !== 'string' || typeof other !== 'string') return false
      if (
        isMasked &&
        (matches(one, other) ||
          matchesMasked(one, other) ||
          one === editEmbedded(other, () => MASK))
      )
        return true
      return (
        isCorrelated &&
        matches(withoutOrigins(one, siteOf(sides)), withoutOrigins(other, siteOf(sides)))
      )
    }
    for (let i = 0; i < Math.min(recorded.length, replayed.length); i++) {
      findDifferences(recorded[i], replayed[i], (path, one, other) => {
        if (found.size === MAX_PLACES || isEquivalent(path, one, other)) return
        if (this.ignored.covers(route, path, other === undefined)) {
          this.#noteIgnored(route, path, one, other)
          return
        }
        const group = pathText(path, false)
        if (!this.#hasBaseline && found.has(group)) return
        const suffix = format === 'json' ? '' : ` of ${format} ${i + 1}`
        const place = pathText(path, true) + suffix
        const list = reorderings?.around(path, recorded[i], replayed[i])
        const shown = (value: unknown, document: unknown): string =>
          value === undefined ? ABSENT : this.concealer.json(path, value, document)
        found.set(
          this.#hasBaseline ? place : group,
          difference(place, shown(one, recorded[i]), shown(other, replayed[i]), group, {
            tolerance: toleranceOf(path, one, other),
            reordered: list && {
              group: pathText(list, false),
              place: pathText(list, true) + suffix,
            },
          }),
        )
      })
    }
    if (found.size === MAX_PLACES) found.set('', TOO_MANY)
    if (recorded.length === replayed.length || this.ignored.covers(route, []))
      return [...found.values()]
    return [
      ...found.values(),
      difference(`number of ${format}s`, `${recorded.length}`, `${replayed.length}`, undefined, {
        tolerance: 'exact',
      }),
    ]
  }

  #noteIgnored(route: string, path: readonly Step[], one: unknown, other: unknown): void {
    if (one === undefined || other === undefined || typeOf(one) === typeOf(other)) return
    const note = `ignored, but changed from ${typeOf(one)} to ${typeOf(other)}: ${route} ${pathText(path, false).slice(0, 200)}`
    const isListed = this.omissions.size < MAX_NOTES || this.omissions.has(note)
    this.#omit(isListed ? note : 'other ignored values that changed their type')
  }

  #inText(sides: Sides): Difference[] {
    const { response, reply, route } = sides
    const recorded = this.#textOf(response, sides)
    const replayed = reply.isWhole ? this.#textOf(reply, sides) : '(longer than --max-body)'
    if (recorded === replayed || this.ignored.covers(route, [])) return []
    const isMasked = response.masked.includes(MASKED_BODY)
    const type = headerOf(response.headers, 'content-type') ?? ''
    const isPage = /html/i.test(type)
    const [form, otherForm] = [recorded, replayed].map((text) => NOT_TEXT.exec(text)?.[0])
    if (isPage && form === undefined && otherForm === undefined) {
      try {
        return this.#inPage(recorded, replayed, route, isMasked)
      } catch (error) {
        if (!(error instanceof RangeError)) throw error
      }
    }
    if (isMasked && matchesMasked(recorded, replayed)) return []
    // In a body of another format, what is masked could be anywhere.
    const isOpaque = isMasked && !isPage
    const shown = isOpaque
      ? '(not shown, because the recorded one has masked fields)'
      : this.concealer.text(replayed)
    const evidence = isOpaque || form !== otherForm ? NEVER_NOISE : { isText: form === undefined }
    // One route can serve several types, and a report has only one example for each group.
    const kind = this.#hasBaseline ? /^[\w.+-]+\/[\w.+-]+/.exec(type)?.[0] : undefined
    const group = kind === undefined ? 'body' : `body (${kind})`
    return [difference('body', this.concealer.text(recorded), shown, group, evidence)]
  }

  #inPage(
    recordedPage: string,
    replayedPage: string,
    route: string,
    isMasked: boolean,
  ): Difference[] {
    const counts = new Map<string, number>()
    const all = pageDifferences(
      this.concealer.text(recordedPage),
      this.concealer.text(replayedPage),
    )
    const found = all.slice(0, MAX_PLACES).flatMap((one) => {
      const { selector, names, key, recorded = ABSENT, replayed = ABSENT } = one
      const isInBoth = one.recorded !== undefined && one.replayed !== undefined
      if (isInBoth && isMasked && matchesMasked(recorded, replayed)) return []
      if (names.some((name) => this.ignored.coversOutsideBody(route, ['html', name]))) return []
      increase(counts, selector, 1)
      const place = counts.get(selector) === 1 ? selector : `${selector} (${counts.get(selector)})`
      const tolerance = isInBoth ? 'words' : 'shape'
      return [difference(selector, recorded, replayed, place, { key, tolerance, isText: isInBoth })]
    })
    return all.length > MAX_PLACES ? [...found, TOO_MANY] : found
  }

  /** Without what is masked, and with hidden fields escaped alike. */
  #textOf(message: Message, sides: Sides): string {
    const edited = editMessage(message, (field) => {
      if (field.value !== '' && this.concealer.hidesField(field)) return MASK
      return sides.isCorrelated && field.kind === 'hidden' ? field.value : undefined
    })
    const body = decodedBody(edited)
    if (body === undefined) return '(cannot be decompressed)'
    const isText = /^text\/|html/i.test(headerOf(message.headers, 'content-type') ?? '')
    const text =
      body.length === 0
        ? '(empty)'
        : (textOf(body) ?? (isText ? body.toString('latin1') : `(hex) ${body.toString('hex')}`))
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
      {
        ...difference(exact!, shown(field.value), shown(replayed), group, { key: place }),
        holds: negated(isUsed),
      },
    ]
  }

  #omit(what: string): Difference[] {
    increase(this.omissions, what, 1)
    return []
  }
}

/** Not if the request has failed, as has a form that is shown again instead of redirecting: then it is untested. */
function mayBeNoise(recorded: number, replayed: number): boolean {
  if (recorded >= 400) return replayed < 400 || recorded === 429 || recorded >= 500
  return [recorded, replayed].every((status) => status < 300 || status === 304)
}

function toleranceOf(path: readonly Step[], one: unknown, other: unknown): Evidence['tolerance'] {
  if (typeOf(one) === typeOf(other)) return 'words'
  // The baseline's list may have another order or length, and the target's is then right to agree with it.
  return one === undefined || path.some((step) => typeof step === 'number') ? 'shape' : 'none'
}

function matchesMasked(recorded: string, replayed: string): boolean {
  return recorded.includes(MASK) && changedWords(recorded, replayed).length === 0
}

/** The path of a URL, without its ids. */
function pageOf(url: string): string {
  const path = url.replace(/^\w+:\/\/[^/]*|[?#].*/g, '')
  return path.replace(/[^/.]+/g, (part) => (isIdLike(part) ? '' : part))
}

function negated(test: () => boolean): () => boolean {
  return () => !test()
}

function siteOf({ site, exchange }: Sides): Site {
  return { ...site, hosts: [...site.hosts, hostOf(exchange.request)] }
}
