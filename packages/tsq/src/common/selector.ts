import { type Option, text } from '@tsq/daemon'

/** Distinguishes an absent selector from an empty one, such as `--where=$UNSET`, which must not match everything. */
export function withoutDefault<T>(option: Option<T>): Option<T | undefined> {
  return {
    ...option,
    default: undefined,
    problem: (value) => (value === undefined ? undefined : option.problem(value)),
  }
}

/** A text that may be absent, but not empty as an unset shell variable leaves it. */
export function optionalText(
  spec: Pick<Option<string>, 'flag' | 'doc'> & { readonly group?: string },
): Option<string | undefined> {
  return withoutDefault(
    text({
      ...spec,
      default: '',
      check: (value) => (value === '' ? 'must not be empty' : undefined),
    }),
  )
}
