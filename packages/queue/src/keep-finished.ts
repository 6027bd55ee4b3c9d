// The option `keepFinished`.

import { isObject, parseDuration } from '@tsq/protocol'
import type { PlainTimes } from '@tsq/protocol/calls'

import type { QueueOptions } from './types.ts'

type Options = PlainTimes<Pick<QueueOptions, 'keepFinished' | 'settings'>>

export function keepFinishedProblems({ keepFinished, settings }: Options): string[] {
  if (keepFinished === undefined) return []
  if (settings?.['keep_finished'] !== undefined)
    return ['give either keepFinished or settings.keep_finished']
  if (keepFinished === null) return []
  const limits: Record<string, unknown> = isObject(keepFinished)
    ? keepFinished
    : { for: keepFinished }
  const { count, for: age, ...others } = limits
  // A bare number could be a count, seconds or milliseconds.
  const isAge =
    age === undefined ||
    (typeof age === 'string' && (parseDuration(age) ?? 0) > 0 && /[a-z]/i.test(age))
  const isCount = count === undefined || (Number.isSafeInteger(count) && Number(count) > 0)
  if (isAge && isCount && (age ?? count) !== undefined && Object.keys(others).length === 0)
    return []
  return [
    `keepFinished must be like '7d', or like { for: '7d', count: 100000 } with either or both`,
  ]
}

export function keepFinishedSettings({ keepFinished }: Options): Record<string, string | null> {
  if (keepFinished === undefined) return {}
  if (keepFinished === null || typeof keepFinished === 'string')
    return { keep_finished: keepFinished }
  const limits = [keepFinished.for as string | undefined, keepFinished.count]
  return { keep_finished: limits.filter((limit) => limit !== undefined).join() }
}
