import type { Option } from '@tsq/daemon'

/** Distinguishes an absent selector from an empty one, such as `--where=$UNSET`, which must not match everything. */
export function withoutDefault<T>(option: Option<T>): Option<T | undefined> {
  return {
    ...option,
    default: undefined,
    problem: (value) => (value === undefined ? undefined : option.problem(value)),
  }
}
