// What differs between two runs of the unchanged version is noise. companions/traffic/design.md#noise has the rules.
//
// In the differences here, `recorded` is the baseline's value. The other run is a second baseline,
// or the recording. The recording also differs by data that has changed since the snapshot, so what
// only it explains is undecided, unless it is a time, a duration or a generated value.

import { isSecretName } from '../../fields/names.ts'
import { RecentMap } from '../../fields/recent-map.ts'
import { MASK } from '../../fields/redaction.ts'
import { counted } from '../../show/units.ts'
import { type Change, changedWords, reverted } from '../compare/changes.ts'
import {
  ABSENT,
  type Difference,
  type Evidence,
  reported,
  withReplayed,
} from '../compare/difference.ts'
import { Constants } from './constants.ts'
import { withoutCurrentTimes } from './current-times.ts'
import {
  isCutOff,
  isGenerated,
  isOutOfScale,
  isSameKind,
  shapeOf,
  TOKEN,
  unexplained,
} from './kinds.ts'
import { Shuffles } from './shuffles.ts'
import { type Time, timesIn } from './times.ts'

const COUNTS_BYTES = 16 << 20
/** A small random value can agree by chance if its place varies in this many responses of a route. */
const MIN_VARYING = 3
const MAX_ROUTES = 100
const MAX_PLACES = 20
const DAY_MS = 86_400_000
/** A number of milliseconds, or less. */
const DURATION = /^[\d.]+ ?(?:ms|µs|us|ns)\b/
const DURATION_NAME = /(?:took|elapsed|latency|runtime|timing|response.?time|[_-]ms|[a-z]Ms)$/

/** What is known about one request besides its differences. */
export interface Circumstances {
  /** Each tells whether that response has a text anywhere. */
  readonly inBaseline: (text: string) => boolean
  readonly inOtherRun: (text: string) => boolean
  readonly inRecording: (text: string) => boolean
  /** How far apart two servers' times for one event can be. */
  readonly slackMs: number
  /** When the baseline has answered, by its own clock. */
  readonly nowMs: number
  /** How much earlier the other run was. */
  readonly ageMs: number
}

/** How often a place has varied, and between which numbers. */
interface Variation {
  count: number
  min: number
  max: number
}

export class Noise {
  readonly #hasSecondBaseline: boolean
  /** The responses by route, and those that vary by route and place. */
  readonly #variations = new RecentMap<Variation>(COUNTS_BYTES)
  readonly #constants = new Constants()
  readonly #shuffles = new Shuffles()
  readonly #listed = new Map<string, { count: number; readonly places: Set<string> }>()

  constructor(hasSecondBaseline: boolean) {
    this.#hasSecondBaseline = hasSecondBaseline
  }

