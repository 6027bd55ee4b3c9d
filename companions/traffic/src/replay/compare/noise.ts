// `--baseline`: what the unchanged version answers differently from the recording is noise. ADR 48 has the rules.

import { RecentMap } from '../../fields/recent-map.ts'
import { counted } from '../../show/units.ts'
import { type Change, changedWords, hasWord } from './changes.ts'
import { ABSENT, type Difference, type Evidence, reported } from './difference.ts'

const COUNTS_BYTES = 16 << 20
/** A place varies throughout a route if it does in this many responses of the baseline, and this share of them. */
const MIN_VARYING = 3
const MIN_VARYING_SHARE = 0.25
const MAX_ROUTES = 100
const MAX_PLACES = 20
const NO_VALUE = /^\W*(?:null|undefined|none|nil|nan|invalid date|(?:1970|000\d)-0\d-0\d.*)\W*$/i
const PLAIN_WORD = /(?<![\w+/=-])\p{L}\p{Ll}*(?![\w+/=-])/gu

interface Counter {
  count: number
}

export class Noise {
  /** The baseline's responses by route, and those that differ by route and place. */
  readonly #counts = new RecentMap<Counter>(COUNTS_BYTES)
  readonly #listed = new Map<string, Counter & { readonly places: Set<string> }>()

