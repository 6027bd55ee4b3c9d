// The speed guard: names the workloads that have become more expensive since another commit.

import { existsSync, readFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { TempFolder } from '@tsq/testing'
import { buildClone, cloneCommit, resolveCommit } from '@tsq/testing/checkout'

import { bundled, ROOT } from '../bundle.ts'
import { UsageError } from '../command-line.ts'
import { killRunningNsqds } from '../nsqd.ts'
import { CALLS_OF_QUEUE } from './calls.ts'
import { compare, type Comparison, LIMIT, type Side } from './compare.ts'
import { HTTP } from './http.ts'
import { MANY_TOPICS } from './many-topics.ts'
import { ORDINARY } from './ordinary.ts'
import { ONE_ADDRESS, PARTITIONED } from './partitioned.ts'
import { ORDERED_ADDS, QUEUE_ADD_BULK } from './queue.ts'
import { SINGLE_NODE } from './single-node.ts'
import type { GuardedWorkload, Runs } from './workload.ts'

const WORKLOADS = [
  ...SINGLE_NODE,
  ...HTTP,
  QUEUE_ADD_BULK,
  ...ORDERED_ADDS,
  ...CALLS_OF_QUEUE,
  PARTITIONED,
  ONE_ADDRESS,
  ...ORDINARY,
  ...MANY_TOPICS,
]
const DEFAULT_PAIRS = 6
const PERCENT = Math.round((LIMIT - 1) * 100)
const USAGE = `Usage: npm run bench:guard -- <commit | built checkout> [options]

Runs each workload on that commit and on this checkout alternately, and names those whose CPU time
per message is more than ${PERCENT} % worse here. The bytes-read workloads compare the bytes read
per byte delivered instead, and the many-topics and many-channels workloads the CPU time per topic
or channel. A commit is cloned and built in a temporary folder.
Needs Linux and a quiet machine. The exit code is 1 if a workload is named or fails, or if
none could be compared.

  --only=<words>  only the workloads whose names contain one of these comma-separated words
  --pairs=<n>     run until the pairs on one side of the limit lead by this many (default ${DEFAULT_PAIRS}),
                  and at most eight times as many pairs

Workloads:
${WORKLOADS.map(({ name }) => `  ${name}\n`).join('')}`
const NAME_WIDTH = Math.max(...WORKLOADS.map(({ name }) => name.length)) + 2

function parseCommandLine() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        help: { type: 'boolean', short: 'h', default: false },
        only: { type: 'string', default: '' },
        pairs: { type: 'string' },
      },
    })
  } catch (error) {
    throw new UsageError((error as Error).message, { cause: error })
  }
}

function select(only: string): GuardedWorkload[] {
  const words = only.split(',')
  const unknown = words.find((word) => !WORKLOADS.some(({ name }) => name.includes(word)))
  if (unknown !== undefined) throw new UsageError(`no workload's name contains "${unknown}"`)
  return WORKLOADS.filter(({ name }) => words.some((word) => name.includes(word)))
}

/** Returns the folder of the built baseline. */
function prepareBaseline(name: string, clone: string): string {
  if (existsSync(path.join(name, 'packages/nsqd/dist'))) return path.resolve(name)
  const commit = resolveCommit(name)
  if (commit === undefined) throw new UsageError(`"${name}" is not a commit or a built checkout`)
  cloneCommit(commit, clone)
  buildClone(clone)
  return clone
}

function hasSetting(checkout: string, setting: string): boolean {
  const manual = path.join(checkout, 'docs/reference/settings.md')
  return existsSync(manual) && readFileSync(manual, 'utf8').includes(`\`${setting}\``)
}

function printRow(name: string, text: string): void {
  process.stdout.write(`${name.padEnd(NAME_WIDTH)}${text}\n`)
}

function columns(...cells: readonly string[]): string {
  return cells.map((cell) => cell.padStart(12)).join('')
}

function describe({ baseline, current, ratio, ratios }: Comparison): string {
  const range = [Math.min(...ratios), Math.max(...ratios)].map((one) => one.toFixed(2)).join('–')
  const figures = [baseline, current, ratio].map((figure) => figure.toFixed(2))
  return columns(...figures, range, String(ratios.length)) + (ratio > LIMIT ? '  slower' : '')
}

async function* runsIn(checkout: string, workload: GuardedWorkload): Runs {
  using folder = new TempFolder('guard')
  try {
    yield* workload.runs(bundled('nsqd', checkout), folder.path)
  } catch (cause) {
    throw new Error(`in ${checkout}: ${(cause as Error).message}`, { cause })
  }
}

/** Returns the exit code. */
async function main(): Promise<number> {
  const { values, positionals } = parseCommandLine()
  if (values.help) {
    process.stdout.write(USAGE)
    return 0
  }
  if (positionals.length !== 1) throw new UsageError('name one commit or built checkout')
  if (values.pairs !== undefined && !/^[1-9]\d*$/.test(values.pairs))
    throw new UsageError('--pairs must be a positive integer')
  const workloads = select(values.only)
  process.stdout.write(`Load average: ${loadavg()[0]!.toFixed(1)}\n`)
  using clone = new TempFolder('guard-baseline')
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      killRunningNsqds()
      clone[Symbol.dispose]()
      process.exit(1)
    })
  }
  const baseline = prepareBaseline(positionals[0]!, clone.path)
  const checkouts: Record<Side, string> = { baseline, current: ROOT }

  const slower: string[] = []
  const failed: string[] = []
  const uncompared: string[] = []
  printRow('workload', columns('baseline', 'current', 'ratio', 'range', 'pairs'))
  for (const workload of workloads) {
    const { name, needs } = workload
    if (needs !== undefined && !hasSetting(baseline, needs)) {
      printRow(name, `not compared: the baseline has no ${needs}`)
      uncompared.push(name)
      continue
    }
    try {
      const result = await compare(
        (side) => runsIn(checkouts[side], workload),
        Number(values.pairs ?? DEFAULT_PAIRS),
      )
      printRow(name, describe(result))
      if (result.ratio > LIMIT) slower.push(name)
    } catch (error) {
      printRow(name, `failed ${(error as Error).message}`)
      failed.push(name)
    }
  }
  process.stdout.write(`\nMore than ${PERCENT} % slower: ${slower.join(', ') || 'none'}\n`)
  if (failed.length > 0) process.stdout.write(`Failed: ${failed.join(', ')}\n`)
  if (uncompared.length > 0) process.stdout.write(`Not compared: ${uncompared.join(', ')}\n`)
  if (uncompared.length === workloads.length) return 1
  return slower.length + failed.length > 0 ? 1 : 0
}

try {
  process.exitCode = await main()
} catch (error) {
  const isUsage = error instanceof UsageError
  process.stderr.write(`${(error as Error).message}\n${isUsage ? `\n${USAGE}` : ''}`)
  process.exitCode = isUsage ? 2 : 1
}