  get lines(): string[] {
    if (this.#listed.size === 0) return ['--baseline showed no noise']
    return [...this.#listed]
      .map(
        ([route, { count, places }]) =>
          `noise in ${counted(count, 'response')} of ${route}: ${[...places].join(', ')}`,
      )
      .toSorted()
  }

  /** Call it once for each response of the baseline, with the other run's differences from it. */
  learn(route: string, otherRun: readonly Difference[]): void {
    this.#variation(route).count += 1
    const varied = new Set<Variation>()
    for (const one of otherRun) {
      const { tolerance, recorded, replayed } = one.evidence!
      if (tolerance === 'order') varied.add(this.#variation(`${route} ${one.group}`))
      if (tolerance !== 'words') continue
      if (this.#hasSecondBaseline) this.#shuffles.learn(one)
      for (const change of changedWords(recorded, replayed)) {
        const variation = this.#variation(placeOf(route, one, change))
        varied.add(variation)
        for (const value of wordsAt(one.evidence!, change).map(Number)) {
          variation.min = Math.min(variation.min, value)
          variation.max = Math.max(variation.max, value)
        }
      }
    }
    for (const variation of varied) variation.count += 1
  }

  /** Returns the differences of a target's response that the other run's do not explain. */
  subtract(
    route: string,
    found: readonly Difference[],
    otherRun: readonly Difference[],
    circumstances: Circumstances,
  ): Difference[] {
    const byKey = new Map(otherRun.map(({ evidence }) => [keyOf(evidence!), evidence!]))
    const noisy: Difference[] = []
    const unsteady = new Set(otherRun.filter(isPresence).map(({ group }) => group))
    const left = found.flatMap((one) => {
      const other = byKey.get(keyOf(one.evidence!))
      const isShuffled = this.#hasSecondBaseline
        ? this.#shuffles.testFor(one, circumstances.inOtherRun)
        : undefined
      if (
        isShuffled?.() === true ||
        (this.#hasSecondBaseline && isFormless(one, other, unsteady))
      ) {
        noisy.push(one)
        return []
      }
      const rest =
        one.evidence!.tolerance === 'order'
          ? this.#inOrder(route, one, byKey)
          : this.#inValue(route, one, other, circumstances)
      if (rest === undefined) noisy.push(one)
      return rest && isShuffled ? this.#unlessByChance(rest, isShuffled) : (rest ?? [])
    })
    if (noisy.length === 0) return left
    this.#list(route, new Set(noisy.map(({ group }) => group)))
    return [...left, ...this.#constants.among(route, noisy)]
  }

  #inOrder(
    route: string,
    one: Difference,
    otherRun: ReadonlyMap<string, Evidence>,
  ): Difference | undefined {
    const { key } = one.evidence!
    if (otherRun.has(keyOf(one.evidence!))) return this.#explained(one)
    // A random choice of elements can happen to be a reordering.
    const isChoice =
      this.#hasSecondBaseline &&
      otherRun.keys().some((other) => /^\[\d+\]$/.test(other.replace(key, '')))
    if (isChoice) return undefined
    const [variation, all] = [this.#variation(`${route} ${one.group}`), this.#variation(route)]
    return this.#unlessByChance(reported(one), () => this.#isUsual(variation, all))
  }

  /** @param other of the other run's difference in the same place */
  #inValue(
    route: string,
    given: Difference,
    other: Evidence | undefined,
    circumstances: Circumstances,
  ): Difference | undefined {
    const { tolerance, recorded, replayed } = given.evidence!
    if (tolerance !== 'words') {
      const isAlike = other !== undefined && shapeOf(other.replayed) === shapeOf(replayed)
      // What the recording lacks too, the new version may still have lost.
      return isAlike && tolerance === 'shape' ? this.#explained(given) : reported(given)
    }
    if (recorded === replayed) {
      // Both are concealed.
      if (other === undefined) return reported(given)
      return isSecretName(given.group) ? undefined : this.#explained(given)
    }
    const timed = this.#withoutClock(given.evidence!, other, circumstances)
    const untimed = withoutCurrentTimes(
      recorded,
      timed.replayed,
      circumstances,
      circumstances.inRecording,
    )
    const one = withReplayed(given, withoutGenerated(recorded, untimed, circumstances))
    const evidence = one.evidence!
    if (evidence.replayed === recorded) return undefined
    if (timed.hasMoved) return reported(one)
    const all = changedWords(recorded, evidence.replayed)
    const isMeasured = (change: Change): boolean => isDuration(one, change)
    if (other === undefined) {
      // Three runs do not agree on a long random value by chance.
      const value = recorded.replaceAll('"', '')
      const isAgreed =
        this.#hasSecondBaseline && isGenerated(value) && circumstances.inRecording(value)
      return isAgreed ? reported(one) : this.#unlessVarying(route, one, all)
    }
    if (other.replayed.replaceAll('"', '') === MASK) return this.#explained(one)
    const isWild =
      !all.every(isMeasured) && isOutOfScale(evidence, other.replayed, this.#hasSecondBaseline)
    if (isWild || isCutOff(evidence, other.replayed)) return reported(one)
    const changes = unexplained(evidence, other.replayed)
    if (changes.length > 0) return this.#unlessVarying(route, one, changes)
    return all.every(isMeasured) ? undefined : this.#explained(one)
  }

  /**
   * Undoes the changes of times that only the moment between two answers explains. `hasMoved` is set
   * for any other change of a time, which is a difference even in a place that varies.
   */
  #withoutClock(
    { recorded, replayed }: Evidence,
    other: Evidence | undefined,
    { inRecording, slackMs, ageMs }: Circumstances,
  ): { replayed: string; hasMoved: boolean } {
    const [times, own] = [timesIn(recorded), timesIn(replayed)]
    if (times.length !== own.length) return { replayed, hasMoved: false }
    const others = timesIn(other?.replayed ?? recorded)
    let hasMoved = false
    const close = times.flatMap((time, i) => {
      const [text, mine] = [recorded.slice(time.from, time.to), own[i]!]
      if (text === replayed.slice(mine.from, mine.to)) return []
      const third = others.length === times.length ? others[i] : undefined
      const distance = (to: Time | undefined): number => Math.abs((to?.ms ?? time.ms) - time.ms)
      // A time that the recording has too does not come from the clock.
      const isStored = inRecording(text) && distance(third) === 0
      const spreadMs = this.#hasSecondBaseline ? 10 * distance(third) : 0
      // If the clock does not explain the baselines' difference, any time is right, other than the zero of 1970.
      const isFree = this.#hasSecondBaseline && distance(third) > slackMs + time.stepMs
      const isNear = isFree
        ? Math.abs(mine.ms) > DAY_MS
        : distance(mine) <= slackMs + time.stepMs + spreadMs
      if (mine.form === time.form && isNear && !isStored)
        return [{ from: time.from, to: time.to, otherFrom: mine.from, otherTo: mine.to }]
      // A number is known to be a time if it has advanced with the clock since the other run.
      hasMoved ||=
        !time.isNumber || (third !== undefined && Math.abs(time.ms - third.ms - ageMs) < DAY_MS)
      return []
    })
    return { replayed: reverted(recorded, replayed, close), hasMoved }
  }

  /** A value such as a duration can agree in two runs by chance. */
  #unlessVarying(route: string, one: Difference, changes: readonly Change[]): Difference {
    const tests = changes.map((change) => {
      const [before, after] = wordsAt(one.evidence!, change)
      if (/\s/.test(before + after) || !isSameKind(before, after)) return undefined
      const [variation, all] = [
        this.#variation(placeOf(route, one, change)),
        this.#variation(route),
      ]
      if (isDuration(one, change)) return () => variation.count > 0
      const value = Number(after)
      return () => this.#isUsual(variation, all) && !isOutside(variation, value)
    })
    const shown = reported(one, changes)
    if (tests.length === 0 || tests.includes(undefined)) return shown
    const isByChance = (): boolean => tests.every((test) => test!())
    const isCertain = changes.every((change) => isDuration(one, change))
    return this.#unlessByChance(shown, isByChance, isCertain)
  }

  #unlessByChance(one: Difference, isByChance: () => boolean, isCertain = false): Difference {
    if (!this.#hasSecondBaseline && !isCertain) return { ...one, isUndecided: isByChance }
    const { holds } = one
    return { ...one, holds: () => !isByChance() && holds?.() !== false }
  }

  /** Changed data makes a place differ from the recording too, so that needs a larger share. */
  #isUsual({ count }: Variation, all: Variation): boolean {
    return count >= Math.max(MIN_VARYING, (this.#hasSecondBaseline ? 0.25 : 0.6) * all.count)
  }

  #explained(one: Difference): Difference | undefined {
    return this.#hasSecondBaseline ? undefined : { ...reported(one), isUndecided: () => true }
  }

  #list(route: string, groups: Iterable<string>): void {
    const name = this.#listed.size < MAX_ROUTES || this.#listed.has(route) ? route : 'other routes'
    const { count, places } = this.#listed.get(name) ?? { count: 0, places: new Set<string>() }
    this.#listed.set(name, { count: count + 1, places })
    for (const group of groups)
      places.add(places.size < MAX_PLACES || places.has(group) ? group : 'and others')
  }

  #variation(key: string): Variation {
    let variation = this.#variations.get(key)
    if (variation === undefined)
      this.#variations.set(key, (variation = { count: 0, min: Infinity, max: -Infinity }))
    return variation
  }
}

function isPresence({ evidence }: Difference): boolean {
  return evidence!.recorded === ABSENT || evidence!.replayed === ABSENT
}

/**
 * Whether the two baselines do not even agree on the type of this place, or on which of its elements exist.
 *
 * @param unsteady the groups in which one baseline has something that the other lacks
 */
function isFormless(
  one: Difference,
  other: Evidence | undefined,
  unsteady: ReadonlySet<string>,
): boolean {
  if (isPresence(one)) return unsteady.has(one.group)
  if (other === undefined || one.place === 'status') return false
  if (one.evidence!.replayed === '(empty)') return other.replayed === '(empty)'
  return other.tolerance === 'shape' || other.tolerance === 'none'
}

function keyOf({ key, tolerance }: Evidence): string {
  return tolerance === 'order' ? `order ${key}` : key
}

function wordsAt({ recorded, replayed }: Evidence, change: Change): [string, string] {
  return [recorded.slice(change.from, change.to), replayed.slice(change.otherFrom, change.otherTo)]
}

/** Names a word in all responses of a route, by the letters before it. A duration is named in all routes. */
function placeOf(route: string, one: Difference, change: Change): string {
  const { from } = change
  const before = shapeOf(one.evidence!.recorded.slice(Math.max(0, from - 200), from))
  return `${isDuration(one, change) ? '' : route} ${one.group} ${before.slice(-20)}`
}

function isDuration({ group, evidence }: Difference, change: Change): boolean {
  const { recorded, replayed } = evidence!
  const texts = [
    recorded.slice(change.from, change.to + 4),
    replayed.slice(change.otherFrom, change.otherTo + 4),
  ]
  return texts.every((text) => DURATION.test(text)) || DURATION_NAME.test(group)
}

/** Whether a number is far from all that the place has had when it varied. */
function isOutside({ min, max }: Variation, value: number): boolean {
  const margin = 2 * (max - min)
  return value < min - margin || value > max + margin
}

/**
 * Undoes the changes of tokens that the other run does not have. A token that is not in the
 * baseline's response was put there by correlation, so the target must repeat it.
 */
function withoutGenerated(recorded: string, replayed: string, known: Circumstances): string {
  if (recorded === replayed || recorded.startsWith('(hex) ')) return replayed
  const [tokens, own] = [recorded, replayed].map((text) =>
    [...text.matchAll(TOKEN)].filter(([word]) => isGenerated(word)),
  ) as [RegExpExecArray[], RegExpExecArray[]]
  if (tokens.length !== own.length) return replayed
  const random = tokens.flatMap(({ 0: word, index: from }, i) => {
    const { 0: mine, index: otherFrom } = own[i]!
    if (word === mine || !known.inBaseline(word) || known.inOtherRun(word)) return []
    if (!isSamePath(word, mine)) return []
    return [{ from, to: from + word.length, otherFrom, otherTo: otherFrom + mine.length }]
  })
  return reverted(recorded, replayed, random)
}

const plainOf = (text: string): string => text.match(/(?<=^|\/)[a-z_-]{3,}(?=\/|$)/g)?.join() ?? ''

/** Base64 has slashes too. In a path, the plain segments must stay. */
function isSamePath(one: string, other: string): boolean {
  return plainOf(one) === plainOf(other)
}
