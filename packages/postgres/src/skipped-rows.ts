// A policy or a trigger makes a statement skip rows without an error. A statement that counts them can fail by itself,
// which undoes its changes without a transaction around it. SQL has no expression that raises an error, so an invalid
// cast does it, and the server quotes the text in any language.

const MARK = /tsq: (\w+) skipped (\d+) rows/

export interface SkippedRows {
  readonly command: string
  readonly count: number
}

/** An SQL expression that fails if the expression `count` is positive. */
export function failIfSkipped(command: string, count: string): string {
  return `(CASE WHEN ${count} > 0 THEN format('tsq: ${command} skipped %s rows', ${count}) END)::int`
}

/** Undefined unless the error is from {@link failIfSkipped}. */
export function skippedRowsOf(error: Error): SkippedRows | undefined {
  const [, command, count] = MARK.exec(error.message) ?? []
  return command === undefined ? undefined : { command, count: Number(count) }
}
