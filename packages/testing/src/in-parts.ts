import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { resolveCommit } from './checkout.ts'
import { longRunSeed } from './long-run-seed.ts'
import { parseNumber } from './parse-number.ts'

interface Progress {
  /** The number at which the run resumes. */
  readonly next: number
  readonly done: number
  readonly ms: number
  /** The first number whose step set a failing exit code. */
  readonly failedAt?: number | undefined
  /** The commit on which the first part ran. */
  readonly commit?: string | undefined
}

interface LongRun {
  readonly name: string
  readonly unit: string
  readonly goal: number
  /** The number of the first step. By default the steps are seeds, and begin at `longRunSeed()`. */
  readonly start?: number
}

/** How often progress is printed. */
const REPORT_EVERY_MS = 60_000

/**
 * Runs a long command-line job in resumable parts: each invocation continues where the last one ended. Its flags are
 * `--goal`, `--minutes` for one part, and `--from` to restart at a number. Given a number and an optional count, it
 * runs only those.
 *
 * @param step runs the step with the given number, such as a seed. Returns how many units it completed.
 */
export async function runInParts(
  { name, unit, goal, start: firstStep = longRunSeed() }: LongRun,
  step: (number: number) => number | Promise<number>,
): Promise<void> {
  const { values, positionals } = parseArgs({
    options: {
      goal: { type: 'string', default: String(goal) },
      minutes: { type: 'string', default: '55' },
      from: { type: 'string' },
    },
    allowPositionals: true,
  })
  const report = progressReporter(unit)
  if (positionals.length > 0) {
    const [first, count = 1] = positionals.map(parseNumber) as [number, number?]
    let done = 0
    for (let next = first; next < first + count; next++) {
      report((done += await step(next)), next)
      // Off-heap memory is freed only between turns of the event loop.
      await nextTurn()
    }
    process.stdout.write(`${done} ${unit}, ${first} to ${first + count - 1}\n`)
    return
  }
  const checkout = createHash('sha256')
    .update(import.meta.dirname)
    .digest('hex')
    .slice(0, 8)
  const file = path.join(tmpdir(), `tsq-${name}-${checkout}.json`)
  const wanted = parseNumber(values.goal)
  const resumed = values.from === undefined ? read(file) : undefined
  const saved: Progress = resumed ?? { next: parseNumber(values.from ?? firstStep), done: 0, ms: 0 }
  let { next, done, ms, failedAt } = saved
  const head = resolveCommit('HEAD')
  const commit = saved.commit ?? head
  const start = performance.now() - ms
  const end = performance.now() + parseNumber(values.minutes) * 60_000
  const first = next
  while (done < wanted && performance.now() < end) {
    done += await step(next)
    await nextTurn()
    report(done, next)
    if (process.exitCode) failedAt ??= next
    next += 1
    ms = performance.now() - start
    writeFileSync(file, JSON.stringify({ next, done, ms, failedAt, commit }))
  }
  const isDone = done >= wanted
  const text = `${done} of ${wanted} ${unit} in ${Math.round(ms / 1_000)} s, ${first} to ${next - 1} in this part`
  process.stdout.write(`${text}${isDone ? '' : '; call again to go on'}\n`)
  if (commit !== head) {
    process.stdout.write(`The run began on another commit, ${commit}. --from restarts it.\n`)
  }
  if (failedAt === undefined) return
  process.stdout.write(`The first failure was at ${failedAt}. After a fix, restart with --from.\n`)
  process.exitCode = 1
}

/** Returns a function that prints the progress periodically. */
function progressReporter(unit: string): (done: number, last: number) => void {
  let reportedMs = performance.now()
  return (done, last) => {
    if (performance.now() < reportedMs + REPORT_EVERY_MS) return
    reportedMs = performance.now()
    process.stderr.write(`${done} ${unit}, up to ${last}\n`)
  }
}

function read(file: string): Progress | undefined {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Progress
  } catch {
    return undefined
  }
}
