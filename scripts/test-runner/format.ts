import type { FileResult } from './run-file.ts'

const SLOWEST_FILES = 10
const ERROR_LINES = 25

export function hasFailed({ failures }: FileResult): boolean {
  return failures.length > 0
}

function comments(lines: readonly string[]): string {
  return lines.map((line) => `# ${line}`.trimEnd() + '\n').join('')
}

function indented(text: string): string[] {
  return text.split('\n').map((line) => `  ${line}`)
}

/** One TAP line for a file, followed by its whole output if it failed. */
export function formatFile(result: FileResult, number: number): string {
  const { source, passed, skips, seconds, cpuSeconds, output } = result
  const skipped = skips.length > 0 ? `, ${skips.length} skipped` : ''
  const times = `${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU`
  const line = `ok ${number} - ${source} (${passed} passed${skipped}, ${times})\n`
  return hasFailed(result) ? `not ${line}${comments(indented(output))}` : line
}

/** Failures come just before the totals, so that the end of a truncated log still explains them. */
export function formatSummary(
  results: readonly FileResult[],
  seed: string,
  durationMs: number,
): string {
  const lines = ['', 'Slowest files:']
  const slowest = results.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_FILES)
  for (const { seconds, source } of slowest)
    lines.push(`${seconds.toFixed(1).padStart(7)} s  ${source}`)

  const skips = results.flatMap((result) => result.skips)
  if (skips.length > 0) lines.push('', 'Skipped tests:')
  for (const reason of new Set(skips)) {
    lines.push(`${String(skips.filter((one) => one === reason).length).padStart(7)}  ${reason}`)
  }

  for (const { source, failures } of results.filter(hasFailed)) {
    for (const { name, error } of failures) {
      lines.push('', `Failed: ${name}`, ...indented(error).slice(0, ERROR_LINES))
    }
    lines.push(`Reproduce: TSQ_SEED=${seed} npm test -- ${source}`)
  }

  const passed = results.reduce((sum, result) => sum + result.passed, 0)
  const failed = results.flatMap(({ failures }) => failures).length
  return comments([
    ...lines,
    '',
    `tests ${passed + failed + skips.length}`,
    `pass ${passed}`,
    `fail ${failed}`,
    `skipped ${skips.length}`,
    'todo 0',
    `duration_ms ${Math.round(durationMs)}`,
  ])
}
