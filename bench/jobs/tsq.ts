import { Consumer, Producer } from '@tsq/client'
import { NsqdProcess } from '@tsq/testing'
import { Queue } from 'tsq'

import { nsqdCommand } from '../bundle.ts'
import { BULK, CONCURRENCY, type Job, type JobQueue, QUEUE, type Sync } from './system.ts'

const ACK_AFTER = { background: 'write', always: 'fsync' } as const
const CHANNEL = 'workers'

export async function startTsq(sync: Sync): Promise<JobQueue> {
  const flag = `--ack-after=${ACK_AFTER[sync]}`
  const server = await NsqdProcess.start({
    command: nsqdCommand(),
    flags: [flag],
    killsOnDispose: true,
  })
  await server.createTopic(QUEUE, CHANNEL)
  const nsqd = server.tcpAddress
  const producer = new Producer({ nsqd })
  return {
    label: `tsq Producer and Consumer, ${flag}`,
    add: (job) => producer.publishJson(QUEUE, job),
    addBulk: (jobs) => producer.publishManyJson(QUEUE, jobs),
    work: (handler) => {
      const limits = { concurrency: CONCURRENCY, maxInFlight: BULK, leases: true }
      const consumer = new Consumer({ nsqd, topic: QUEUE, channel: CHANNEL, ...limits })
      consumer.run(async ({ data }) => handler(data as Job))
      return consumer
    },
    confirmsAtClose: true,
    isEmpty: () => server.isDrained(QUEUE, CHANNEL),
    [Symbol.asyncDispose]: async () => {
      await producer.close()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** With its defaults: every job has a tracked id, and none is fetched ahead. */
export async function startQueue(sync: Sync, keepsRecords = false): Promise<JobQueue> {
  const server = await NsqdProcess.start({ command: nsqdCommand(), killsOnDispose: true })
  const durability = sync === 'always' ? 'synced' : 'written'
  const records = keepsRecords && { keepFinished: '7d' }
  const queue = new Queue<Job>(QUEUE, {
    connection: server.httpAddress,
    settings: { durability },
    ...records,
  })
  await queue.ready()
  return {
    label: `tsq Queue${keepsRecords ? ' with records' : ''}, ${durability}`,
    add: (job) => queue.add(job),
    addBulk: (jobs) => queue.addBulk(jobs.map((data) => ({ data }))),
    work: (handler) => queue.work(async ({ data }) => handler(data), { concurrency: CONCURRENCY }),
    confirmsAtClose: true,
    isEmpty: () => server.isDrained(QUEUE, CHANNEL),
    [Symbol.asyncDispose]: async () => {
      await queue.close()
      await server[Symbol.asyncDispose]()
    },
  }
}
