// A worker process of `LongJobs`. It reports what its handlers see, and ends a job when it is told.

import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { pathToFileURL } from 'node:url'

import type * as Tsq from 'tsq'

export interface WorkerSetup {
  /** The entry point of the `tsq` package to use. */
  readonly library: string
  readonly name: string
  readonly options: Tsq.QueueOptions
  readonly concurrency: number
}

export interface WorkerReport {
  readonly event: 'start' | 'abort' | 'failed'
  /** Numbers the runs of this process. */
  readonly run: number
  readonly id: string
  readonly attempts: number
  readonly reason?: string
}

const { library, name, options, concurrency } = JSON.parse(process.argv[2]!) as WorkerSetup
const { Queue } = (await import(pathToFileURL(library).href)) as typeof Tsq
const running = new Map<number, () => void>()
const sockets = new Set<Socket>()
let runCount = 0

subscribe('net.client.socket', (message) => {
  const { socket } = message as { socket: Socket }
  sockets.add(socket.once('close', () => sockets.delete(socket)))
})

function report(one: WorkerReport): void {
  process.send!(one)
}

const queue = new Queue(name, options)
queue.on('error', () => {})
queue.on('failed', ({ message }, { id, attempts }) =>
  report({ event: 'failed', run: 0, id, attempts, reason: message }),
)
queue.work(
  ({ id, attempts, signal }) => {
    const job = { run: ++runCount, id, attempts }
    report({ event: 'start', ...job })
    signal.addEventListener('abort', () =>
      report({ event: 'abort', ...job, reason: String(signal.reason) }),
    )
    return new Promise<void>((resolve) => running.set(job.run, resolve))
  },
  { concurrency },
)
process.on('message', (order: number | 'drop') => {
  if (order !== 'drop') running.get(order)!()
  else for (const socket of sockets) socket.destroy(new Error('the connection was dropped'))
})
process.on('disconnect', () => process.exit())
