// A plan as lines of text.

import { escaped } from '../common/output.ts'
import { type Change, type Extra, labelOf } from './plan.ts'

export function changeLines(change: Change): string[] {
  const isNew = change.action === 'create'
  const start = change.from === undefined ? '' : `, from ${change.from}`
  return [
    `${isNew ? '+' : '~'} ${labelOf(change)}${start}`,
    ...change.values.map(({ name, old, value }) => {
      const before = isNew ? '' : `${old.join(' or ') || '(unset)'} -> `
      return escaped(`    ${name}: ${before}${value ?? '(unset)'}`)
    }),
  ]
}

/** What the file must have, because no command can remove it from the cluster. */
export function fixedLines(extras: readonly Extra[]): string[] {
  const fixed = extras.filter(({ isFixed }) => isFixed)
  return Array.from(Map.groupBy(fixed, labelOf), ([label, group]) => {
    const lines = group.map(({ setting, value }) => `${setting} = ${JSON.stringify(value)}`)
    return escaped(
      `${label} has several partitions, so some settings cannot be reset; add them to the file: ${lines.join(', ')}`,
    )
  })
}

export function extraLine(extra: Extra): string {
  const { setting, value } = extra
  if (setting === undefined || extra.kind === 'schedule')
    return `${labelOf(extra)} is not in the file`
  const names = extra.kind === 'topic' ? extra.topic : `${extra.topic} ${extra.channel}`
  const repair = extra.isFixed
    ? 'a topic with several partitions cannot lose it, so add it to the file'
    : `to remove it: tsq ${extra.kind} unset ${names} ${setting}`
  return `${labelOf(extra)} keeps ${setting}=${escaped(value!)}, which is not in the file; ${repair}`
}
