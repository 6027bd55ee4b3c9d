// Hot path: the loops run for every activity of a ranked feed.
//
// Decay functions as Elasticsearch defines them. With d as the distance from the origin minus the offset, they are 1 at
// d = 0 and `decay` at d = scale.

import { check, ExpressionError, type FunctionDefinition, toMoment } from '@tsq/expression'

import { fastExp } from './exp.ts'

/** V8 optimizes calls to a module-local constant better than calls to an import: scoring takes a sixth less time. */
const exp = fastExp

export type Base = 'decay_linear' | 'decay_exp' | 'decay_gauss'

/** A decay function as configured in a ranking method. Numbers may be given as strings. */
export interface DecaySettings {
  readonly base: Base
  /** The distance past the offset at which the value is `decay`: a duration for times, else a number. */
  readonly scale: number | string
  /** No decay within this distance. */
  readonly offset?: number | string
  /** Between 0 and 1. */
  readonly decay?: number | string
  /** Where the distance is counted from: `now` for times, else 0. */
  readonly origin?: number | string
  /** Whether values on both sides of the origin decay, or only those on one. */
  readonly direction?: 'both' | 'left' | 'right'
}

const SIDES = { both: 0, left: -1, right: 1 } as const
const KEYS = ['base', 'scale', 'offset', 'decay', 'origin', 'direction']
const DURATION = /^\s*(?:\d+(?:\.\d+)?(?:ns|us|ms|s|m|h|d|w))+\s*$/
const NO_NAMES = { names: new Map(), functions: new Map() }

/** @throws {TypeError} for invalid settings */
export function decayFunction(name: string, settings: DecaySettings): FunctionDefinition {
  const { base, direction = 'both', scale: written } = settings
  const unknown = Object.keys(settings).find((key) => !KEYS.includes(key))
  if (unknown !== undefined)
    fail(name, `unknown key ${unknown}; expected one of ${KEYS.join(', ')}`)
  if (!Object.hasOwn(CURVES, base))
    fail(name, `base must be one of ${Object.keys(CURVES).join(', ')}`)
  if (!Object.hasOwn(SIDES, direction))
    fail(name, `direction must be one of ${Object.keys(SIDES).join(', ')}`)
  const isDuration = typeof written === 'string' && DURATION.test(written)
  const scale = numberIn(name, 'scale', written)
  const offset = numberIn(name, 'offset', settings.offset ?? 0)
  const decay = numberIn(name, 'decay', settings.decay ?? 0.5)
  if (!(scale > 0)) fail(name, `scale must be above 0, not ${written}`)
  if (!(offset >= 0)) fail(name, `offset must be at least 0, not ${settings.offset}`)
  if (!(decay > 0 && decay < 1)) fail(name, `decay must be between 0 and 1, not ${settings.decay}`)
  const origin = originOf(name, settings.origin ?? (isDuration ? 'now' : 0))
  return {
    takes: ['number'],
    reads: [origin],
    ...CURVES[base]({ scale, decay, offset, side: SIDES[direction] }),
    refuse: ([given]) =>
      !isDuration || given?.isTime
        ? undefined
        : {
            reason: `${name} decays with time, but this value is not a time`,
            hint: `define a function whose scale is a number, such as {"base": "${base}", "scale": 100}, or write to_unix_timestamp(…) for a time`,
          },
  }
}

interface Curve {
  readonly scale: number
  readonly decay: number
  readonly offset: number
  readonly side: number
}

type Evaluators = Required<Pick<FunctionDefinition, 'run' | 'loop'>>

// Each curve has its own loop, so that V8 can inline every call in it.
const CURVES: Readonly<Record<Base, (curve: Curve) => Evaluators>> = {
  decay_linear: ({ scale, decay, offset, side }) => {
    const end = scale / (1 - decay)
    return {
      run: (from: number, x: number) => linear(beyondOffset(x, from, side, offset), end),
      loop: (out, count, from, _fromMask, x, xMask) => {
        fillBeyondOffset(out, count, from[0]!, x, xMask, side, offset)
        for (let i = 0; i < count; i++) out[i] = linear(out[i]!, end)
      },
    }
  },
  decay_exp: ({ scale, decay, offset, side }) => {
    const factor = Math.log(decay) / scale
    return {
      run: (from: number, x: number) => exponential(beyondOffset(x, from, side, offset), factor),
      loop: (out, count, from, _fromMask, x, xMask) => {
        fillBeyondOffset(out, count, from[0]!, x, xMask, side, offset)
        for (let i = 0; i < count; i++) out[i] = exponential(out[i]!, factor)
      },
    }
  },
  decay_gauss: ({ scale, decay, offset, side }) => {
    const factor = Math.log(decay) / scale ** 2
    return {
      run: (from: number, x: number) => gauss(beyondOffset(x, from, side, offset), factor),
      loop: (out, count, from, _fromMask, x, xMask) => {
        fillBeyondOffset(out, count, from[0]!, x, xMask, side, offset)
        for (let i = 0; i < count; i++) out[i] = gauss(out[i]!, factor)
      },
    }
  },
}

/** The distance beyond the offset, or 0 within it. Side 0 means both directions. */
function beyondOffset(x: number, from: number, side: number, offset: number): number {
  const difference = x - from
  return Math.max(0, (side === 0 ? Math.abs(difference) : difference * side) - offset)
}

/** {@link beyondOffset} for a column, with the test of `side` hoisted out of the loop. */
function fillBeyondOffset(
  out: Float64Array,
  count: number,
  from: number,
  x: Float64Array,
  mask: number,
  side: number,
  offset: number,
): void {
  if (side === 0)
    for (let i = 0; i < count; i++) out[i] = beyondOffset(x[i & mask]!, from, 0, offset)
  else for (let i = 0; i < count; i++) out[i] = beyondOffset(x[i & mask]!, from, side, offset)
}

function linear(distance: number, end: number): number {
  return Math.max(0, (end - distance) / end)
}

function exponential(distance: number, factor: number): number {
  return exp(factor * distance)
}

function gauss(distance: number, factor: number): number {
  return exp(factor * distance * distance)
}

function fail(name: string, reason: string): never {
  throw new TypeError(`function ${name}: ${reason}`)
}

/** Parses a number, or a string such as `5d` or `100`. */
function numberIn(name: string, key: string, given: unknown): number {
  if (typeof given === 'number') return given
  try {
    const { constant } = check(String(given), NO_NAMES).term
    if (typeof constant === 'number') return constant
  } catch (error) {
    if (!(error instanceof ExpressionError)) throw error
  }
  return fail(name, `${key} must be a number or a duration such as 5d, not ${String(given)}`)
}

function originOf(name: string, given: number | string): number | string {
  if (given === 'now') return given
  const moment = toMoment(given)
  return Number.isNaN(moment) ? numberIn(name, 'origin', given) : moment
}

/** The built-in decay functions, with default settings. */
export const STANDARD_DECAYS: readonly (readonly [Base, FunctionDefinition])[] = (
  ['decay_linear', 'decay_exp', 'decay_gauss'] as const
).map((base) => [base, decayFunction(base, { base, scale: '5d' })])
