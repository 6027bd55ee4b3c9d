// How long it takes to score 1,000 activities, by columns and otherwise, in turn: node bench/dist/scores.js [--repeats=9]

import { spawnSync } from 'node:child_process'
import path from 'node:path'

import { compileColumns } from '@tsq/expression'
import { parseRanking, type Ranking } from '@tsq/feeds'
import { compile } from 'mathjs'

const COUNT = 1_000
const NOW = 1_782_907_200
const DAY = 86_400
const PYTHON_FILE = path.resolve(import.meta.dirname, '../scores.py')
const repeats = Number(/--repeats=(\d+)/.exec(process.argv.join(' '))?.[1] ?? 9)

type Row = Readonly<Record<string, number>>
/** `['*', ['name', 'a'], ['number', 2]]` */
type Tree = readonly [kind: string, ...values: (Tree | string | number)[]]
type Term = Ranking['score']['term']
/** Scores all rows once. */
type Run = () => Float64Array

const rows: readonly Row[] = Array.from({ length: COUNT }, (_, index) => ({
  time: NOW - ((index * 7_919) % 1_000) * 0.02 * DAY,
  popularity: (index * 31) % 97,
  likes: (index * 17) % 301,
  comments: (index * 13) % 53,
  is_pinned: index % 50 === 0 ? 1 : 0,
}))

const METHODS = {
  'simple_gauss(time)*popularity': {
    simple_gauss: { base: 'decay_gauss', scale: '5d', offset: '1d', decay: '0.3' },
  },
  'decay_linear(time)*log(likes+0.5*comments+1)+(is_pinned>0?10:0)': {},
}

/** The checked expression as a plain tree, for the tree-walking interpreters. */
function treeOf(term: Term): Tree {
  if (typeof term.constant === 'number') return ['number', term.constant]
  if (term.kind === 'name') return term.text === 'now' ? ['number', NOW] : ['name', term.text]
  if (term.kind === 'operation') return [term.operator, ...term.values.map(treeOf)]
  if (term.kind === 'call') return [term.name, ...term.values.map(treeOf)]
  throw new Error(`no walker knows ${term.kind}`)
}

const GAUSS = Math.log(0.3) / (5 * DAY) ** 2
const LINEAR = (5 * DAY) / 0.5

/** The same as in scores.py. */
function walk(node: Tree, row: Row): number {
  const kind = node[0]
  if (kind === 'name') return row[node[1] as string]!
  if (kind === 'number') return node[1] as number
  const first = node[1] as Tree
  if (kind === 'log') return Math.log10(walk(first, row))
  const second = node[2] as Tree
  if (kind === '*') return walk(first, row) * walk(second, row)
  if (kind === '+') return walk(first, row) + walk(second, row)
  if (kind === '>') return walk(first, row) > walk(second, row) ? 1 : 0
  if (kind === '?:') return walk(first, row) ? walk(second, row) : walk(node[3] as Tree, row)
  const distance = Math.abs(walk(second, row) - (first[1] as number))
  if (kind === 'decay_linear') return Math.max(0, (LINEAR - distance) / LINEAR)
  return distance <= DAY ? 1 : Math.exp(GAUSS * (distance - DAY) ** 2)
}

function inColumns({ score }: Ranking): Run {
  const { inputs, run } = compileColumns(score, COUNT)
  for (const { name, isShared, cells } of inputs) {
    if (isShared) cells[0] = NOW
    else rows.forEach((row, index) => (cells[index] = row[name]!))
  }
  return () => run(COUNT)
}

function byMathjs(text: string): Run {
  const compiled = compile(text.replace('log(', 'log10('))
  const functions = {
    simple_gauss: (time: number) => {
      const distance = Math.abs(time - NOW) - DAY
      return distance <= 0 ? 1 : Math.exp(GAUSS * distance * distance)
    },
    decay_linear: (time: number) => Math.max(0, (LINEAR - Math.abs(time - NOW)) / LINEAR),
  }
  const scopes = rows.map((row) => ({ ...row, ...functions }))
  return eachOf((index) => compiled.evaluate(scopes[index]) as number)
}

/** Scores one row after the other. */
function eachOf(score: (index: number) => number): Run {
  const scores = new Float64Array(COUNT)
  return () => {
    for (let i = 0; i < COUNT; i++) scores[i] = score(i)
    return scores
  }
}

function sum(values: Float64Array): number {
  let total = 0
  for (const value of values) total += value
  return total
}

/** Microseconds per call: the best of many within 100 ms. */
function timeOf(run: Run): number {
  let best = Number.POSITIVE_INFINITY
  const end = performance.now() + 100
  while (performance.now() < end) {
    const start = performance.now()
    for (let i = 0; i < 10; i++) run()
    best = Math.min(best, (performance.now() - start) * 100)
  }
  return best
}

function timeOfPython(tree: Tree, expected: number): number {
  const input = JSON.stringify({ tree, rows, times: 50 })
  const { stdout, stderr } = spawnSync('python3', [PYTHON_FILE], { input, encoding: 'utf8' })
  if (stdout === '') throw new Error(`python3 failed: ${stderr}`)
  const [micros, total] = JSON.parse(stdout) as [number, number]
  checkSum('CPython', total, expected)
  return micros
}

function checkSum(name: string, found: number, expected: number): void {
  if (Math.abs(found - expected) > 1e-6) throw new Error(`${name} has ${found}, not ${expected}`)
}

function median(values: readonly number[]): number {
  return values.toSorted((left, right) => left - right)[Math.floor(values.length / 2)]!
}

for (const [text, functions] of Object.entries(METHODS)) {
  const ranking = parseRanking('measured', { score: text, functions })
  const tree = treeOf(ranking.score.term)
  const columns = inColumns(ranking)
  const expected = sum(columns())
  const runs: Readonly<Record<string, Run>> = {
    columns,
    'a walk over the tree': eachOf((index) => walk(tree, rows[index]!)),
    'mathjs, compiled': byMathjs(text),
  }
  for (const [name, run] of Object.entries(runs)) checkSum(name, sum(run()), expected)
  const readings = new Map<string, number[]>()
  const note = (name: string, micros: number): void => {
    readings.set(name, [...(readings.get(name) ?? []), micros])
  }
  for (let round = 0; round < repeats; round++) {
    for (const [name, run] of Object.entries(runs)) note(name, timeOf(run))
    note('CPython, the same walk', timeOfPython(tree, expected))
  }
  const least = median(readings.get('columns')!)
  process.stdout.write(`\n${text}\n`)
  for (const [name, micros] of readings) {
    const middle = median(micros)
    const spread = `${Math.min(...micros).toFixed(1)}-${Math.max(...micros).toFixed(1)}`
    const ratio = (middle / least).toFixed(1)
    process.stdout.write(
      `  ${name.padEnd(24)}${middle.toFixed(1).padStart(9)} µs${spread.padStart(18)}${ratio.padStart(8)}x\n`,
    )
  }
}
