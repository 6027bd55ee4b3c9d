// An incremental sync asks for the changes since a time that the server has given. If that time is
// sent as it was recorded, every server returns all rows, and a wrong boundary goes unseen.

import type { Field } from '../../fields/field.ts'
import { snakeCase } from '../../fields/names.ts'

/** Since 1970 in seconds, milliseconds or microseconds, or ISO 8601. */
const TIME = /^(?:[12]\d{9}(?:\d{3}|\d{6}|\.\d+)?$|\d{4}-?\d\d-?\d\d[T ]\d)/
const FRACTION = /^(?:\d{13}|\d{16})$|\d[.,]\d{3}/
const BOUND =
  /(?:^|_)(?:since|after|before|until|newer|cursor|sync|gte?|lte?)(?:_|$)|^(?:last|min|max)_/
/** In a body, these are more often a row's own data. */
const BOUND_IN_QUERY = /(?:^|_)(?:from|start|modified|updated|changed)(?:_|$)/

export function isTime({ value }: Field): boolean {
  return TIME.test(value)
}

/** Whether a field of a request is a time that limits what is returned. */
export function isTimeBound(field: Field): boolean {
  const { kind, name } = field
  if (!['query', 'form', 'json', 'header', 'segment'].includes(kind) || !isTime(field)) return false
  const words = snakeCase(name.slice(0, 100)).replaceAll(/\W+/g, '_')
  return BOUND.test(words) || (kind === 'query' && BOUND_IN_QUERY.test(words))
}

/**
 * Whether a bound can be followed. With whole seconds, chance decides on each server which rows share
 * the bound's second, so an unchanged version would fail at random.
 */
export function isPrecise({ value }: Field): boolean {
  return FRACTION.test(value)
}

/** Since 1970. A time without a zone is taken as UTC. */
export function msOf({ value }: Field): number {
  if (/^[\d.]+$/.test(value))
    return Number(`${value.slice(0, 10)}.${value.slice(10).replace('.', '')}`) * 1_000
  return Date.parse(/(?:Z|[+-]\d\d:?\d\d)$/i.test(value) ? value : `${value}Z`)
}
