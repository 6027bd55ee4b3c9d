// A plan as lines of text.

import { type Change, type Extra, labelOf } from './plan.ts'

export function changeLines(change: Change): string[] {
  const isNew = change.action === 'create'
  const start = change.from === undefined ? '' : `, from ${change.from}`
  return [
    `${isNew ? '+' : '~'} ${labelOf(change)}${start}`,
    ...change.values.map(({ name, old, value }) => {
      const before = isNew ? '' : `${old.join(' or ') || '(unset)'} -> `
      return `    ${name}: ${before}${value ?? '(unset)'}`
    }),
  ]
}

export function extraLine(extra: Extra): string {
  const { setting, value } = extra
  if (setting === undefined || extra.kind === 'schedule')
    return `${labelOf(extra)} is not in the file`
  const names = extra.kind === 'topic' ? extra.topic : `${extra.topic} ${extra.channel}`
  return `${labelOf(extra)} keeps ${setting}=${value}, which is not in the file; to remove it: tsq ${extra.kind} unset ${names} ${setting}`
}
