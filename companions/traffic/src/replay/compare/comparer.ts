// `--compare`: finds where a response differs from the recorded one. With `--baseline`, the baseline's
// response takes the place of the recorded one.

import { editMessage, type Message } from '../../fields/editor.ts'
import { editEmbedded } from '../../fields/embedded.ts'
import { isIdLike, isSecretName } from '../../fields/names.ts'
import { nameOf, pathText, type Step } from '../../fields/paths.ts'
import { MASK } from '../../fields/redaction.ts'
import { decodedBody, textOf } from '../../http/content.ts'
import {
  type Exchange,
  headerOf,
  hostOf,
  type HttpResponse,
  isEventStream,
  MASKED_BODY,
  pathOf,
  readable,
} from '../../http/exchange.ts'
import { type Doubt, labelOf, type Pairing } from '../correlate/correlator.ts'
import type { Reply } from '../send/reply.ts'
import { namesIn } from '../http/rewriter.ts'
import type { Result } from '../send/sender.ts'
import { changedWords } from './changes.ts'
import { Concealer } from './concealer.ts'
import { ABSENT, type Difference, difference, type Evidence, reported } from './difference.ts'
import { documentsIn, type Format, formatOf } from './documents.ts'
import { ALL_HEADERS, comparableNames, headerDifferences } from './headers.ts'
import { pageDifferences } from './html-differences.ts'
import { IgnoredPaths } from './ignored-paths.ts'
import { findDifferences, typeOf } from './json-differences.ts'
import { locationDifferences, matches } from './location.ts'
import { Omissions } from './omissions.ts'
import { type Site, withoutAddresses } from './origins.ts'

