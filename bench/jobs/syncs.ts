// Measures what syncing costs many queues and a slow disk, beside BullMQ: node bench/dist/jobs/syncs.js --help

import { execFileSync } from 'node:child_process'
import path from 'node:path'
import { parseArgs } from 'node:util'

import { commandMissing, NsqdProcess, TempFolder, until } from '@tsq/testing'
import { Queue } from 'tsq'

import { nsqdCommand } from '../bundle.ts'
import { median } from '../metrics.ts'
import { layOut } from '../report.ts'
import { type BullMq, startRedis } from './bullmq.ts'
import { loadPeer } from './peers.ts'

const HELP = `Usage: node bench/dist/jobs/syncs.js [--repeats=3] [--seconds=1]

Adds and runs no-op jobs on 1 and on 100 queues, with this machine's disk and with 5 ms added to every sync.
Each queue has one caller and a worker that runs 10 jobs at a time. Both servers sync before they confirm.
Needs Linux, a C compiler and redis-server. The table goes to stdout, in Markdown.
`
const SLOW_SYNCS = `
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>
int fsync(int file) { usleep(5000); return syscall(SYS_fsync, file); }
int fdatasync(int file) { usleep(5000); return syscall(SYS_fdatasync, file); }
`
const CONCURRENCY = 10
/** The backlog that the workers run, over all queues. */
const BACKLOG = 10_000

const { values } = parseArgs({
  options: {
    repeats: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})

interface Subject {
  add(): Promise<unknown>
  fill(count: number): Promise<unknown>
  /** Closing the worker waits for its confirmations. */
  work(handler: () => void): { close(): Promise<unknown> }
  close(): Promise<unknown>
}

function tsqQueue(name: string, connection: string): Subject {
  const queue = new Queue<number>(name, { connection })
  return {
    add: () => queue.add(1),
    fill: (length) => queue.addBulk(Array.from({ length }, () => ({ data: 1 }))),
    work: (handler) => queue.work(async () => handler(), { concurrency: CONCURRENCY }),
    close: () => queue.close(),
  }
}

function bullQueue(name: string, connection: object): Subject {
  const peer = loadPeer('bullmq').exports as BullMq
  const queue = new peer.Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  const data = { number: 1, text: '' }
  return {
    add: () => queue.add('job', data),
    fill: (length) => queue.addBulk(Array.from({ length }, () => ({ name: 'job', data }))),
    work: (handler) =>
      new peer.Worker(name, async () => handler(), { connection, concurrency: CONCURRENCY }),
    close: () => queue.close(),
  }
}

/** Returns the adds and the runs per second. */
async function measure(queues: readonly Subject[]): Promise<[number, number]> {
  let count = 0
  let start = performance.now()
  const rate = (): number => (count * 1_000) / (performance.now() - start)
  await Promise.all(
    queues.map(async (queue) => {
      for (; performance.now() - start < Number(values.seconds) * 1_000; count++) await queue.add()
    }),
  )
  const adds = rate()
  await Promise.all(queues.map((queue) => queue.fill(BACKLOG / queues.length)))
  const total = count + BACKLOG
  count = 0
  start = performance.now()
  const workers = queues.map((queue) => queue.work(() => void count++))
  await until('every job has run', () => count >= total, { timeoutMs: 120_000, everyMs: 2 })
  await Promise.all(workers.map((worker) => worker.close()))
  return [adds, rate()]
}

async function compare(count: number): Promise<string[]> {
  await using nsqd = await NsqdProcess.start({ command: nsqdCommand(), killsOnDispose: true })
  await using redis = await startRedis('always')
  const names = Array.from({ length: count }, (_, i) => `jobs-${i}`)
  const systems = [
    names.map((name) => tsqQueue(name, nsqd.httpAddress)),
    names.map((name) => bullQueue(name, redis.connection)),
  ]
  const runs = systems.map((): number[][] => [])
  // Round 0 declares the queues, and warms up.
  for (let round = 0; round <= Number(values.repeats); round++) {
    for (const [i, queues] of systems.entries()) {
      const rates = await measure(queues)
      if (round > 0) runs[i]!.push(rates)
    }
  }
  await Promise.all(systems.flat().map((queue) => queue.close()))
  return [0, 1].flatMap((column) =>
    runs.map((all) => Math.round(median(all.map((one) => one[column]!))!).toLocaleString('en-US')),
  )
}

async function main(): Promise<void> {
  using folder = new TempFolder('syncs')
  const library = path.join(folder.path, 'slow-syncs.so')
  execFileSync('cc', ['-shared', '-fPIC', '-x', 'c', '-o', library, '-'], { input: SLOW_SYNCS })
  const rows = [['jobs/s', 'add, tsq', 'add, BullMQ', 'run, tsq', 'run, BullMQ']]
  for (const disk of ['this disk', '5 ms']) {
    // The servers inherit it.
    if (disk === '5 ms') process.env['LD_PRELOAD'] = library
    for (const count of [1, 100]) rows.push([`${count}, ${disk}`, ...(await compare(count))])
  }
  process.stdout.write(`${layOut(rows, true)}\n`)
}

const refusal = commandMissing('redis-server', 'apt-get install redis-server')
if (values.help) process.stdout.write(HELP)
else if (refusal === false) await main()
else {
  process.stderr.write(`${refusal}\n`)
  process.exitCode = 2
}
