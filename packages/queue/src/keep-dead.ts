// The option `keepDead`.

import type { SettingsChange } from '@tsq/admin/api'
import { parseDuration } from '@tsq/protocol'
import { isOptions } from '@tsq/protocol/calls'

import type { QueueOptions } from './types.ts'

type Options = Pick<QueueOptions, 'keepDead' | 'settings'>

export function keepDeadProblems({ keepDead, settings }: Options): string[] {
  if (keepDead === undefined) return []
  if ((settings?.['max_dead'] ?? settings?.['keep_dead_for']) !== undefined)
    return ['give either keepDead or settings.max_dead and settings.keep_dead_for']
  if (keepDead === null) return []
  const { count = 0, for: age = '1s', ...others } = isOptions(keepDead) ? keepDead : { count: -1 }
  // A bare number would be milliseconds here, where other queues read it as seconds.
  const hasUnit = typeof age === 'string' && /[a-z]/i.test(age) && parseDuration(age) !== undefined
  const isValid = Number.isSafeInteger(count) && count >= 0 && hasUnit
  if (isValid && Object.keys(others).length === 0) return []
  return [`keepDead must be like { count: 1000, for: '7d' }, with either or both`]
}

/** The option states both limits, so one that it omits is withdrawn. */
export function keepDeadSettings({ keepDead }: Options): SettingsChange {
  if (keepDead === undefined) return {}
  const count = keepDead?.count ?? null
  return { max_dead: count === 0 ? 'none' : count, keep_dead_for: keepDead?.for ?? null }
}
