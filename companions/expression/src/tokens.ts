// number => digits [ "." digits ] [ exponent ]  |  duration, in seconds  |  size, in bytes
// duration => (digits [ "." digits ] unit)+, such as 1h30m
// text => "…" or '…', with \ before a quote or another \

import { ExpressionError, type Span } from './expression-error.ts'

export type Token = Span &
  (
    | { readonly kind: 'number'; readonly value: number }
    | { readonly kind: 'text'; readonly value: string }
    | { readonly kind: 'name'; readonly value: string }
    | { readonly kind: 'sign'; readonly value: string }
    | { readonly kind: 'end'; readonly value: '' }
  )

const SPACE = /\s*/y
const NAME = /[\p{L}_][\p{L}\p{N}_]*(?:\.[\p{L}\p{N}_]+)*/uy
const NUMBER = /\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/y
/** The first unit and all that follows it, such as the h30m of 1h30m. */
const UNITS = /[\p{L}_][\p{L}\p{N}_.]*/uy
const SIGN = /&&|\|\||[<>=!]=|[-+*/%^<>!?:(),~]/y

/** Sub-second units divide, because 50 / 1000 is the double nearest to 0.05 and 50 * 0.001 is not. */
const SECONDS: ReadonlyMap<string, (count: number) => number> = new Map([
  ['ns', (count) => count / 1e9],
  ['us', (count) => count / 1e6],
  ['ms', (count) => count / 1e3],
  ['s', (count) => count],
  ['m', (count) => count * 60],
  ['h', (count) => count * 3_600],
  ['d', (count) => count * 86_400],
  ['w', (count) => count * 604_800],
])
const BYTES: ReadonlyMap<string, number> = new Map([
  ['B', 1],
  ['KB', 2 ** 10],
  ['KiB', 2 ** 10],
  ['MB', 2 ** 20],
  ['MiB', 2 ** 20],
  ['GB', 2 ** 30],
  ['GiB', 2 ** 30],
  ['TB', 2 ** 40],
  ['TiB', 2 ** 40],
])
const DURATION_PART = /([a-z]+)(\d+(?:\.\d+)?)?/y
/** Operators from other languages, and their equivalents here. */
const FOREIGN: ReadonlyMap<string, string> = new Map([
  ['=', '=='],
  ['&', '&&'],
  ['|', '||'],
])

/** @throws {ExpressionError} */
export function tokensOf(text: string): Token[] {
  const tokens: Token[] = []
  let at = 0
  for (;;) {
    at += match(SPACE, text, at)!.length
    const token = tokenAt(text, at)
    tokens.push(token)
    if (token.kind === 'end') return tokens
    at = token.end
  }
}

function match(pattern: RegExp, text: string, at: number): string | undefined {
  pattern.lastIndex = at
  return pattern.exec(text)?.[0]
}

function tokenAt(text: string, start: number): Token {
  if (start === text.length) return { kind: 'end', value: '', start, end: start }
  const first = text[start]!
  if (first === '"' || first === "'") return textAt(text, start)
  if (first >= '0' && first <= '9') return numberAt(text, start)
  const name = match(NAME, text, start)
  if (name !== undefined) return { kind: 'name', value: name, start, end: start + name.length }
  const sign = match(SIGN, text, start)
  if (sign !== undefined) return { kind: 'sign', value: sign, start, end: start + sign.length }
  const character = String.fromCodePoint(text.codePointAt(start)!)
  const meant = FOREIGN.get(character)
  throw new ExpressionError(
    text,
    { start, end: start + character.length },
    `unexpected character ${character}`,
    meant === undefined ? undefined : `did you mean ${meant}?`,
  )
}

function textAt(text: string, start: number): Token {
  const quote = text[start]!
  let value = ''
  for (let at = start + 1; at < text.length; at++) {
    const character = text[at]!
    if (character === quote) return { kind: 'text', value, start, end: at + 1 }
    if (character !== '\\') {
      value += character
      continue
    }
    at += 1
    const escaped = text[at]
    if (escaped !== '"' && escaped !== "'" && escaped !== '\\') {
      const span = { start: at - 1, end: Math.min(at + 1, text.length) }
      throw new ExpressionError(
        text,
        span,
        'a \\ may only precede a quote or another \\',
        'write \\\\ for one \\',
      )
    }
    value += escaped
  }
  throw new ExpressionError(text, { start, end: text.length }, `the string has no closing ${quote}`)
}

function numberAt(text: string, start: number): Token {
  const digits = match(NUMBER, text, start)!
  const end = start + digits.length
  const unit = match(UNITS, text, end)
  if (unit === undefined) {
    const value = Number(digits)
    if (Number.isFinite(value)) return { kind: 'number', value, start, end }
    throw new ExpressionError(text, { start, end }, 'the number is too large')
  }
  const span = { start, end: end + unit.length }
  const factor = BYTES.get(unit)
  if (factor !== undefined) return { kind: 'number', value: Number(digits) * factor, ...span }
  const value = secondsOf(Number(digits), unit)
  if (value !== undefined) return { kind: 'number', value, ...span }
  const units = [...SECONDS.keys(), ...BYTES.keys()]
  const meant =
    units.find((known) => known.toLowerCase() === unit.toLowerCase()) ??
    units.find((known) => unit.startsWith(known))
  throw new ExpressionError(
    text,
    { start: end, end: span.end },
    `unknown unit ${unit}`,
    meant === undefined
      ? 'units are ns us ms s m h d w, and B KB MB GB TB'
      : `did you mean ${meant}?`,
  )
}

/** Converts a count and its units, such as 1 and h30m, to seconds; undefined if they are not a duration. */
function secondsOf(count: number, units: string): number | undefined {
  let seconds = 0
  let left: string | undefined = String(count)
  let at = 0
  while (at < units.length) {
    DURATION_PART.lastIndex = at
    const part = DURATION_PART.exec(units)
    const toSeconds = SECONDS.get(part?.[1] ?? '')
    if (part === null || toSeconds === undefined || left === undefined) return undefined
    seconds += toSeconds(Number(left))
    left = part[2]
    at = DURATION_PART.lastIndex
  }
  return left === undefined ? seconds : undefined
}
