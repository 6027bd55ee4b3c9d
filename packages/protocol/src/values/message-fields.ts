// The fields of a message that `dedupe_by`, `order_by` and `fair_by` name.
//
// fields => field ("," field)*
// field  => "json:" pointer | "header:" name

/** A pointer may have a comma too, so only one before the next field separates. */
const SEPARATOR = /,\s*(?=json:|header:)/

/** The fields that a setting's value names. Empty for a keyword such as `off` or `key`. */
export function fieldsOf(source: string): string[] {
  if (!/^(?:json|header):/.test(source)) return []
  // A pattern that began with the spaces before a comma would take quadratic time.
  return source
    .split(SEPARATOR)
    .map((field, index, { length }) => (index < length - 1 ? field.trimEnd() : field))
}

/** Whether a value names a header, or several fields. */
export function isBeyondOnePointer(source: string): boolean {
  return source.startsWith('header:') || fieldsOf(source).length > 1
}
