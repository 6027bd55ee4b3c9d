// Times every job call in every language: node bench/dist/calls/languages.js --help

import { parseArgs } from 'node:util'

import { NsqdProcess, until } from '@tsq/testing'
import { Queue } from 'tsq'

import { bundled, ROOT } from '../bundle.ts'
import { cpuMeter } from '../partitions/costs.ts'
import { layOut } from '../report.ts'
import { DATA } from './calls.ts'
import {
  type Driver,
  type Language,
  LANGUAGES,
  openDriver,
  type Operation,
  OPERATIONS,
} from './drivers.ts'
import { subjectOf } from './subjects.ts'

const HELP = `Usage: node bench/dist/calls/languages.js [--jobs=1000,1000000] [--languages=${LANGUAGES.join()}] [--only=find,cancel] [--callers=1,16] [--calls=1000]

Times each call (${OPERATIONS.join(', ')}) on a queue that holds that many delayed jobs.
A series has up to --calls calls, lasts up to a second, and follows a warm-up of half its size. A list has ten jobs, and nsqd syncs each change.
Each cell has the calls per second, and then the CPU time of a call in the caller and in nsqd, in microseconds.
"python" calls from threads, and "asyncio" from coroutines. Needs Go and Python. The tables go to stdout, in Markdown.
`
const MAX_SECONDS = 1
const BULK = 1_000
const WAIT = { timeoutMs: 60_000, everyMs: 10 }

const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '1000,1000000' },
    languages: { type: 'string', default: LANGUAGES.join() },
    only: { type: 'string', default: OPERATIONS.join() },
    callers: { type: 'string', default: '1,16' },
    calls: { type: 'string', default: '1000' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const languages = values.languages.split(',') as Language[]
const operations = values.only.split(',') as Operation[]
const backlogs = values.jobs.split(',').map(Number)
const callerCounts = values.callers.split(',').map(Number)
const callsPerSeries = Number(values.calls)

/** Gives each series jobs in the state that it needs, beside the backlog. */
class Stock {
  readonly #queue: Queue
  readonly #backlog: number
  #lastId = 0

  constructor(queue: Queue, backlog: number) {
    this.#queue = queue
    this.#backlog = backlog
  }

  async fill(): Promise<void> {
    for (let left = this.#backlog; left > 0; left -= BULK)
      await subjectOf(this.#queue).fill(this.#newIds('job', Math.min(left, BULK)))
  }

  async idsFor(op: Operation, count: number): Promise<string[]> {
    if (op === 'find' || op === 'replace' || op === 'update')
      return Array.from({ length: count }, (_, i) => this.#idInBacklog(i / count))
    const ids = this.#newIds(op === 'retry' || op === 'drop' ? 'dead' : 'job', count)
    if (op === 'promote' || op === 'cancel') await subjectOf(this.#queue).fill(ids)
    if (op === 'retry' || op === 'drop' || op === 'rerun') await this.#run(ids)
    return ids
  }

  /** Keeps the backlog at its size. */
  async tidy(op: Operation, ids: readonly string[]): Promise<void> {
    if (['add', 'promote', 'cancel', 'retry', 'rerun'].includes(op))
      await Promise.all(ids.map((id) => this.#queue.cancel(id)))
  }

  async #run(ids: readonly string[]): Promise<void> {
    await this.#queue.addBulk(ids.map((id) => ({ id, data: DATA })))
    await using _worker = this.#queue.work(
      (job) => void (job.id.startsWith('dead') && job.deadLetter('for a benchmark')),
      { concurrency: 100 },
    )
    const haveEnded = async (): Promise<boolean> => {
      const { waiting, running } = await this.#queue.counts()
      return waiting + running === 0
    }
    await until('the jobs have ended', haveEnded, WAIT)
  }

  #idInBacklog(fraction: number): string {
    return `job-${1 + Math.floor(fraction * this.#backlog)}`
  }

  #newIds(kind: string, length: number): string[] {
    return Array.from({ length }, () => `${kind}-${++this.#lastId}`)
  }
}

async function cellOf(
  driver: Driver,
  nsqd: NsqdProcess,
  stock: Stock,
  op: Operation,
  callers: number,
): Promise<string> {
  const warmUp = Math.ceil(callsPerSeries / 2)
  const ids = await stock.idsFor(op, warmUp + callsPerSeries)
  const series = { op, callers, seconds: MAX_SECONDS }
  await driver.measure({ ...series, ids: ids.slice(0, warmUp), seconds: MAX_SECONDS / 2 })
  const nsqdMicros = cpuMeter([nsqd])
  const { made, seconds, cpuMicros } = await driver.measure({ ...series, ids: ids.slice(warmUp) })
  const [own, server] = [cpuMicros, nsqdMicros()].map((micros) => Math.round(micros / made))
  await stock.tidy(op, ids)
  return `${Math.round(made / seconds).toLocaleString('en-US')} (${own} + ${server})`
}

async function tableFor(backlog: number): Promise<string> {
  const command = [process.execPath, bundled('nsqd', ROOT)]
  await using nsqd = await NsqdProcess.start({ command, killsOnDispose: true })
  const connection = nsqd.httpAddress
  await using queue = new Queue('jobs', { connection })
  const stock = new Stock(queue, backlog)
  await stock.fill()
  const drivers = languages.map((language) => openDriver(language, queue, connection))
  const rows = [[`${backlog.toLocaleString('en-US')} jobs`, ...languages]]
  try {
    for (const op of OPERATIONS.filter((one) => operations.includes(one))) {
      if (op === 'rerun') {
        await using withRecords = new Queue('jobs', { connection, keepFinished: '1h' })
        await withRecords.ready()
      }
      for (const callers of callerCounts) {
        const row = [`${op}, ${callers} at a time`]
        for (const driver of drivers) row.push(await cellOf(driver, nsqd, stock, op, callers))
        process.stderr.write(`${row.join('  ')}\n`)
        rows.push(row)
      }
    }
  } finally {
    for (const driver of drivers) driver[Symbol.dispose]()
  }
  return layOut(rows, true)
}

function problem(): string | false {
  if (languages.some((one) => !LANGUAGES.includes(one)))
    return `--languages takes ${LANGUAGES.join(', ')}`
  if (operations.some((one) => !OPERATIONS.includes(one)))
    return `--only takes ${OPERATIONS.join(', ')}`
  if ([...callerCounts, callsPerSeries].some((one) => !Number.isInteger(one) || one < 1))
    return '--callers and --calls must be positive integers'
  if (backlogs.some((one) => !Number.isInteger(one) || one < 10))
    return '--jobs must be integers from 10 on'
  return false
}

const refusal = problem()
if (values.help) process.stdout.write(HELP)
else if (refusal === false)
  for (const backlog of backlogs) process.stdout.write(`${await tableFor(backlog)}\n\n`)
else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}
