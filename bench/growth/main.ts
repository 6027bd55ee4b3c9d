// Plots how the metrics change as one dimension grows: node bench/dist/growth/main.js --help

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { parseOptions } from '../command-line.ts'
import { conditions } from '../machine.ts'
import { METRICS, median, type MetricName, type Values } from '../metrics.ts'
import { killRunningNsqds } from '../nsqd.ts'
import type { Options } from '../options.ts'
import { type Target, targetsFor } from '../targets.ts'
import { AXES, type Axis } from './axes.ts'
import { checkGnuplot, type Line, plot } from './plot.ts'

const HELP = `Usage: node bench/dist/growth/main.js [--only ${AXES.map(({ name }) => name).join()}] [--peer <nsqd>]
    [--up-to <size>] [--repeats 3] [--seconds 3] [--to docs/images]

Measures nsqd while one thing grows, and draws a plot for each of these, growth-<name>.svg. The readings go to stdout, in
Markdown. --up-to leaves out larger sizes, for which this machine may have no room: 50 GB wait in the largest backlog.
gnuplot draws the plots.
`

const { values: given } = parseArgs({
  options: {
    only: { type: 'string', default: AXES.map(({ name }) => name).join() },
    peer: { type: 'string' },
    'up-to': { type: 'string', default: 'Infinity' },
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    to: { type: 'string', default: 'docs/images' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

/** The medians of some runs. */
async function read(
  axis: Axis,
  size: number,
  target: Target,
  options: Options,
): Promise<{ readonly [name in MetricName]?: number }> {
  const { workload, options: change } = axis.at(size)
  const runs: Values[] = []
  for (let repeat = 0; repeat < options.repeats; repeat++) {
    const folder = await mkdtemp(path.join(tmpdir(), 'tsq-growth-'))
    try {
      const run = { target, options: { ...options, ...change }, folder }
      const { values, problems } = await workload.measure(run)
      if (problems.length > 0) throw new Error(problems.join('; '))
      runs.push(values)
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  }
  return Object.fromEntries(
    axis.metrics.flatMap((name) => {
      const value = median(runs.flatMap((values) => values[name] ?? []))
      return value === undefined ? [] : [[name, value]]
    }),
  )
}

async function measure(axis: Axis, targets: readonly Target[], options: Options): Promise<Line[]> {
  const lines = targets.map(({ name }) => ({ name, points: [] as Line['points'][number][] }))
  for (const size of axis.sizes.filter((one) => one <= Number(given['up-to']))) {
    for (const [at, target] of targets.entries()) {
      const what = `${axis.name} ${size}, ${target.name}`
      try {
        const values = await read(axis, size, target, options)
        lines[at]!.points.push([size, values])
        process.stderr.write(`${what}: ${JSON.stringify(values)}\n`)
      } catch (error) {
        // Sizes that do not fit on this machine are skipped.
        lines[at]!.points.push([size, {}])
        process.stderr.write(`${what} failed: ${(error as Error).message}\n`)
      }
    }
  }
  return lines
}

function table(axis: Axis, lines: readonly Line[]): string {
  const metrics = METRICS.filter(({ name }) => axis.metrics.includes(name))
  const heads = lines.flatMap((line) => metrics.map(({ heading }) => `${line.name}, ${heading}`))
  const rows = lines[0]!.points.map(([size], at) => [
    size.toLocaleString('en-US'),
    ...lines.flatMap((line) =>
      metrics.map(({ name, format }) => {
        const value = line.points[at]![1][name]
        return value === undefined ? '–' : format(value)
      }),
    ),
  ])
  const all = [[axis.name, ...heads], ['---', ...heads.map(() => '---:')], ...rows]
  return all.map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

async function main(): Promise<void> {
  checkGnuplot()
  const peer = given.peer === undefined ? [] : ['--peer', given.peer]
  const numbers = ['--repeats', given.repeats, '--seconds', given.seconds]
  const options = parseOptions(['--ack-after=write', ...numbers, ...peer])!
  const targets = targetsFor(options, [], true)
  const { machine, node, date } = await conditions(options, tmpdir())
  process.stdout.write(`${machine}, Node ${node}, ${date}\n`)
  for (const axis of AXES.filter(({ name }) => given.only.split(',').includes(name))) {
    const lines = await measure(axis, targets, options)
    process.stdout.write(`\n${table(axis, lines)}\n`)
    plot(path.join(given.to, `growth-${axis.name}.svg`), axis.title, axis.metrics, lines)
  }
}

if (given.help) {
  process.stdout.write(HELP)
} else {
  process.once('SIGINT', () => {
    killRunningNsqds()
    process.exit(1)
  })
  await main()
}
