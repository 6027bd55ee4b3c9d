// Runs every operation in every state of a channel, at two sizes: node bench/dist/scale/main.js --help

import path from 'node:path'
import { parseArgs } from 'node:util'

import { NsqdProcess, peakResidentBytes, TempFolder } from '@tsq/testing'

import { nsqdCommand } from '../bundle.ts'
import { layOut } from '../report.ts'
import { measure, quiet, type Reading } from './measure.ts'
import { OPERATIONS } from './operations.ts'
import { type State, STATES } from './states.ts'

const HELP = `Usage: node bench/dist/scale/main.js [--sizes 100000,1000000] [--states ${STATES.map(({ name }) => name).join()}]
    [--operations <name>,...] [--nsqd <main.js>] [--markdown]

Puts that many messages of one channel into each state, and runs each operation on it. Reports the operation's time, the longest
wait of a client of another topic (in wall time, and in CPU time of nsqd's main thread), and nsqd's peak memory. Sizes are
multiples of 5000. Needs Linux. Operations: ${OPERATIONS.map(({ name }) => name).join()}
`

const { values: given } = parseArgs({
  options: {
    sizes: { type: 'string', default: '100000,1000000' },
    states: { type: 'string' },
    operations: { type: 'string' },
    nsqd: { type: 'string' },
    markdown: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

function chosen<T extends { readonly name: string }>(
  all: readonly T[],
  names?: string,
): readonly T[] {
  const wanted = names?.split(',') ?? all.map(({ name }) => name)
  const unknown = wanted.find((name) => !all.some((one) => one.name === name))
  if (unknown !== undefined) fail(`unknown name: ${unknown}`)
  return all.filter(({ name }) => wanted.includes(name))
}

function fail(problem: string): never {
  process.stderr.write(`${problem}\n\n${HELP}`)
  process.exit(2)
}

/** The readings by operation. */
async function run(state: State, size: number): Promise<Map<string, Reading>> {
  using folder = new TempFolder('scale')
  await using nsqd = await NsqdProcess.start({
    command:
      given.nsqd === undefined ? nsqdCommand() : [process.execPath, path.resolve(given.nsqd)],
    dataPath: folder.path,
    flags: ['--ack-after=write'],
    killsOnDispose: true,
  })
  await nsqd.configureTopic('t', state.settings ?? {})
  await nsqd.createTopic('t', 'c')
  const startMs = performance.now()
  await state.build(nsqd, size)
  const timeMs = performance.now() - startMs
  await quiet(nsqd)
  const peakBytes = peakResidentBytes(nsqd.pid)!
  const readings = new Map([['build', { timeMs, peakBytes } as Reading]])
  for (const operation of operations) {
    if ((operation.state ?? state.name) !== state.name) continue
    readings.set(operation.name, await measure(nsqd, operation))
  }
  return readings
}

function cellsOf({ timeMs, stallMs, stallCpuMs, peakBytes }: Reading): string[] {
  return [timeMs, stallMs, stallCpuMs, peakBytes / 1e6].map((value) => value?.toFixed(0) ?? '')
}

if (given.help) {
  process.stdout.write(HELP)
  process.exit(0)
}
const sizes = given.sizes.split(',').map(Number)
if (!sizes.every((size) => size > 0 && size % 5_000 === 0)) fail(`invalid sizes: ${given.sizes}`)
const operations = chosen(OPERATIONS, given.operations)
const heading = sizes.flatMap((size) => [`${size}: ms`, 'stall ms', 'stall CPU ms', 'peak MB'])
for (const state of chosen(STATES, given.states)) {
  const runs: Map<string, Reading>[] = []
  for (const size of sizes) runs.push(await run(state, size))
  const rows = [...runs[0]!.keys()].map((name) => [
    state.name,
    name,
    ...runs.flatMap((readings) => cellsOf(readings.get(name)!)),
  ])
  console.log(`${layOut([['State', 'Operation', ...heading], ...rows], given.markdown)}\n`)
}
