// Converts JSON values to the numbers that columns hold.

import { toMoment, toNumber, toText } from './json-value.ts'
import type { Form } from './term.ts'

/** Returns NaN if the value is missing or has the wrong type. */
export function cellOf(value: unknown, form: Form): number {
  if (form === 'number') return toNumber(value)
  if (form === 'moment') return toMoment(value)
  const text = toText(value)
  return text === '' ? Number.NaN : textCode(text)
}

/** A 53-bit hash that represents a string in a column, where strings are only compared for equality. */
export function textCode(text: string): number {
  let high = 0xdeadbeef
  let low = 0x41c6ce57
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    high = Math.imul(high ^ unit, 0x9e3779b1)
    low = Math.imul(low ^ unit, 0x5f356495)
  }
  high = Math.imul(high ^ (high >>> 16), 0x85ebca6b) ^ Math.imul(low ^ (low >>> 13), 0xc2b2ae35)
  low = Math.imul(low ^ (low >>> 16), 0x85ebca6b) ^ Math.imul(high ^ (high >>> 13), 0xc2b2ae35)
  return (high & 0x1f_ffff) * 2 ** 32 + (low >>> 0)
}
