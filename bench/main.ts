// The whole benchmark: every workload on every target, in turn, as often as asked.

import { rmSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { NatsCluster } from '@tsq/testing'

import { helpText, parseOptions, UsageError } from './command-line.ts'
import type { Comparison } from './comparisons.ts'
import { conditions } from './machine.ts'
import { METRICS } from './metrics.ts'
import { killRunningNsqds } from './nsqd.ts'
import { type Options, PLAIN } from './options.ts'
import { report, type Row } from './report.ts'
import { targetsFor, type Target } from './targets.ts'
import type { Workload } from './workloads/workload.ts'

async function main(): Promise<number> {
  const options = parseOptions(process.argv.slice(2))
  if (options === undefined) {
    process.stdout.write(helpText())
    return 0
  }
  const folder = await mkdtemp(join(tmpdir(), 'tsq-bench-'))
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      killRunningNsqds()
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
      process.exit(1)
    })
  }
  const { replicated } = options
  const nats = replicated === undefined ? undefined : await NatsCluster.start(replicated)
  try {
    const header = await conditions(options, folder)
    const rows: Row[] = []
    for (const workload of options.workloads) {
      rows.push(...(await measure(workload, options, copyArgs(nats), folder)))
    }
    for (const comparison of options.comparisons) {
      rows.push(...(await compare(comparison, options, folder)))
    }
    process.stdout.write(report(header, rows, options.isMarkdown))
    if (options.json !== undefined) {
      await writeFile(options.json, `${JSON.stringify({ conditions: header, rows }, null, 2)}\n`)
    }
    return rows.some((row) => row.problems.length > 0) ? 1 : 0
  } finally {
    await nats?.[Symbol.asyncDispose]()
    await rm(folder, { recursive: true, force: true })
  }
}

function copyArgs(nats: NatsCluster | undefined): readonly string[] {
  if (nats === undefined) return []
  const { urls, monitors } = nats
  return [`--replicate-to=${urls.join()}`, `--replicate-monitor=${monitors.join()}`]
}

/** Ours, peer, peer, ours: background load then affects all targets equally. */
async function measure(
  workload: Workload,
  options: Options,
  copying: readonly string[],
  folder: string,
): Promise<Row[]> {
  const { name } = workload
  const sides = targetsFor(options, copying, workload.isPublishing).map((target) =>
    sideOf(name, workload, target, options),
  )
  return inTurn(sides, workload.repeats ?? options.repeats, folder)
}

/** The same nsqd with settings and without, or with headers and without. */
async function compare(
  { name, workload, against = workload, settings, form, ownForm }: Comparison,
  options: Options,
  folder: string,
): Promise<Row[]> {
  const config = join(folder, `${name}.toml`)
  await writeFile(config, `[[topics]]\nmatch = "*"\n${settings}\n`)
  const [ours] = targetsFor({ ...options, ackLevels: ['write'], peer: undefined }, [], true)
  const both = { ...options, form: { ...PLAIN, isJson: true, ...form } }
  const own = { ...both, form: { ...both.form, ...ownForm } }
  const args = [...ours!.args, `--config=${config}`]
  const sides = [
    sideOf(name, workload, { ...ours!, args, name: 'with' }, own),
    sideOf(name, against, { ...ours!, isPeer: true, name: 'without' }, both),
  ]
  return inTurn(sides, options.repeats, folder)
}

interface Side {
  readonly workload: Workload
  readonly target: Target
  readonly options: Options
  readonly row: Row
}

function sideOf(name: string, workload: Workload, target: Target, options: Options): Side {
  const { name: shown, isPeer } = target
  const { table } = workload
  const row: Row = { workload: name, table, target: shown, isPeer, values: [], problems: [] }
  return { workload, target, options, row }
}

async function inTurn(sides: readonly Side[], repeats: number, folder: string): Promise<Row[]> {
  for (let repeat = 1; repeat <= repeats; repeat += 1) {
    // The first target may run slower, by 8 % on the machine where this was measured.
    for (const side of repeat % 2 === 1 ? sides : sides.toReversed()) {
      const { target, row } = side
      await measureOnce(side, folder)
      const which = `${row.workload} ${repeat}/${repeats} ${target.name}`
      process.stderr.write(`${which}: ${latest(row)}\n`)
    }
  }
  return sides.map(({ row }) => row)
}

let runs = 0

async function measureOnce(
  { workload, target, options, row }: Side,
  folder: string,
): Promise<void> {
  const runFolder = await mkdtemp(join(folder, `${workload.name}-`))
  try {
    // The runs share the NATS servers, and must not find each other's topics there.
    const isolating = `--cluster-name=run${++runs}`
    const isReplicated = target.args.some((flag) => flag.startsWith('--replicate-to='))
    const { values, problems } = await workload.measure({
      target: isReplicated ? { ...target, args: [...target.args, isolating] } : target,
      options,
      folder: runFolder,
    })
    row.values.push(values)
    row.problems.push(...problems)
  } catch (error) {
    row.problems.push(error instanceof Error ? error.message : String(error))
  } finally {
    await rm(runFolder, { recursive: true, force: true })
  }
}

function latest(row: Row): string {
  const values = row.values.at(-1) ?? {}
  const shown = METRICS.flatMap(({ name, heading, format }) => {
    const value = values[name]
    return value === undefined ? [] : [`${format(value)} ${heading}`]
  })
  const problems = row.problems.length > 0 ? [`${row.problems.length} problem(s)`] : []
  return [...shown.slice(0, 4), ...problems].join(', ')
}

try {
  process.exitCode = await main()
} catch (error) {
  const isUsage = error instanceof UsageError
  process.stderr.write(`bench: ${error instanceof Error ? error.message : String(error)}\n`)
  if (isUsage) process.stderr.write('Try --help.\n')
  process.exitCode = isUsage ? 2 : 1
}
