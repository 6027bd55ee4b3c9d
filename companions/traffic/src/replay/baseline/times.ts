// Finds the times in a text, so that they are compared by their distance.

import { unescaped } from './escapes.ts'

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ')
const MONTH = `(?<name>${MONTHS.join('|')})[a-z]{0,6}\\.?`
const CLOCK =
  '(?:(?<hour>\\d\\d?)(?=:\\d\\d| ?[ap]\\.?m\\b)(?::(?<minute>\\d\\d)(?::(?<second>\\d\\d(?:[.,]\\d{1,9})?))?)?' +
  '(?:\\s?(?<half>[ap])\\.?m\\b\\.?)?|(?<word>noon|midnight))(?<zone>Z| ?[+-]\\d\\d:?\\d\\d| (?:GMT|UTC))?'
const THEN_CLOCK = `(?:(?<joint>T|[+_:]|,? (?:at )?)${CLOCK})?`
const WEEKDAY = '(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]{0,6},? )?'
/** The longer forms come first. With slashes and the year last, the month is taken to be first. */
const FORMS = [
  `(?<year>\\d{4})[-/.](?<month>\\d\\d)[-/.](?<day>\\d\\d)${THEN_CLOCK}`,
  `${WEEKDAY}(?<day>\\d\\d?)\\.?[ +/-]${MONTH}[ +/-](?<year>\\d{4})${THEN_CLOCK}`,
  `${WEEKDAY}${MONTH} (?<day>\\d\\d?),? (?<year>\\d{4})${THEN_CLOCK}`,
  `(?<day>\\d\\d?)\\.(?<month>\\d\\d?)\\.(?<year>\\d{4})${THEN_CLOCK}`,
  `(?<month>\\d\\d?)/(?<day>\\d\\d?)/(?<year>\\d{4})${THEN_CLOCK}`,
  '(?<year>20\\d\\d)(?<month>\\d\\d)(?<day>\\d\\d)T(?<hour>\\d\\d)(?<minute>\\d\\d)(?<second>\\d\\d)(?<zone>Z)?',
  '(?<epoch>[12]\\d{9})(?:(?<digits>(?:\\d{3}){1,3})|\\.\\d{1,9})?',
  `(?=\\d\\d?:\\d\\d)${CLOCK}`,
].map((form) => new RegExp(`(?<![a-z\\d.]|\\d:)${form}(?![a-z\\d])`, 'gi'))
const MAX_TEXT_CHARS = 1 << 20

export interface Time {
  readonly from: number
  readonly to: number
  /** Since 1970, as if its zone were UTC. */
  readonly ms: number
  /** Equal for times that are written alike, in the same zone. */
  readonly form: string
  /** Whether it is only a number that could be a time. */
  readonly isNumber: boolean
  /** Two clocks that agree can still show times this far apart. 0 for a date, whose next day is a difference. */
  readonly stepMs: number
}

/** In the order of the text. A time may be escaped, as in a link. */
export function timesIn(original: string): Time[] {
  if (original.length > MAX_TEXT_CHARS) return []
  const { text, origin } = unescaped(original)
  if (!/\d{4}|\d:\d\d/.test(text)) return []
  const times: Time[] = []
  let rest = text
  for (const [i, pattern] of FORMS.entries()) {
    for (const match of rest.matchAll(pattern)) times.push(timeOf(match, i))
    rest = rest.replace(pattern, (all) => '\0'.repeat(all.length))
  }
  return times
    .map((time) => ({ ...time, from: origin(time.from), to: origin(time.to) }))
    .toSorted((one, other) => one.from - other.from)
}

function timeOf({ 0: all, index: from, groups = {} }: RegExpExecArray, kind: number): Time {
  const { year = '1970', month = '1', name, day = '1', epoch, digits = '' } = groups
  const { hour, minute = '0', second, half, word, zone, joint } = groups
  const range = { from, to: from + all.length }
  if (epoch !== undefined) {
    const form = `epoch ${digits.length}`
    return { ...range, ms: Number(epoch) * 1_000, form, isNumber: true, stepMs: 1_000 }
  }
  const isLate = half?.toLowerCase() === 'p' || word?.toLowerCase() === 'noon'
  const hours = (Number(hour ?? 0) % (half === undefined ? 24 : 12)) + (isLate ? 12 : 0)
  const months = name === undefined ? Number(month) - 1 : MONTHS.indexOf(name.toLowerCase())
  const ms =
    Date.UTC(Number(year), months, Number(day), hours, Number(minute)) +
    Number(second?.replace(',', '.') ?? 0) * 1_000
  const stepMs = (hour ?? word) === undefined ? 0 : second === undefined ? 60_000 : 1_000
  return { ...range, ms, form: `${kind} ${joint} ${zone} ${stepMs}`, isNumber: false, stepMs }
}
