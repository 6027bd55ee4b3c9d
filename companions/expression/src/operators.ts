// Hot: the loops run for every activity of a feed. The scalar and the vectorized form of each operator are side by
// side, so that they stay consistent.

import { floored, isTrue } from './functions.ts'
import type { Loop } from './language.ts'

export type Operator =
  | '||'
  | '&&'
  | '<'
  | '<='
  | '>'
  | '>='
  | '=='
  | '!='
  | '+'
  | '-'
  | '*'
  | '/'
  | '%'
  | '^'
  /** Unary operators, and the conditional. */
  | 'minus'
  | '!'
  | '?:'

interface Operation {
  readonly run: (a: number, b: number, c: number) => number
  readonly loop: Loop
}

export const OPERATIONS: Readonly<Record<Operator, Operation>> = {
  '||': {
    run: (a, b) => Number(isTrue(a) || isTrue(b)),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) {
        out[i] = isTrue(a[i & aMask]!) || isTrue(b[i & bMask]!) ? 1 : 0
      }
    },
  },
  '&&': {
    run: (a, b) => Number(isTrue(a) && isTrue(b)),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) {
        out[i] = isTrue(a[i & aMask]!) && isTrue(b[i & bMask]!) ? 1 : 0
      }
    },
  },
  '<': {
    run: (a, b) => Number(a < b),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! < b[i & bMask]! ? 1 : 0
    },
  },
  '<=': {
    run: (a, b) => Number(a <= b),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! <= b[i & bMask]! ? 1 : 0
    },
  },
  '>': {
    run: (a, b) => Number(a > b),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! > b[i & bMask]! ? 1 : 0
    },
  },
  '>=': {
    run: (a, b) => Number(a >= b),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! >= b[i & bMask]! ? 1 : 0
    },
  },
  '==': {
    run: (a, b) => Number(a === b),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = Number(a[i & aMask] === b[i & bMask])
    },
  },
  '!=': {
    run: (a, b) => Number(differ(a, b)),
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = differ(a[i & aMask]!, b[i & bMask]!) ? 1 : 0
    },
  },
  '+': {
    run: (a, b) => a + b,
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! + b[i & bMask]!
    },
  },
  '-': {
    run: (a, b) => a - b,
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! - b[i & bMask]!
    },
  },
  '*': {
    run: (a, b) => a * b,
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! * b[i & bMask]!
    },
  },
  '/': {
    run: (a, b) => a / b,
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! / b[i & bMask]!
    },
  },
  '%': {
    run: floored,
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = floored(a[i & aMask]!, b[i & bMask]!)
    },
  },
  '^': {
    run: (a, b) => a ** b,
    loop: (out, count, a, aMask, b, bMask) => {
      for (let i = 0; i < count; i++) out[i] = a[i & aMask]! ** b[i & bMask]!
    },
  },
  minus: {
    run: (a) => -a,
    loop: (out, count, a, aMask) => {
      for (let i = 0; i < count; i++) out[i] = -a[i & aMask]!
    },
  },
  '!': {
    run: (a) => Number(!isTrue(a)),
    loop: (out, count, a, aMask) => {
      for (let i = 0; i < count; i++) out[i] = isTrue(a[i & aMask]!) ? 0 : 1
    },
  },
  '?:': {
    run: (a, b, c) => (isTrue(a) ? b : c),
    loop: (out, count, a, aMask, b, bMask, c, cMask) => {
      for (let i = 0; i < count; i++) {
        out[i] = isTrue(a[i & aMask]!) ? b[i & bMask]! : c[i & cMask]!
      }
    },
  },
}

/** False if either value is missing. */
function differ(a: number, b: number): boolean {
  return a !== b && !Number.isNaN(a) && !Number.isNaN(b)
}
