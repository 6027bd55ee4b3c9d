// Compares the calls for single jobs with BullMQ's, and with another checkout's: node bench/dist/calls/main.js --help

import { existsSync } from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { commandMissing, TempFolder } from '@tsq/testing'

import { bundled, ROOT } from '../bundle.ts'
import { startQueue } from '../guard/calls.ts'
import { startRedis } from '../jobs/bullmq.ts'
import { median } from '../metrics.ts'
import { layOut } from '../report.ts'
import { type Call, Caller, CALLS } from './calls.ts'
import { openBullMq, subjectOf } from './subjects.ts'

const HELP = `Usage: node bench/dist/calls/main.js [--nodes=1|3] [--against=<built checkout>] [--only=find,cancel] [--repeats=3] [--seconds=0.5]

Measures calls per second from 1 and from 16 callers: ${CALLS.join(', ')}.
A miss is a find for an unknown id. Both sync each change before they confirm it. With three nodes, tsq replicates and Redis does not.
Needs redis-server; the first run installs BullMQ into interop/.cache. The table goes to stdout, in Markdown.
`
const CALLERS = [1, 16]
/** A series ends after this many calls, even if it has time left. */
const MAX_CALLS = 5_000

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1' },
    against: { type: 'string' },
    only: { type: 'string', default: CALLS.join() },
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '0.5' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const [repeats, seconds] = [Number(values.repeats), Number(values.seconds)]
const calls = values.only.split(',') as Call[]

interface System {
  readonly label: string
  readonly caller: Caller
  /** By row. */
  readonly rates: Map<string, number[]>
}

/** The systems take turns within each row, so that the runs of a ratio are close in time. */
async function measure(systems: readonly System[]): Promise<void> {
  // Round 0 warms up the clients and the servers.
  for (let round = 0; round <= repeats; round++) {
    for (const call of calls) {
      for (const callers of CALLERS) {
        for (let turn = 0; turn < systems.length; turn++) {
          const { caller, rates } = systems[(round + turn) % systems.length]!
          await caller.prepare(MAX_CALLS)
          const startMs = performance.now()
          const made = await caller.run(call, callers, MAX_CALLS, seconds)
          const rate = (made * 1_000) / (performance.now() - startMs)
          const row = `${call}, ${callers} at a time`
          if (round > 0) rates.set(row, [...(rates.get(row) ?? []), rate])
        }
      }
    }
  }
}

/** Each ratio is the median over the rounds. */
function tableOf([ours, ...others]: readonly System[]): string {
  const all = [ours!, ...others]
  const heads = [...all.map(({ label }) => label), ...others.map(({ label }) => `÷ ${label}`)]
  const rows = Array.from(ours!.rates, ([row, own]) => [
    row,
    ...all.map(({ rates }) => Math.round(median(rates.get(row)!)!).toLocaleString('en-US')),
    ...others.map(({ rates }) =>
      median(own.map((rate, round) => rate / rates.get(row)![round]!))!.toFixed(2),
    ),
  ])
  return layOut([['calls/s', ...heads], ...rows], true)
}

async function compare(): Promise<string> {
  const start = (checkout: string, folder: TempFolder): ReturnType<typeof startQueue> =>
    startQueue(bundled('nsqd', checkout), folder.path, values.nodes === '3')
  using ownFolder = new TempFolder('calls')
  using otherFolder = new TempFolder('calls')
  await using own = await start(ROOT, ownFolder)
  await using other =
    values.against === undefined
      ? undefined
      : await start(path.resolve(values.against), otherFolder)
  await using redis = await startRedis('always')
  await using bullMq = openBullMq(redis.connection)
  const systems = [
    { label: 'tsq', subject: subjectOf(own.queue) },
    { label: bullMq.label, subject: bullMq },
    ...(other ? [{ label: 'the other checkout', subject: subjectOf(other.queue) }] : []),
  ].map(({ label, subject }) => ({ label, caller: new Caller(subject), rates: new Map() }))
  await measure(systems)
  return `${tableOf(systems)}\n\n${redis.label}\n`
}

function problem(): string | false {
  if (!['1', '3'].includes(values.nodes)) return '--nodes must be 1 or 3'
  if (calls.some((call) => !CALLS.includes(call))) return `--only takes ${CALLS.join(', ')}`
  if (!Number.isInteger(repeats) || repeats < 1) return '--repeats must be a positive integer'
  if (!Number.isFinite(seconds) || seconds <= 0) return '--seconds must be a positive number'
  if (values.against !== undefined && !existsSync(path.join(values.against, 'packages/tsq/dist')))
    return '--against must be a built checkout'
  return commandMissing('redis-server', 'apt-get install redis-server')
}

const refusal = problem()
if (values.help) process.stdout.write(HELP)
else if (refusal === false) process.stdout.write(await compare())
else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}
