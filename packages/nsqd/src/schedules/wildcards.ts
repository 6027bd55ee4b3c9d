// A pattern such as "* 9 * * *" is usually meant to be due once, at 9:00. It may also be meant as it is, so
// unlike a doubt it is pointed out only when the schedule is set or changed.

/** Single values, or a step. A range such as `9-17` usually limits a frequent schedule on purpose. */
const FIXED = /^(?:\d+(?:,\d+)*|\*\/(?!1$)\d+)$/

/** @param cron as it is stored. */
export function wildcardWarning(cron: string | undefined): string[] {
  const fields = cron?.split(' ') ?? []
  if (fields.length < 5) return []
  const times = fields.slice(0, -3)
  const units = ['second', 'minute', 'hour'].slice(-times.length)
  const lastFixed = times.findLastIndex((field) => FIXED.test(field))
  const isSlip = (field: string, i: number): boolean => field === '*' && i < lastFixed
  const first = fields.findIndex(isSlip)
  if (first === -1) return []
  const meant = fields.map((field, i) => (isSlip(field, i) ? '0' : field)).join(' ')
  const unit = units[first]!
  return [
    `cron "${cron}": "*" is due every ${unit} of that ${units[first + 1]}. For once, write 0, as in "${meant}"; if you mean every ${unit}, write 0-59`,
  ]
}
