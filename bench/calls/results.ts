// Compares the time from an add to its result with BullMQ's: node bench/dist/calls/results.js --help

import { parseArgs } from 'node:util'

import { commandMissing, TempFolder } from '@tsq/testing'
import { Queue } from 'tsq'

import { bundled, ROOT } from '../bundle.ts'
import { startQueue } from '../guard/calls.ts'
import { startRedis } from '../jobs/bullmq.ts'
import { loadPeer } from '../jobs/peers.ts'
import { median } from '../metrics.ts'
import { layOut } from '../report.ts'
import { DATA, expectResult } from './calls.ts'

const HELP = `Usage: node bench/dist/calls/results.js [--nodes=1|3] [--repeats=5] [--seconds=1] [--bytes=20]

Each of 1 and of 64 callers adds a job, and waits for its result of --bytes characters. A worker in the same process runs 64 jobs at a time.
Both sync each add and each finish, and keep the results. With three nodes, tsq replicates and Redis does not.
Needs redis-server; the first run installs BullMQ into interop/.cache. The table goes to stdout, in Markdown.
`
/** A lone caller comes last, because it makes too few calls to warm up the compilers. */
const CALLERS = [64, 1]
const CONCURRENCY = 64

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1' },
    repeats: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '1' },
    bytes: { type: 'string', default: '20' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const [repeats, seconds, bytes] = [
  Number(values.repeats),
  Number(values.seconds),
  Number(values.bytes),
]

interface System extends AsyncDisposable {
  readonly label: string
  /** Adds a job, and resolves to its result. */
  call(): Promise<unknown>
}

interface Closable {
  waitUntilReady(): Promise<unknown>
  close(): Promise<void>
}

interface BullMq {
  readonly Queue: new (
    name: string,
    options: object,
  ) => Closable & {
    add(
      name: string,
      data: object,
    ): Promise<{ waitUntilFinished(events: Closable): Promise<unknown> }>
    setMaxListeners(count: number): void
  }
  readonly QueueEvents: new (name: string, options: object) => Closable
  readonly Worker: new (name: string, handler: () => Promise<unknown>, options: object) => Closable
}

async function startTsq(result: string): Promise<System> {
  const folder = new TempFolder('results')
  const started = await startQueue(bundled('nsqd', ROOT), folder.path, values.nodes === '3')
  const queue = new Queue('jobs', { connection: started.address, keepResults: true })
  queue.work(() => Promise.resolve(result), { concurrency: CONCURRENCY })
  return {
    label: 'tsq',
    call: async () => queue.result((await queue.add(DATA)).id),
    async [Symbol.asyncDispose]() {
      await queue.close()
      await started[Symbol.asyncDispose]()
      folder[Symbol.dispose]()
    },
  }
}

async function startBullMq(result: string): Promise<System> {
  const { exports, version } = loadPeer('bullmq')
  const peer = exports as BullMq
  const redis = await startRedis('always')
  const { connection } = redis
  const queue = new peer.Queue('jobs', { connection })
  queue.setMaxListeners(0)
  const events = new peer.QueueEvents('jobs', { connection })
  const options = { connection, concurrency: CONCURRENCY }
  const all = [new peer.Worker('jobs', () => Promise.resolve(result), options), events, queue]
  await Promise.all(all.map((one) => one.waitUntilReady()))
  return {
    label: `BullMQ ${version}`,
    call: async () => (await queue.add('job', DATA)).waitUntilFinished(events),
    async [Symbol.asyncDispose]() {
      for (const one of all) await one.close()
      await redis[Symbol.asyncDispose]()
    },
  }
}

/** Results per second. */
async function rateOf(system: System, callers: number, result: string): Promise<number> {
  const startMs = performance.now()
  let count = 0
  const callInTurn = async (): Promise<void> => {
    for (; performance.now() - startMs < seconds * 1_000; count++)
      expectResult(system.label, await system.call(), result)
  }
  await Promise.all(Array.from({ length: callers }, callInTurn))
  return (count * 1_000) / (performance.now() - startMs)
}

/** The systems take turns, and a ratio is the median over the rounds. */
async function compare(): Promise<string> {
  const result = 'r'.repeat(bytes)
  await using ours = await startTsq(result)
  await using theirs = await startBullMq(result)
  const rows = [['results/s', ours.label, theirs.label, `÷ ${theirs.label}`]]
  for (const callers of CALLERS) {
    const rounds: (readonly [own: number, other: number])[] = []
    for (let round = 0; round <= repeats; round++)
      rounds.push([await rateOf(ours, callers, result), await rateOf(theirs, callers, result)])
    // Round 0 warms up the clients and the servers.
    const measured = rounds.slice(1)
    const rates = [0, 1].map((side) => Math.round(median(measured.map((one) => one[side]!))!))
    const ratio = median(measured.map(([own, other]) => own / other))!
    rows.push([
      `${callers} at a time`,
      ...rates.map((rate) => rate.toLocaleString('en-US')),
      ratio.toFixed(2),
    ])
  }
  return `${layOut(rows, true)}\n`
}

function problem(): string | false {
  if (!['1', '3'].includes(values.nodes)) return '--nodes must be 1 or 3'
  if (![repeats, bytes].every((one) => Number.isInteger(one) && one > 0))
    return '--repeats and --bytes must be positive integers'
  if (!Number.isFinite(seconds) || seconds <= 0) return '--seconds must be a positive number'
  return commandMissing('redis-server', 'apt-get install redis-server')
}

const refusal = problem()
if (values.help) process.stdout.write(HELP)
else if (refusal === false) process.stdout.write(await compare())
else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}
