// A worker process of the queue `jobs`. It reports what its handlers see, and ends a run when it is told.
//
// arguments => the entry point of the `tsq` package to use, and the only host if there is just one
// stdin     => run ("done" | "failed")
// stdout    => "start" run job-id attempt | "lost" run

import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'

import type * as Tsq from 'tsq'

import { queueOptions } from './queue-options.ts'

const { Queue } = (await import(pathToFileURL(process.argv[2]!).href)) as typeof Tsq
const running = new Map<string, (outcome: string) => void>()
let count = 0

function log(text: unknown): void {
  console.error(new Date().toISOString(), String(text))
}

async function handle({ id, attempts, signal }: Tsq.Job): Promise<void> {
  const run = String(++count)
  console.log(`start ${run} ${id} ${attempts}`)
  const outcome = await new Promise<string>((resolve) => {
    running.set(run, resolve)
    signal.addEventListener('abort', () => resolve('lost'))
  })
  running.delete(run)
  if (outcome === 'done') return
  if (outcome === 'failed') throw new Error('as planned')
  log(`${id} is aborted: ${signal.reason}`)
  console.log(`lost ${run}`)
  throw signal.reason
}

const queue = new Queue('jobs', queueOptions(process.argv[3])).on('error', log).on('warning', log)
queue.on('failed', ({ message }, { id }) => log(`${id} has failed: ${message}`))
const worker = queue.work(handle, { concurrency: 10 })

createInterface({ input: process.stdin }).on('line', (line) => {
  const [run = '', outcome = ''] = line.split(' ')
  running.get(run)?.(outcome)
})
// The process ends by itself, once its last job has. Until then its connections keep it alive.
process.once('SIGTERM', () => {
  log(`closing, with ${running.size} of ${worker.concurrency} jobs running`)
  process.stdin.unref()
  void queue.close()
})
