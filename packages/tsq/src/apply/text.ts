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

export function extraLine(extra: Extra): string {
  const { setting, value } = extra
  if (setting === undefined || extra.kind === 'schedule')
    return `${labelOf(extra)} is not in the file`
  const names = extra.kind === 'topic' ? extra.topic : `${extra.topic} ${extra.channel}`
  const repair = extra.isFixed
    ? 'a partitioned topic cannot lose it, so add it to the file'
    : `to remove it: tsq ${extra.kind} unset ${names} ${setting}`
  return `${labelOf(extra)} keeps ${setting}=${escaped(value!)}, which is not in the file; ${repair}`
}
