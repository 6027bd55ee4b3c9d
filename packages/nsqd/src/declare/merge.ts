// Decides which values of an application's declaration take effect. An operator's value wins,
// except against a longer hold.

import {
  DECLARED,
  decodeDeclared,
  encodeDeclared,
  HOLD_UNTIL,
  holdEndOf,
  type RawValue,
} from '@tsq/broker'

export type Values = Readonly<Record<string, RawValue>>

export interface Wanted {
  /** `null` withdraws a value. */
  readonly settings: Values
  /** Only for what has no value. */
  readonly defaults: Values
  /** nsqd's own defaults, below the others. The application has not asked for them, so another value causes no warning. */
  readonly implied?: Values | undefined
}

/** A topic or a channel. */
export interface Scope {
  /** Its overrides. */
  readonly own: Values
  /** An operator's value on a wider level, which hides a declared one. */
  inherited(name: string): RawValue | undefined
  /** The value of a setting that cannot be changed. */
  fixed(name: string): RawValue | undefined
}

/** `change` is empty if there is nothing to write. */
export function merge(
  { settings, defaults, implied = {} }: Wanted,
  scope: Scope,
): { change: Values; warnings: string[] } {
  const { own } = scope
  const declared = { ...decodeDeclared(own[DECLARED]) }
  const change: Record<string, RawValue> = {}
  const warnings: string[] = []
  for (const name of Object.keys({ ...implied, ...defaults, ...settings })) {
    const isDeclared = own[name] !== undefined && own[name] === declared[name]
    const override = isDeclared ? undefined : own[name]
    if (name === HOLD_UNTIL && holdEndOf(settings[name]) > 0) {
      // Those who ask for a hold do not know of each other, so the longest wins, whoever has set it.
      const until = settings[name]!
      if (holdEndOf(until) <= holdEndOf(own[name])) continue
      change[name] = until
      // If an operator has exempted the channel from a longer hold of its topic, the value must
      // remain an operator's. A declared one would not hide that hold.
      const isExempt = override !== undefined && holdEndOf(scope.inherited(name)) > holdEndOf(until)
      if (isExempt) delete declared[name]
      else declared[name] = until
      continue
    }
    const earlier = isDeclared && settings[name] !== null ? own[name] : undefined
    const wanted = settings[name] ?? earlier ?? defaults[name] ?? implied[name] ?? null
    const fixed = scope.fixed(name)
    const kept = fixed ?? override ?? scope.inherited(name)
    // A queue that has grown from one node rightly has another count than the default.
    const isDefaultCount = name === 'partitions' && fixed !== undefined && !settings[name]
    const isAsked = wanted !== null && (name in settings || name in defaults)
    if (kept !== undefined && isAsked && kept !== wanted && !isDefaultCount) {
      const reason =
        fixed === undefined
          ? `an operator has set ${name}=${kept}`
          : `the topic is partitioned with ${name}=${kept}`
      warnings.push(`${name}=${wanted} is not applied: ${reason}`)
    }
    if (fixed !== undefined || override !== undefined) continue
    if (wanted !== (own[name] ?? null)) change[name] = wanted
    if (wanted === null) delete declared[name]
    else declared[name] = wanted
  }
  if (Object.keys(change).length > 0) change[DECLARED] = encodeDeclared(declared)
  return { change, warnings }
}