/** Further differences in one body are reported as one. */
const MAX_PLACES = 10_000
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
  readonly baseline?: string | undefined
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
  readonly omissions = new Omissions()
  readonly ignored: IgnoredPaths
  readonly concealer: Concealer
  readonly #headers: ReadonlySet<string>
  readonly #hasAllHeaders: boolean
  /** Those of `--compare-header` that no response has had. */
  readonly #unseenHeaders: Set<string>
  readonly bodies: CompareOptions['comparedBodies']
  readonly #hasBaseline: boolean

  constructor(options: CompareOptions, concealer = new Concealer()) {
    const names = namesIn(options.comparedHeaders)
    this.#hasAllHeaders = names.some((name) => ALL_HEADERS.test(name))
    this.#unseenHeaders = new Set(names.filter((name) => !ALL_HEADERS.test(name)))
    this.#headers = new Set(['content-type', ...this.#unseenHeaders])
    this.#hasBaseline = Boolean(options.baseline)
    const byDefault = this.#hasBaseline ? 'all' : 'json'
    this.bodies = options.comparedBodies === 'auto' ? byDefault : options.comparedBodies
    this.ignored = new IgnoredPaths(options.ignoredPaths, options.absentPaths)
    this.concealer = concealer
  }

  /** One sentence for each flag that had no effect, or that would compare more. */
  get notes(): string[] {
    const isNarrow = this.#hasBaseline && !this.#hasAllHeaders
    return [
      ...(isNarrow
        ? ['other headers and cookies not compared, because --compare-header=all is not given']
        : []),
      ...[...this.#unseenHeaders].map((name) => `--compare-header matched no header: ${name}`),
      ...this.ignored.unused,
    ]
  }

  comparesHeader(name: string): boolean {
    return this.#hasAllHeaders || this.#headers.has(name)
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
    const found = this.#inResult(exchange, route, result, site, pair).flatMap((one) =>
      this.ignored.subtract(route, one),
    )
    return this.#hasBaseline ? found : found.map((one) => reported(one))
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
    if (reply.status !== status) return [statusDifference(status, reply.status)]
    const pairing = pair?.()
    const response = pairing?.expected ?? exchange.response
    const sides = {
      exchange,
      response,
      reply,
      route,
      site,
      isCorrelated: pairing !== undefined || this.#hasBaseline,
    }
    const found = [...this.#inHeaders(sides), ...this.#inLocation(sides), ...this.#inBody(sides)]
    for (const doubt of pairing?.doubts ?? []) found.push(...this.#inDoubt(doubt, sides))
    // Another body has another ETag, whether the body's difference counts or not.
    const isTagDerived = this.#hasAllHeaders && !reply.body.equals(exchange.response.body)
    return found.filter(
      ({ group, evidence }) =>
        !(isTagDerived && group === 'header etag' && evidence!.tolerance === 'words'),
    )
  }

  *#inHeaders(sides: Sides): Generator<Difference> {
    const { exchange, reply, route } = sides
    const given = exchange.response!
    const all = this.#hasAllHeaders ? comparableNames(given.headers, reply.headers) : []
    for (const name of new Set([...this.#headers, ...all])) {
      // Correlation and masking decompress a body that they change, and drop this header.
      const isCoding = name === 'content-encoding'
      const response = isCoding ? given : sides.response
      const [one, other] = [headerOf(response.headers, name), headerOf(reply.headers, name)]
      if ((one ?? other) !== undefined) this.#unseenHeaders.delete(name)
      if (name === 'location' || one === other) continue
      if (isCoding && one === undefined && response.masked.includes(MASKED_BODY)) {
        this.omissions.note('header content-encoding not compared because the body is masked')
        continue
      }
      if (response.masked.includes(name) && other !== undefined) {
        const isIgnored =
          this.ignored.coversOutsideBody(route, ['header', name]) ||
          this.ignored.coversPlace(route, `header ${name}`)
        if (!isIgnored)
          this.#omit(`header ${name} not compared because it is masked (--baseline compares it)`)
        continue
      }
      const shown = (value: string | undefined): string =>
        value === undefined ? ABSENT : this.concealer.header(name, value)
      for (const found of headerDifferences(name, response.headers, reply.headers)) {
        const [before, after] =
          found.recorded === undefined || found.replayed === undefined
            ? [found.recorded, found.replayed]
            : this.#shown(found.recorded, found.replayed, sides)
        if (before === after && found.recorded !== found.replayed) continue
        if (this.ignored.coversOutsideBody(route, ['header', ...found.path], after === undefined))
          continue
        yield difference(`header ${found.path.join('.')}`, shown(before), shown(after))
      }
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
    const concealed = (url: string | undefined): string =>
      url === undefined ? ABSENT : readable(this.concealer.url(url))
    const [recorded, replayed] = this.#shown(concealed(one), concealed(other), sides)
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
    const source = this.#hasBaseline ? "the baseline's" : 'the recorded one'
    const omit = (why: string): Difference[] =>
      this.ignored.covers(sides.route, []) ? [] : this.#omit(`bodies not compared because ${why}`)
    const skip = (why: string): Difference[] => {
      this.omissions.note(`bodies not compared because ${why}`)
      return []
    }
    if (this.bodies === 'none')
      return response.body.length > 0 ? skip('of --compare-bodies=none') : []
    const type = headerOf(response.headers, 'content-type') ?? ''
    const isCut = response.flaw !== undefined
    // A stream without events may be left before or after its first blank line or comment.
    const isLost = response.body.length === 0 && !(this.#hasBaseline && isEventStream(response))
    if (isCut && (formatOf(Buffer.alloc(0), type) === undefined || isLost))
      return omit(`${source} is incomplete`)
    const recorded = decodedBody(response)
    if (recorded === undefined) {
      if (!isCut && reply.body.equals(response.body)) return []
      return omit(`${source} cannot be decompressed`)
    }
    if (response.masked.includes(MASKED_BODY) && recorded.toString() === MASK)
      return omit('the recorded one is masked')
    const replayed = decodedBody(reply)
    if (replayed?.equals(recorded) === true && (reply.isWhole || isCut)) return []
    const format = formatOf(recorded, type)
    const expected = format && documentsIn(recorded, format, isCut)
    if (expected === undefined) {
      if (this.bodies === 'all' || (recorded.length === 0 && /json/i.test(type)))
        return this.#inText(sides)
      const kind =
        /^(?:text\/(?:html|plain|css|javascript|xml|csv)|application\/(?:xml|javascript|pdf)|image)/i.exec(
          type,
        )?.[0]
      return skip(`they are ${kind?.toLowerCase() ?? 'not JSON'} (see --compare-bodies)`)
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
      if (isMasked && one === MASK) {
        const isPresent =
          (typeof other === 'string' && other !== '') ||
          (other !== undefined && !places.has(pathText(path, true)))
        if (isPresent) this.#noteMasked(route, path, other)
        return isPresent
      }
      if (typeof one !== 'string' || typeof other !== 'string') return false
      if (
        isMasked &&
        (matches(one, other) ||
          matchesMasked(one, other) ||
          one === editEmbedded(other, () => MASK))
      )
        return true
      return isCorrelated && matches(...withoutAddresses(one, other, siteOf(sides)))
    }
    for (let i = 0; i < Math.min(recorded.length, replayed.length); i++) {
      const suffix = format === 'json' ? '' : ` of ${format} ${i + 1}`
      const shown = (path: readonly Step[], value: unknown, document: unknown): string =>
        value === undefined ? ABSENT : this.concealer.json(path, value, document)
      const onOrder = (path: readonly Step[], one: unknown, other: unknown): void => {
        // A rule for all elements of a list covers their order.
        if (found.size > MAX_PLACES || this.ignored.covers(route, [...path, -1])) return
        const key = pathText(path, true) + suffix
        const [before, after] = [shown(path, one, recorded[i]), shown(path, other, replayed[i])]
        const group = `the order of ${pathText(path, false)}`
        found.set(`order ${key}`, difference(key, before, after, group, { tolerance: 'order' }))
      }
      findDifferences(recorded[i], replayed[i], {
        onOrder: this.#hasBaseline ? onOrder : undefined,
        onDifference: (path, one, other, otherPath) => {
          if (found.size > MAX_PLACES || isEquivalent(path, one, other)) return
          if (this.ignored.covers(route, path, other === undefined)) {
            this.#noteIgnored(route, path, one, other)
            return
          }
          const group = pathText(path, false)
          if (!this.#hasBaseline && found.has(group)) return
          const place = pathText(path, true) + suffix
          const [before, after] = this.#shown(
            shown(path, one, recorded[i]),
            shown(otherPath, other, replayed[i]),
            sides,
          )
          const evidence = { tolerance: toleranceOf(path, one, other) }
          found.set(
            this.#hasBaseline ? place : group,
            difference(place, before, after, group, evidence),
          )
        },
      })
    }
    if (found.size > MAX_PLACES) found.set('', TOO_MANY)
    if (recorded.length === replayed.length || this.ignored.covers(route, []))
      return [...found.values()]
    return [
      ...found.values(),
      difference(`number of ${format}s`, `${recorded.length}`, `${replayed.length}`),
    ]
  }

  /** The addresses of two baselines differ too, so they would make any other host look like noise. */
  #shown(recorded: string, replayed: string, sides: Sides): [string, string] {
    return this.#hasBaseline
      ? withoutAddresses(recorded, replayed, siteOf(sides))
      : [recorded, replayed]
  }

  #noteIgnored(route: string, path: readonly Step[], one: unknown, other: unknown): void {
    if (one === undefined || other === undefined || typeOf(one) === typeOf(other)) return
    const note = `ignored, but changed from ${typeOf(one)} to ${typeOf(other)}: ${route} ${pathText(path, false).slice(0, 200)}`
    this.omissions.note(note)
  }

  /**
   * A secret is generated anew, so its presence is all that can be compared. A password is masked in
   * every field that equals it, such as a role `admin`, and there the supplied one is expected.
   */
  #noteMasked(route: string, path: readonly Step[], replayed: unknown): void {
    if (this.ignored.covers(route, path)) return
    const what = `values not compared because the recorded one is masked: ${pathText(path, false).slice(0, 200)}`
    if (isSecretName(nameOf(path)) || this.concealer.isSupplied(replayed)) this.omissions.note(what)
    else this.omissions.add(what)
  }

  #inText(sides: Sides): Difference[] {
    const { response, reply, route } = sides
    const one = this.#textOf(response, sides)
    const other = reply.isWhole ? this.#textOf(reply, sides) : '(longer than --max-body)'
    const [recorded, replayed] = sides.isCorrelated
      ? withoutAddresses(one, other, siteOf(sides))
      : [one, other]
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
    const group = `body (${/^[\w.+-]+\/[\w.+-]+/.exec(type)?.[0] ?? 'no type'})`
    return [difference('body', this.concealer.text(recorded), shown, group, evidence)]
  }

  #inPage(
    recordedPage: string,
    replayedPage: string,
    route: string,
    isMasked: boolean,
  ): Difference[] {
    const all = pageDifferences(
      this.concealer.text(recordedPage),
      this.concealer.text(replayedPage),
    )
    const found = all.slice(0, MAX_PLACES).flatMap((one) => {
      const { selector, key, recorded = ABSENT, replayed = ABSENT } = one
      const isInBoth = one.recorded !== undefined && one.replayed !== undefined
      if (isInBoth && isMasked && matchesMasked(recorded, replayed)) return []
      if (this.ignored.coversInPage(route, one)) return []
      const tolerance = isInBoth ? 'words' : 'shape'
      return [
        difference(selector, recorded, replayed, selector, { key, tolerance, isText: isInBoth }),
      ]
    })
    return all.length > MAX_PLACES ? [...found, TOO_MANY] : found
  }

  /** Without what is masked, and with hidden fields escaped alike. */
  #textOf(message: Message, sides: Sides): string {
    const edited = editMessage(message, (field) => {
      // A baseline has the unmasked value, so it is compared here and concealed afterwards.
      if (field.kind === 'xml' && this.#hasBaseline) return undefined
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
    return sides.isCorrelated ? text.replace(NONCE, MASK) : text
  }

  /** Another value is a difference unless a later request carries it. An absent one is, if one does. */
  #inDoubt({ field, replayed, isUsed }: Doubt, sides: Sides): Difference[] {
    const { route } = sides
    const { kind, name, place } = field
    const isInLocation = place.startsWith('header location')
    if (replayed === undefined) {
      if (this.ignored.coversOutsideBody(route, [kind, name], true)) return []
      return [{ ...difference(labelOf(field), '(present)', ABSENT), holds: isUsed }]
    }
    const isCompared = place.startsWith('header ')
      ? isInLocation || (kind === 'header' && this.comparesHeader(name))
      : this.bodies === 'all' ||
        (this.bodies === 'json' && /^(?:(?:line|event) \d+ )?\$/.test(place))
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
    const [one, other] = this.#shown(field.value, replayed, sides)
    if (one === other) return []
    const label = isInLocation ? 'header location' : labelOf(field)
    const [exact, group] = [true, false].map((hasIndexes) =>
      path.length > 0 ? pathText(path, hasIndexes) : label,
    )
    return [
      {
        ...difference(exact!, shown(one), shown(other), group, { key: place }),
        holds: negated(isUsed),
      },
    ]
  }

  #omit(what: string): Difference[] {
    this.omissions.add(what)
    return []
  }
}

export function statusDifference(recorded: number, replayed: number, suffix = ''): Difference {
  const group = `status ${recorded} → ${replayed}${suffix}`
  return difference('status', `${recorded}`, `${replayed}`, group, NEVER_NOISE)
}

export function toleranceOf(
  path: readonly Step[],
  one: unknown,
  other: unknown,
): Evidence['tolerance'] {
  if (typeOf(one) === typeOf(other)) return 'words'
  // Another run's list may have another length, and the target's is then right to agree with it.
  return one === undefined || path.some((step) => typeof step === 'number') ? 'shape' : 'none'
}

function matchesMasked(recorded: string, replayed: string): boolean {
  return recorded.includes(MASK) && changedWords(recorded, replayed).length === 0
}

/** The path of a URL, without its ids. */
export function pageOf(url: string): string {
  const path = url.replace(/^\w+:\/\/[^/]*|[?#].*/g, '')
  return path.replace(/[^/.]+/g, (part) => (isIdLike(part) ? '' : part))
}

function negated(test: () => boolean): () => boolean {
  return () => !test()
}

function siteOf({ site, exchange }: Sides): Site {
  if (site.baseline !== undefined) return site
  return { ...site, hosts: [...site.hosts, hostOf(exchange.request)] }
}
