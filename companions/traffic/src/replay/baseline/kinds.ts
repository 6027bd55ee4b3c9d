// Whether two values could come from the same generator.

import { isDistinctive } from '../../fields/names.ts'
import { type Change, changedWords, hasWord } from '../compare/changes.ts'
import { ABSENT, type Evidence } from '../compare/difference.ts'

const NO_VALUE =
  /^\W*(?:null|undefined|none|nil|nan|invalid date|0{8}(?:-0{4}){3}-0{12}|(?:1970|000\d)-0\d-0\d.*)\W*$/i
const PLAIN_WORD = /(?<![\w+/=-])\p{L}\p{Ll}*(?![\w+/=-])/gu
/** A word that is long enough for {@link isGenerated}. */
export const TOKEN = /[\w+/-]{8,}={0,2}/g

/** Whether it looks like a token, a hash or a UUID. */
export function isGenerated(word: string): boolean {
  if (/^[\da-f]{8,}$/i.test(word)) return /[a-f]/i.test(word)
  return word.length >= 12 && isDistinctive(word.replace(/^\/+/, ''))
}

/** The words that the target has changed and the other run has not, or has changed to another kind of value. */
export function unexplained({ recorded, replayed }: Evidence, otherRun: string): Change[] {
  const noise = changedWords(recorded, otherRun)
  const changedCount = noise.reduce(
    (sum, { from, to, otherFrom, otherTo }) =>
      sum + plainWordsIn(`${recorded.slice(from, to)} ${otherRun.slice(otherFrom, otherTo)}`),
    0,
  )
  // Two unrelated texts, such as tips of the day, share a few words by chance.
  if (2 * changedCount > plainWordsIn(`${recorded} ${otherRun}`) && isSameKind(recorded, replayed))
    return []
  return changedWords(recorded, replayed).filter((change) => {
    const around = noise.find(
      ({ from, to }) =>
        isPadding(recorded.slice(change.from, from)) && isPadding(recorded.slice(to, change.to)),
    )
    if (around === undefined) return true
    const value = replayed.slice(change.otherFrom, change.otherTo)
    const known = [
      recorded.slice(change.from, change.to),
      otherRun.slice(around.otherFrom, around.otherTo),
    ]
    const [first, second] = known.map(spacesIn)
    return (
      !known.some((one) => isSameKind(one, value)) ||
      (first === second && spacesIn(value) !== first)
    )
  })
}

/** Formats such as PNG, JPEG and PDF have a fixed end. Zeros may be padding. */
export function isCutOff({ recorded, replayed }: Evidence, otherRun: string): boolean {
  if (!recorded.startsWith('(hex) ')) return false
  const end = recorded.slice(-4)
  return end !== '0000' && otherRun.endsWith(end) && !replayed.endsWith(end)
}

/**
 * Two times since 1970 rule out 0 and another unit. Two other numbers that are close rule out a much larger one, unless they
 * are known to be noise.
 */
export function isOutOfScale(
  { recorded, replayed }: Evidence,
  otherRun: string,
  isNoise: boolean,
): boolean {
  const [value, other, own] = [recorded, otherRun, replayed].map((text) =>
    Number(text.replaceAll('"', '')),
  ) as [number, number, number]
  const distance = Math.abs(other / value - 1)
  if (value >= 1e9 && distance < 0.002) return own / value < 0.01 || own / value > 20
  return !isNoise && Math.abs(value) >= 10 && distance < 0.25 && own / value > 20
}

/** Base64 can begin or end with these. */
const isPadding = (text: string): boolean => /^[+/=%-]{0,4}$/.test(text)
const plainWordsIn = (text: string): number => text.match(PLAIN_WORD)?.length ?? 0
const spacesIn = (text: string): number => text.match(/\s+/g)?.length ?? 0

/** Without the words that have a digit. */
export function shapeOf(text: string): string {
  return text.replace(/[\w:.+-]+/g, (word) => (/\d/.test(word) ? '0' : word))
}

export function isSameKind(one: string, other: string): boolean {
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
