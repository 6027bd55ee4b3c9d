import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'

import { METRICS, type MetricName } from '../metrics.ts'

/** One nsqd's readings: a median of each metric at each size. */
export interface Line {
  readonly name: string
  readonly points: readonly (readonly [
    size: number,
    values: { readonly [name in MetricName]?: number },
  ])[]
}

const PANEL = { width: 300, height: 260 }
/** Legible on both white and black. */
const COLORS = ['#1a7f64', '#c2571a', '#5b6fd6', '#8a8a8a']
const GREY = '#808080'

/** @throws {Error} if there is no gnuplot. */
export function checkGnuplot(): void {
  const { error } = spawnSync('gnuplot', ['--version'])
  if (error === undefined) return
  throw new Error(`plots need gnuplot (Debian: gnuplot-nox): ${error.message}`, { cause: error })
}

/** Draws one panel per metric against the scaled dimension. */
export function plot(
  file: string,
  title: string,
  metrics: readonly MetricName[],
  lines: readonly Line[],
): void {
  const script = [
    `set terminal svg size ${PANEL.width * metrics.length},${PANEL.height} dynamic font 'sans-serif,12'`,
    `set border 3 linecolor rgb '${GREY}'`,
    `set tics nomirror textcolor rgb '${GREY}'`,
    `set grid linecolor rgb '${GREY}' linewidth 0.3`,
    lines.length > 1 ? `set key below horizontal textcolor rgb '${GREY}'` : 'unset key',
    "set logscale xy; set format '%.0s%c'; unset mxtics; unset mytics",
    ...lines.map(({ points }, at) => `$line${at} << END\n${rows(metrics, points)}\nEND`),
    `set multiplot layout 1,${metrics.length} title "${title}" textcolor rgb '${GREY}'`,
    ...metrics.flatMap((metric, panel) => [
      `set title "${headingOf(metric)}" textcolor rgb '${GREY}'`,
      `plot ${lines.map((line, at) => curve(line.name, at, panel)).join(', ')}`,
    ]),
    'unset multiplot',
  ].join('\n')
  const { stdout, stderr } = spawnSync('gnuplot', { input: script, encoding: 'utf8' })
  if (stdout === '') throw new Error(`gnuplot drew nothing: ${stderr}`)
  writeFileSync(file, stdout)
}

function rows(metrics: readonly MetricName[], points: Line['points']): string {
  return points
    .map(([size, values]) => [size, ...metrics.map((name) => values[name] ?? 'NaN')].join(' '))
    .join('\n')
}

function headingOf(metric: MetricName): string {
  return METRICS.find(({ name }) => name === metric)!.heading
}

function curve(name: string, at: number, panel: number): string {
  const color = COLORS[at % COLORS.length]!
  return `$line${at} using 1:${panel + 2} title "${name}" with linespoints linewidth 2 pointtype 7 pointsize 0.5 linecolor rgb '${color}'`
}
