// Compares the rate at which Queue processes no-op jobs with another checkout's:
// node bench/dist/jobs/compare.js <built checkout> [part of a name]
//
// Each side has its own client and its own nsqd, and its client runs in a process of its own.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'

import { NsqdProcess, TempFolder } from '@tsq/testing'
import type * as Tsq from 'tsq'

import { bundled, ROOT } from '../bundle.ts'
import { compare, type Side } from '../guard/compare.ts'
import { startCluster } from '../guard/partitioned.ts'
import type { Runs } from '../guard/workload.ts'

const LIBRARY = 'packages/tsq/dist/src/index.js'
const LEAD = 6
/** A rate below this share of the other checkout's fails the comparison. */
const MIN_RATIO = 0.7
const BULK = 1_000
/** Until V8 has compiled the code for a second worker too, a run takes up to four times as long. */
const WARM_UP_RUNS = 5

interface Workload {
  readonly name: string
  readonly isEmbedded?: boolean
  /** Three nodes and NATS. Its ratio is only reported. */
  readonly isCluster?: boolean
  readonly concurrency: number
  readonly count: number
}

const WORKLOADS: readonly Workload[] = [
  { name: 'nsqd, concurrency 100', concurrency: 100, count: 40_000 },
  { name: 'nsqd, concurrency 1', concurrency: 1, count: 5_000 },
  { name: 'embedded, concurrency 100', isEmbedded: true, concurrency: 100, count: 40_000 },
  { name: 'embedded, concurrency 1', isEmbedded: true, concurrency: 1, count: 10_000 },
  { name: 'cluster, concurrency 100', isCluster: true, concurrency: 100, count: 10_000 },
]

/** In a child process: replies to each message with the microseconds per job of one run. */
async function serve(checkout: string, workload: Workload, where: string): Promise<void> {
  const library = pathToFileURL(path.join(checkout, LIBRARY)).href
  const { Queue, openBroker } = (await import(library)) as typeof Tsq
  const connection = workload.isEmbedded === true ? await openBroker({ dataPath: where }) : where
  const queue = new Queue<number>('jobs', { connection })
  const { concurrency, count } = workload
  const run = async (): Promise<number> => {
    for (let added = 0; added < count; added += BULK)
      await queue.addBulk(Array.from({ length: BULK }, (_, data) => ({ data })))
    const startedAtMs = performance.now()
    let left = count
    const { promise: done, resolve: onDone } = Promise.withResolvers<void>()
    await using _worker = queue.work(async () => --left === 0 && onDone(), { concurrency })
    await done
    return ((performance.now() - startedAtMs) * 1_000) / count
  }
  for (let i = 0; i < WARM_UP_RUNS; i++) await run()
  process.on('message', () => void run().then((micros) => process.send!(micros)))
  process.on('disconnect', () => process.exit())
  process.send!(0)
}

async function replyOf(child: ChildProcess, exited: Promise<unknown>): Promise<number> {
  const reply = await Promise.race([once(child, 'message'), exited.then(() => undefined)])
  if (reply === undefined) throw new Error('the worker has exited')
  return reply[0] as number
}

async function* runsIn(checkout: string, workload: Workload): Runs {
  using folder = new TempFolder('queue')
  const command = [process.execPath, bundled('nsqd', checkout)]
  const { isEmbedded = false, isCluster = false } = workload
  await using cluster = isCluster ? await startCluster(command[1]!, folder.path, true) : undefined
  await using nsqd =
    isEmbedded || isCluster
      ? undefined
      : await NsqdProcess.start({ command, dataPath: folder.path, killsOnDispose: true })
  const where = (cluster?.lookupd ?? nsqd)?.httpAddress ?? folder.path
  const setup = JSON.stringify([checkout, workload, where])
  const child = fork(import.meta.filename, ['--serve', setup])
  const exited = once(child, 'exit')
  try {
    await replyOf(child, exited)
    for (;;) {
      child.send('run')
      yield await replyOf(child, exited)
    }
  } finally {
    child.kill('SIGKILL')
    await exited
  }
}

function rate(micros: number): string {
  return Math.round(1e6 / micros).toLocaleString('en-US')
}

async function report(baseline: string, only: string): Promise<void> {
  const checkouts: Record<Side, string> = { baseline, current: ROOT }
  for (const workload of WORKLOADS.filter(({ name }) => name.includes(only))) {
    const result = await compare((side) => runsIn(checkouts[side], workload), LEAD)
    const ratio = 1 / result.ratio
    const rates = `${rate(result.current)} jobs/s here, ${rate(result.baseline)} there`
    const pairs = `${result.ratios.length} pairs`
    process.stdout.write(`${workload.name}: ${ratio.toFixed(2)} (${rates}, ${pairs})\n`)
    if (ratio < MIN_RATIO && workload.isCluster !== true) process.exitCode = 1
  }
}

const [first = '', second = ''] = process.argv.slice(2)
if (first === '--serve') await serve(...(JSON.parse(second) as Parameters<typeof serve>))
else if (first !== '' && existsSync(path.join(first, LIBRARY)))
  await report(path.resolve(first), second)
else {
  process.stderr.write('Usage: node bench/dist/jobs/compare.js <built checkout> [part of a name]\n')
  process.exitCode = 2
}
