import { execFileSync } from 'node:child_process'

import { findFreePort, TempFolder } from '@tsq/testing'

import { Server } from '../brokers/server.ts'
import { loadPeer } from './peers.ts'
import { CONCURRENCY, type Job, type JobQueue, QUEUE, type Sync } from './system.ts'

// BullMQ's production guide recommends `everysec`.
const APPEND_FSYNC = { background: 'everysec', always: 'always' } as const

export interface BullMq {
  readonly Queue: new (
    name: string,
    options: object,
  ) => {
    add(name: string, data: Job): Promise<unknown>
    addBulk(jobs: readonly { name: string; data: Job }[]): Promise<unknown>
    waitUntilReady(): Promise<unknown>
    getJobCountByTypes(...types: string[]): Promise<number>
    close(): Promise<void>
  }
  readonly Worker: new (
    name: string,
    processor: (job: { readonly data: Job }) => Promise<void>,
    options: object,
  ) => { close(): Promise<void> }
}

interface Redis extends AsyncDisposable {
  readonly label: string
  readonly connection: { readonly host: string; readonly port: number }
  pid(): number
  /** Kills it first. */
  restart(): Promise<void>
}

export async function startRedis(sync: Sync): Promise<Redis> {
  const redis = /v=(\S+)/.exec(execFileSync('redis-server', ['--version']).toString())?.[1]
  const folder = new TempFolder('redis')
  const connection = { host: '127.0.0.1', port: await findFreePort() }
  const where = ['--bind', connection.host, '--port', String(connection.port), '--dir', folder.path]
  const files = ['--save', '', '--appendonly', 'yes', '--appendfsync', APPEND_FSYNC[sync]]
  const start = () => Server.start(['redis-server', ...where, ...files], connection.port)
  let server = await start()
  return {
    label: `Redis ${redis}, appendfsync ${APPEND_FSYNC[sync]}`,
    connection,
    pid: () => server.pid,
    restart: async () => {
      await server.kill()
      server = await start()
    },
    [Symbol.asyncDispose]: async () => {
      await server.kill()
      folder[Symbol.dispose]()
    },
  }
}

export async function startBullMq(sync: Sync, keepsRecords = false): Promise<JobQueue> {
  const { exports, version } = loadPeer('bullmq')
  const { Queue, Worker } = exports as BullMq
  const redis = await startRedis(sync)
  const { connection } = redis
  const queue = new Queue(QUEUE, {
    connection,
    defaultJobOptions: { removeOnComplete: !keepsRecords },
  })
  await queue.waitUntilReady()
  return {
    label: `BullMQ ${version}${keepsRecords ? ' with records' : ''}, ${redis.label}`,
    add: (job) => queue.add('job', job),
    addBulk: (jobs) => queue.addBulk(jobs.map((data) => ({ name: 'job', data }))),
    work: (handler) => {
      const options = { connection, concurrency: CONCURRENCY }
      const worker = new Worker(QUEUE, async ({ data }) => handler(data), options)
      return { [Symbol.asyncDispose]: () => worker.close() }
    },
    isEmpty: async () => (await queue.getJobCountByTypes('waiting', 'active')) === 0,
    [Symbol.asyncDispose]: async () => {
      await queue.close()
      await redis[Symbol.asyncDispose]()
    },
  }
}
