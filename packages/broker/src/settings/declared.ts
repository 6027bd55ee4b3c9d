// The values that an application declared last. They are stored among the overrides of a topic or channel, so that they reach
// replicas, backups and the catalog together with them. An override that differs from its declared value is an operator's.

import { isObject } from '@tsq/protocol'

import type { RawValue, Setting } from './values/kinds.ts'

export const DECLARED = 'declared'
/** Among the declared values: the `rate_scope` that a migration has given to an existing rate. */
export const ASSUMED_SCOPE = 'assumed:rate_scope'
const VERSION = 1

export type DeclaredValues = Readonly<Record<string, RawValue>>

/** Not listed among the settings. */
export const declaredRow: Setting<string> = {
  name: DECLARED,
  default: '',
  allowed: 'left to PUT /channel/declare',
  doc: 'the values that an application declared last',
  read: (raw) => (typeof raw === 'string' && raw.startsWith('{"version":') ? raw : undefined),
  write: (value) => value,
}

export function encodeDeclared(values: DeclaredValues): RawValue {
  const sorted = Object.entries(values).toSorted(([a], [b]) => (a < b ? -1 : 1))
  if (sorted.length === 0) return null
  return JSON.stringify({ version: VERSION, values: Object.fromEntries(sorted) })
}

/** Empty if it cannot be read. All overrides then count as an operator's, and are kept. */
export function decodeDeclared(raw: RawValue | undefined): DeclaredValues {
  try {
    const { version, values } = JSON.parse(String(raw)) as Record<string, unknown>
    return version === VERSION && isObject(values) ? (values as DeclaredValues) : {}
  } catch {
    return {}
  }
}

/** Every queue declares these defaults, and other declarations have little use for them. */
const OF_QUEUE = ['max_reported_attempts', 'finish_on_shutdown']

/** Whether a channel's declared values are those of a queue. */
export function isOfQueue(declared: DeclaredValues): boolean {
  return OF_QUEUE.some((setting) => setting in declared)
}

export function splitDeclared(
  overrides: DeclaredValues,
): [declared: DeclaredValues, others: DeclaredValues] {
  const declared = decodeDeclared(overrides[DECLARED])
  const entries = Object.entries(overrides)
  return [
    Object.fromEntries(entries.filter(([name, value]) => value === declared[name])),
    Object.fromEntries(entries.filter(([name, value]) => value !== declared[name])),
  ]
}

/** A channel's overrides without a `rate_scope` that a migration has declared, and so nobody has chosen. */
export function withoutAssumedScope(overrides: DeclaredValues): DeclaredValues {
  const { rate_scope: scope, ...others } = overrides
  return scope === decodeDeclared(overrides[DECLARED])[ASSUMED_SCOPE] ? others : overrides
}

export const HOLD_UNTIL = 'hold_until'

/** When a hold ends, in Unix ms; 0 for none. @param value of `hold_until`, in canonical form. */
export function holdEndOf(value: RawValue | undefined): number {
  return Date.parse(String(value)) || 0
}
