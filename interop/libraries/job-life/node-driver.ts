// A worker on Node's `Queue` that behaves as the programs in ../drivers do. See ../driver.ts.

import { setTimeout as sleep } from 'node:timers/promises'

import { type Job, Queue } from 'tsq'
import { z } from 'zod'

import type { DriverConfig, TestJob } from '../driver.ts'

const config = JSON.parse(process.argv[2]!) as DriverConfig

function say(event: string, { data, id, attempts }: Job<TestJob>): void {
  console.log(event, 'node', data.to, JSON.stringify({ id, attempts, atMs: Date.now() }))
}

async function run(job: Job<TestJob>): Promise<string | undefined> {
  const { blockMs = 0, ms, crash, error, postponeMs } = job.data
  say('begin', job)
  await sleep(blockMs)
  if (crash === true) process.kill(process.pid, 'SIGKILL')
  if (ms !== undefined && !(await sleep(ms, true, { signal: job.signal }).catch(() => false))) {
    say('lost', job)
    return job.data.partial
  }
  say('end', job)
  if (error !== undefined) throw new Error(error)
  if (postponeMs !== undefined) job.postpone(postponeMs)
  return undefined
}

const { topic, urls, tcpAddress, names, concurrency, shutdownMs } = config
const queue = new Queue<TestJob>(topic!, {
  connection: { address: urls![0]!, tcpAddress },
  closeTimeoutMs: shutdownMs,
  schema: z.custom<TestJob>(),
})
queue.on('error', ({ message }) => console.error(message))
queue.work(names ? Object.fromEntries(names.map((name) => [name, run])) : run, { concurrency })
process.once('SIGTERM', () => void queue.close().then(() => process.exit()))
