import type { FunctionDefinition, Loop } from './language.ts'

const ONE = ['number'] as const
const TWO = ['number', 'number'] as const
const THREE = ['number', 'number', 'number'] as const

// Hot: most scores use these, and a call per row would cost as much as the operation itself.
const ln: Loop = (out, count, a, aMask) => {
  for (let i = 0; i < count; i++) out[i] = Math.log(a[i & aMask]!)
}
const log10: Loop = (out, count, a, aMask) => {
  for (let i = 0; i < count; i++) out[i] = Math.log10(a[i & aMask]!)
}
const sqrt: Loop = (out, count, a, aMask) => {
  for (let i = 0; i < count; i++) out[i] = Math.sqrt(a[i & aMask]!)
}
const min: Loop = (out, count, a, aMask, b, bMask) => {
  for (let i = 0; i < count; i++) out[i] = Math.min(a[i & aMask]!, b[i & bMask]!)
}
const max: Loop = (out, count, a, aMask, b, bMask) => {
  for (let i = 0; i < count; i++) out[i] = Math.max(a[i & aMask]!, b[i & bMask]!)
}

/** The standard functions. `log` is base 10. */
export const arithmetic: ReadonlyMap<string, FunctionDefinition> = new Map<
  string,
  FunctionDefinition
>([
  ['ln', { takes: ONE, run: Math.log, loop: ln }],
  ['log', { takes: ONE, run: Math.log10, loop: log10 }],
  ['log10', { takes: ONE, run: Math.log10, loop: log10 }],
  ['exp', { takes: ONE, run: Math.exp }],
  ['sqrt', { takes: ONE, run: Math.sqrt, loop: sqrt }],
  ['sin', { takes: ONE, run: Math.sin }],
  ['cos', { takes: ONE, run: Math.cos }],
  ['tan', { takes: ONE, run: Math.tan }],
  ['abs', { takes: ONE, run: Math.abs }],
  ['sign', { takes: ONE, run: Math.sign }],
  ['floor', { takes: ONE, run: Math.floor }],
  ['ceil', { takes: ONE, run: Math.ceil }],
  ['trunc', { takes: ONE, run: Math.trunc }],
  ['round', { takes: ONE, run: round }],
  ['min', { takes: TWO, run: (left: number, right: number) => Math.min(left, right), loop: min }],
  ['max', { takes: TWO, run: (left: number, right: number) => Math.max(left, right), loop: max }],
  ['clamp', { takes: THREE, run: clamp }],
  ['if', { takes: THREE, run: choose }],
])

/** Halves go away from zero. */
function round(value: number): number {
  const whole = Math.trunc(value)
  return Math.abs(value - whole) >= 0.5 ? whole + Math.sign(value) : whole
}

function clamp(value: number, low: number, high: number): number {
  return Math.min(Math.max(value, low), high)
}

function choose(condition: number, yes: number, no: number): number {
  return isTrue(condition) ? yes : no
}

/** NaN is false. */
export function isTrue(value: number): boolean {
  return value !== 0 && !Number.isNaN(value)
}

/** The remainder that has the sign of the divisor. */
export function floored(left: number, right: number): number {
  const rest = left % right
  return rest !== 0 && rest < 0 !== right < 0 ? rest + right : rest
}
