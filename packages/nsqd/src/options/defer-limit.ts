import { duration, type Option } from '@tsq/daemon'

/** `--max-defer-timeout`. It is undefined unless given, since its default is another option and 0 forbids delays. */
export function maxDeferOption(group: string): Option<number | undefined> {
  const option = duration({
    flag: 'max-defer-timeout',
    default: 0,
    defaultText: '--max-req-timeout',
    min: 0,
    group,
    doc: 'maximum delay of a deferred publish; lowering it does not affect stored messages',
  })
  return {
    ...option,
    default: undefined,
    append: (_earlier, later) => later,
    problem: (value) => (value === undefined ? undefined : option.problem(value)),
    format: (value) => (value === undefined ? '' : option.format(value)),
  }
}

/** The longest delay that a publish may ask for. */
export function maxDeferMs(options: {
  readonly maxDeferTimeoutMs: number | undefined
  readonly maxReqTimeoutMs: number
}): number {
  return options.maxDeferTimeoutMs ?? options.maxReqTimeoutMs
}
