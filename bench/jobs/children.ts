// Jobs with children beside BullMQ's flows: node bench/dist/jobs/children.js [count...]
//
// Adds the children in families of 1,000, kills and restarts the server, and then runs them. Both servers
// sync before they confirm, and both keep each child's result.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

import { findFreePort, TempFolder } from '@tsq/testing'
import { Queue } from 'tsq'

import { Server } from '../brokers/server.ts'
import { nsqdCommand } from '../bundle.ts'
import { loadPeer } from './peers.ts'
import { CONCURRENCY, QUEUE } from './system.ts'

const FAMILY = 1_000
const CHILDREN = Array.from({ length: FAMILY }, (_, page) => ({ name: 'page', data: { page } }))

interface Client {
  add(): Promise<unknown>
  /** Resolves to the number of children that wait, once the server answers. */
  waiting(): Promise<number>
  /** @param onMerged gets the number of results that a parent has read. */
  work(onMerged: (results: number) => void): void
  close(): Promise<unknown>
}

interface System {
  readonly name: string
  command(folder: string, port: number): Promise<string[]>
  connect(port: number): Client
}

interface Closing {
  close(): Promise<void>
}

interface FlowJob {
  readonly name: string
  readonly data: { readonly page: number }
  getChildrenValues(): Promise<object>
}

interface Flows {
  FlowProducer: new (options: object) => Closing & { add(flow: object): Promise<unknown> }
  Queue: new (name: string, options: object) => Closing & { getWaitingCount(): Promise<number> }
  Worker: new (name: string, run: (job: FlowJob) => Promise<unknown>, options: object) => Closing
}

const TSQ: System = {
  name: 'tsq',
  command: async (folder, port) => [
    ...nsqdCommand(),
    `--data-path=${folder}`,
    `--http-address=127.0.0.1:${port}`,
    `--tcp-address=127.0.0.1:${await findFreePort()}`,
    '--broadcast-address=127.0.0.1',
  ],
  connect: (port) => {
    const options = { connection: `127.0.0.1:${port}`, keepResults: true }
    const queue = new Queue<{ page?: number }>(QUEUE, options)
    return {
      add: () => queue.add({}, { name: 'merge', children: CHILDREN }),
      waiting: async () => (await queue.counts()).waiting,
      work: (onMerged) =>
        void queue.work(
          {
            page: ({ data }) => data.page,
            merge: async (job) =>
              onMerged((await job.children()).filter(({ result }) => result !== undefined).length),
          },
          { concurrency: CONCURRENCY },
        ),
      close: () => queue.close(),
    }
  },
}

const BULLMQ: System = {
  name: 'BullMQ',
  command: (folder, port) => {
    const where = ['--bind', '127.0.0.1', '--port', String(port), '--dir', folder]
    const files = ['--save', '', '--appendonly', 'yes', '--appendfsync', 'always']
    return Promise.resolve(['redis-server', ...where, ...files])
  },
  connect: (port) => {
    const bullMq = loadPeer('bullmq').exports as Flows
    const connection = { host: '127.0.0.1', port }
    const flows = new bullMq.FlowProducer({ connection })
    const queue = new bullMq.Queue(QUEUE, { connection })
    const open: Closing[] = [flows, queue]
    const children = CHILDREN.map((child) => ({ ...child, queueName: QUEUE }))
    return {
      add: () => flows.add({ name: 'merge', queueName: QUEUE, data: {}, children }),
      waiting: () => queue.getWaitingCount(),
      work: (onMerged) => {
        const run = async (job: FlowJob): Promise<unknown> =>
          job.name === 'page'
            ? job.data.page
            : onMerged(Object.keys(await job.getChildrenValues()).length)
        open.push(new bullMq.Worker(QUEUE, run, { connection, concurrency: CONCURRENCY }))
      },
      close: () => Promise.all(open.map((one) => one.close())),
    }
  },
}

function residentMiB({ pid }: Server): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024
}

async function timed(work: () => Promise<unknown>): Promise<string> {
  const startMs = performance.now()
  await work()
  return `${((performance.now() - startMs) / 1_000).toFixed(2)} s`
}

async function measure(system: System, count: number): Promise<string> {
  using folder = new TempFolder('children')
  const port = await findFreePort()
  const command = await system.command(folder.path, port)
  let server = await Server.start(command, port)
  let client = system.connect(port)
  try {
    await client.waiting()
    const idleMiB = residentMiB(server)
    const add = await timed(async () => {
      for (let added = 0; added < count; added += FAMILY) await client.add()
    })
    await sleep(1_000)
    const memory = `${idleMiB.toFixed(0)} to ${residentMiB(server).toFixed(0)} MiB`
    await client.close()
    await server.kill()
    const restart = await timed(async () => {
      server = await Server.start(command, port)
      client = system.connect(port)
      assert.equal(await client.waiting(), count)
    })
    let left = count
    const run = await timed(
      () => new Promise<void>((done) => client.work((read) => void ((left -= read) || done()))),
    )
    return `| ${count.toLocaleString('en-US')} | ${system.name} | ${add} | ${run} | ${memory} | ${restart} |\n`
  } finally {
    await client.close()
    await server.kill()
  }
}

const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [10_000, 100_000]
assert.ok(
  counts.every((count) => count > 0 && count % FAMILY === 0),
  `a count must be a multiple of ${FAMILY}`,
)
process.stdout.write("| Children | System | Add | Run and merge | Server's memory | Restart |\n")
process.stdout.write('| ---: | --- | ---: | ---: | ---: | ---: |\n')
for (const count of counts)
  for (const system of [TSQ, BULLMQ]) process.stdout.write(await measure(system, count))