  get lines(): string[] {
    if (this.#listed.size === 0) return ['--baseline showed no noise']
    return [...this.#listed]
      .map(
        ([route, { count, places }]) =>
          `noise in ${counted(count, 'response')} of ${route}: ${[...places].join(', ')}`,
      )
      .toSorted()
  }

  /** Call it once for each response of the baseline. */
  learn(route: string, baseline: readonly Difference[]): void {
    this.#counter(route).count += 1
    const noise = baseline.filter(({ evidence }) => evidence!.tolerance !== 'none')
    for (const one of noise) {
      const { tolerance, recorded, replayed, reordered } = one.evidence!
      if (tolerance !== 'words' || reordered !== undefined) continue
      const places = changedWords(recorded, replayed).map((change) => placeOf(route, one, change))
      for (const place of new Set(places)) this.#counter(place).count += 1
    }
    for (const change of new Set(noise.map((one) => changeOf(route, one))))
      this.#counter(change).count += 1
    if (noise.length === 0) return
    const name = this.#listed.size < MAX_ROUTES || this.#listed.has(route) ? route : 'other routes'
    const { count, places } = this.#listed.get(name) ?? { count: 0, places: new Set<string>() }
    this.#listed.set(name, { count: count + 1, places })
    for (const { group, evidence } of noise) {
      const list = evidence!.reordered?.group
      const place = list ? `the order of ${list}` : group.replace(/^.* > | \(\d+\)$/g, '')
      places.add(places.size < MAX_PLACES || places.has(place) ? place : 'and others')
    }
  }

  /** Returns the differences of a target's response that those of the baseline's do not explain. */
  subtract(
    route: string,
    found: readonly Difference[],
    baseline: readonly Difference[],
  ): Difference[] {
    const byKey = new Map(baseline.map(({ evidence }) => [evidence!.key, evidence!]))
    const unordered = new Set(baseline.map(({ evidence }) => evidence!.reordered?.place))
    return found.flatMap((one) => {
      const { key, reordered } = one.evidence!
      const other = byKey.get(key)
      if (reordered !== undefined && unordered.has(reordered.place)) return []
      // A list whose order varies must keep its elements. Either can agree with the recording by chance.
      const isExplained = other?.reordered === undefined
      const left = isExplained ? this.#subtractFrom(route, one, other) : reported(one)
      if (reordered === undefined && isExplained) return left
      const [counter, all] = [this.#counter(changeOf(route, one)), this.#counter(route)]
      return left.map((it) => ({ ...it, holds: holdsUnlessVarying([counter], all, it.holds) }))
    })
  }

  /** @param other of the baseline's difference in the same place */
  #subtractFrom(route: string, one: Difference, other: Evidence | undefined): Difference[] {
    const evidence = one.evidence!
    const { tolerance, recorded, replayed } = evidence
    if (other === undefined)
      return tolerance === 'words'
        ? this.#unlessVarying(route, one, changedWords(recorded, replayed))
        : reported(one)
    if (tolerance === 'none' || other.tolerance !== tolerance) {
      const isShared = other.replayed === replayed && other.tolerance === tolerance
      return reported(isShared ? { ...one, group: `${one.group} (baseline too)`, isShared } : one)
    }
    if (other.replayed === replayed) return []
    if (tolerance === 'exact') return reported(one)
    if (tolerance === 'shape')
      return shapeOf(other.replayed) === shapeOf(replayed) ? [] : reported(one)
    if (recorded === replayed) return []
    if (isCutOff(evidence, other.replayed) || isOutOfScale(evidence, other.replayed))
      return reported(one)
    const changes = unexplained(evidence, other.replayed)
    return changes.length === 0 ? [] : this.#unlessVarying(route, one, changes)
  }

  /** A value such as a duration can agree with the recording by chance. */
  #unlessVarying(route: string, one: Difference, changes: readonly Change[]): Difference[] {
    const { recorded, replayed } = one.evidence!
    const isAlike = changes.every(({ from, to, otherFrom, otherTo }) => {
      const [before, after] = [recorded.slice(from, to), replayed.slice(otherFrom, otherTo)]
      return !/\s/.test(before + after) && isSameKind(before, after)
    })
    if (!isAlike || changes.length === 0) return reported(one, changes)
    const counters = changes.map((change) => this.#counter(placeOf(route, one, change)))
    return reported(
      { ...one, holds: holdsUnlessVarying(counters, this.#counter(route), one.holds) },
      changes,
    )
  }

  #counter(key: string): Counter {
    let counter = this.#counts.get(key)
    if (counter === undefined) this.#counts.set(key, (counter = { count: 0 }))
    return counter
  }
}

/** Names a word in all responses of a route, by the letters before it. */
function placeOf(route: string, { group, evidence }: Difference, { from }: Change): string {
  const before = shapeOf(evidence!.recorded.slice(Math.max(0, from - 200), from))
  return `${route} ${group} ${evidence!.key} ${before.slice(-20)}`
}

/** Names, in all responses of a route, the order of a list or else the value in a place. */
function changeOf(route: string, { group, evidence }: Difference): string {
  const list = evidence!.reordered?.group
  return list === undefined ? `value ${route} ${group}` : `order ${route} ${list}`
}

function holdsUnlessVarying(
  counters: readonly Counter[],
  all: Counter,
  holds: Difference['holds'],
): () => boolean {
  return () =>
    counters.some(({ count }) => count < Math.max(MIN_VARYING, MIN_VARYING_SHARE * all.count)) &&
    holds?.() !== false
}

/** The words that the target has changed and the baseline has not, or has changed to another kind of value. */
function unexplained({ recorded, replayed }: Evidence, baseline: string): Change[] {
  const noise = changedWords(recorded, baseline)
  const changedCount = noise.reduce(
    (sum, { from, to }) => sum + plainWordsIn(recorded.slice(from, to)),
    0,
  )
  // Two unrelated texts, such as tips of the day, share a few words by chance.
  if (2 * changedCount > plainWordsIn(recorded) && isSameKind(recorded, replayed)) return []
  return changedWords(recorded, replayed).filter((change) => {
    const around = noise.find(
      ({ from, to }) =>
        isPadding(recorded.slice(change.from, from)) && isPadding(recorded.slice(to, change.to)),
    )
    if (around === undefined) return true
    const value = replayed.slice(change.otherFrom, change.otherTo)
    const known = [
      recorded.slice(change.from, change.to),
      baseline.slice(around.otherFrom, around.otherTo),
    ]
    const [first, second] = known.map(spacesIn)
    return (
      !known.some((one) => isSameKind(one, value)) ||
      (first === second && spacesIn(value) !== first)
    )
  })
}

/** Formats such as PNG, JPEG and PDF have a fixed end. Zeros may be padding. */
function isCutOff({ recorded, replayed }: Evidence, baseline: string): boolean {
  if (!recorded.startsWith('(hex) ')) return false
  const end = recorded.slice(-4)
  return end !== '0000' && baseline.endsWith(end) && !replayed.endsWith(end)
}

/** Two large numbers that are close, such as times since 1970, rule out 0 and another unit. */
function isOutOfScale({ recorded, replayed }: Evidence, baseline: string): boolean {
  const ratioOf = (text: string): number => Number(text) / Number(recorded)
  if (!(Number(recorded) >= 1e9 && Math.abs(ratioOf(baseline) - 1) < 0.002)) return false
  return ratioOf(replayed) < 0.01 || ratioOf(replayed) > 100
}

/** Base64 can begin or end with these. */
const isPadding = (text: string): boolean => /^[+/=%-]{0,4}$/.test(text)
const plainWordsIn = (text: string): number => text.match(PLAIN_WORD)?.length ?? 0
const spacesIn = (text: string): number => text.match(/\s+/g)?.length ?? 0

/** Without the words that have a digit. */
function shapeOf(text: string): string {
  return text.replace(/[\w:.+-]+/g, (word) => (/\d/.test(word) ? '0' : word))
}

function isSameKind(one: string, other: string): boolean {
  // A random hexadecimal value may happen to have only digits.
  if (one.length === other.length && /^[\da-f"]+$/i.test(one + other)) return true
  return kindOf(one) === kindOf(other)
}

function kindOf(text: string): string {
  if (text === ABSENT || text === '(empty)' || !hasWord(text) || text.endsWith('=""'))
    return 'empty'
  if (NO_VALUE.test(text)) return 'null'
  const time = /^"?\d{4}-\d\d-\d\d(?:([T ])[\d:.]+(Z|[+-][\d:]+)?)?"?$/.exec(text)
  if (time !== null) return `time ${time[1]} ${time[2] !== undefined}`
  return /^"?-?\d[\d.,:]*(?:e[+-]\d+)?"?$/.test(text) ? 'number' : 'text'
}
