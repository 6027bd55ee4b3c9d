// Compares adding and processing no-op jobs with BullMQ and pg-boss: node bench/dist/jobs/main.js --help

import { parseArgs } from 'node:util'

import { commandMissing } from '@tsq/testing'
import { postgresMissing } from '@tsq/testing/postgres'

import { median } from '../metrics.ts'
import { startBullMq } from './bullmq.ts'
import { measure, type Rates } from './measure.ts'
import { startPgBoss } from './pg-boss.ts'
import { BULK, CONCURRENCY, type JobQueue, type Sync } from './system.ts'
import { startQueue, startTsq } from './tsq.ts'

const HELP = `Usage: node bench/dist/jobs/main.js [--repeats=3] [--seconds=0.5] [--sync=background|always] [--records]

Needs redis-server and PostgreSQL; the first run installs BullMQ and pg-boss into interop/.cache. --seconds is how
long each way of adding lasts. With --records, Queue and BullMQ keep their finished jobs.
The tables go to stdout, in Markdown.
`
const SYNCS: readonly Sync[] = ['background', 'always']
const COLUMNS: readonly (readonly [keyof Rates, string])[] = [
  ['serial', 'add, 1 at a time'],
  ['concurrent', `add, ${CONCURRENCY} at a time`],
  ['bulk', `add in bulks of ${BULK}`],
  ['processed', 'process'],
]

const { values } = parseArgs({
  options: {
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '0.5' },
    sync: { type: 'string' },
    records: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const [repeats, seconds] = [Number(values.repeats), Number(values.seconds)]
const syncs = SYNCS.filter((sync) => sync === (values.sync ?? sync))

async function compare(sync: Sync): Promise<string> {
  await using tsqQueue = await startQueue(sync, values.records)
  await using tsq = await startTsq(sync)
  await using bullMq = await startBullMq(sync, values.records)
  await using pgBoss = await startPgBoss(sync)
  const systems = [tsqQueue, tsq, bullMq, pgBoss].map((queue) => ({ queue, runs: [] as Rates[] }))
  // Warms up the clients and the servers.
  for (const { queue } of systems) await measure(queue, seconds / 2)
  for (let repeat = 0; repeat < repeats; repeat++) {
    for (let turn = 0; turn < systems.length; turn++) {
      const { queue, runs } = systems[(repeat + turn) % systems.length]!
      runs.push(await measure(queue, seconds))
      const rates = Object.values(runs.at(-1)!).map(Math.round)
      process.stderr.write(`${queue.label}: ${rates.join(' ')}\n`)
    }
  }
  const ratios = (ours: JobQueue, ...peers: JobQueue[]): string[] =>
    COLUMNS.map(([name]) => {
      const rateOf = (one: JobQueue): number =>
        median(systems.find(({ queue }) => queue === one)!.runs.map((run) => run[name]))!
      return (rateOf(ours) / Math.max(...peers.map(rateOf))).toFixed(1)
    })
  const table = [
    ['jobs/s', ...COLUMNS.map(([, heading]) => heading)],
    ['---', ...COLUMNS.map(() => '---:')],
    ...systems.map(({ queue, runs }) => [
      queue.label,
      ...COLUMNS.map(([name]) => summary(runs.map((run) => run[name]))),
    ]),
    ['Queue / BullMQ', ...ratios(tsqQueue, bullMq)],
    ['Producer and Consumer / the faster of the others', ...ratios(tsq, bullMq, pgBoss)],
  ]
  return table.map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}

/** The median, and half the range as a share of it. */
function summary(rates: readonly number[]): string {
  const middle = median(rates)!
  const spread = (50 * (Math.max(...rates) - Math.min(...rates))) / middle
  return `${Math.round(middle).toLocaleString('en-US')} ±${Math.round(spread)} %`
}

function problem(): string | false {
  if (!Number.isInteger(repeats) || repeats < 1) return '--repeats must be a positive integer'
  if (!Number.isFinite(seconds) || seconds <= 0) return '--seconds must be a positive number'
  if (syncs.length === 0) return `--sync must be ${SYNCS.join(' or ')}`
  return commandMissing('redis-server', 'apt-get install redis-server') || postgresMissing()
}

const refusal = problem()
if (values.help) process.stdout.write(HELP)
else if (refusal === false)
  for (const sync of syncs) process.stdout.write(`${await compare(sync)}\n`)
else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}
