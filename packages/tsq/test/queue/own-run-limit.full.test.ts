// Jobs with their own limit on run time, in each simulated setup.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { Admin, Consumer, Queue, type QueueOptions } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { QUEUE_SETUPS, SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'

const CAUSE = /the handler ran longer than max_run_time/
const SECONDS = { short: 2, usual: 70, long: 100 }

async function inSetup(
  name: string,
  play: (setup: SimulatedSetup, process: Process) => Promise<void>,
): Promise<void> {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, SETUPS[name]!)
    await play(setup, process)
  })
}

function queueIn({ queue: connection, outbox }: SimulatedSetup, options: QueueOptions = {}): Queue {
  const settings = { max_run_time: `${SECONDS.usual}s` }
  const all = { connection, outbox: { db: outbox }, attempts: 1, settings, ...options }
  return new Queue('jobs', all).on('warning', () => {})
}

/** Starts a worker whose handlers hang. Returns, for each job, when its signal aborted and it failed. */
function hang(queue: Queue, { loop }: Process, concurrency: number): Record<string, number[]> {
  const seconds: Record<string, number[]> = {}
  const startsMs = new Map<string, number>()
  const note = (id: string, error: unknown): void => {
    assert.match(String(error), CAUSE)
    ;(seconds[id] ??= []).push(Math.round((loop.now() - startsMs.get(id)!) / 1_000))
  }
  queue.on('failed', (error, { id }) => note(id, error))
  queue.work(
    ({ id, signal }) => {
      startsMs.set(id, loop.now())
      signal.addEventListener('abort', () => note(id, signal.reason))
      return new Promise(() => {})
    },
    { concurrency },
  )
  return seconds
}

for (const [name, { hasFaults, grows }] of Object.entries(QUEUE_SETUPS)) {
  test(`${name}: each job fails at its own limit, shorter or longer than the queue's`, () =>
    inSetup(name, async (setup, process) => {
      await using queue = queueIn(setup)
      // A node that stops is reported.
      if (hasFaults) queue.on('error', () => {})
      await queue.add(0, { id: 'short', maxRunTime: `${SECONDS.short}s` })
      await queue.add(0, { id: 'usual' })
      await queue.add(0, { id: 'long', maxRunTime: `${SECONDS.long}s` })
      const seconds = hang(queue, process, 9)
      await process.loop.sleep(10_000)
      if (grows) await setup.grow({ call: 'nodesAdded', partitions: 1 })
      else if (hasFaults) {
        for (const node of [0, 1, 2]) await setup.disturb({ call: 'nodeDown', node, how: 'stop' })
        await setup.disturb({ call: 'nodeUp' })
      }
      await process.loop.sleep(SECONDS.long * 1_000)
      for (const [id, limit] of Object.entries(SECONDS)) {
        assert.deepEqual(seconds[id], [limit, limit], id)
        const { state, error } = (await queue.find(id))!
        assert.equal(state, 'dead')
        assert.match(error!, CAUSE)
      }
    }))
}

test('the limit passes through the outbox, an update, a retry and a rerun, and frees the slot', () =>
  inSetup('partitioned', async (setup, process) => {
    await using queue = queueIn(setup, { keepFinished: '1h' })
    await queue.add(0, { id: 'outbox', maxRunTime: '2s', transaction: setup.outbox })
    await setup.relay()
    await queue.add(0, { id: 'updated', maxRunTime: '3s' })
    await queue.update('updated', { data: 1 })
    await queue.add(0, { id: 'replaced', maxRunTime: '1h' })
    await queue.add(1, { id: 'replaced', maxRunTime: '4s', replace: true })
    await queue.add(0, { id: 'rerun', maxRunTime: '5s' })
    const first = queue.work((job) => (job.id === 'rerun' ? undefined : job.deadLetter('later')))
    await process.loop.sleep(5_000)
    await first.close()
    for (const id of ['outbox', 'updated', 'replaced']) await queue.retry(id)
    await queue.rerun('rerun')
    const seconds = hang(queue, process, 1)
    await process.loop.sleep(30_000)
    assert.deepEqual(seconds, { outbox: [2, 2], updated: [3, 3], replaced: [4, 4], rerun: [5, 5] })
  }))

test("a closing worker keeps a job whose limit is longer than the queue's", () =>
  inSetup('restarting', async (setup, { loop }) => {
    await using queue = queueIn(setup, { settings: { max_run_time: '2s' } })
    await queue.add(0, { id: 'long', maxRunTime: '1m' })
    const events: string[] = []
    queue.on('completed', () => events.push('completed'))
    const worker = queue.work(async ({ signal }) => {
      await loop.sleep(20_000)
      events.push(`aborted: ${signal.aborted}`)
    })
    await loop.sleep(1_000)
    await worker.close()
    assert.deepEqual(events, ['aborted: false', 'completed'])
    assert.equal((await queue.find('long'))?.state, 'finished')
  }))

test('a batch ends at the first limit among its messages', () =>
  inSetup('restarting', async (setup, { loop }) => {
    await using queue = queueIn(setup)
    for (const maxRunTime of ['1h', '3s', '1m']) await queue.add(0, { maxRunTime })
    const options = { topic: 'jobs', channel: 'workers', leases: true, headers: true }
    await using consumer = new Consumer({ ...setup.client, ...options, maxInFlight: 3 })
    const errors: string[] = []
    consumer.on('handlerError', ({ message }) => errors.push(message))
    consumer.runBatch(() => new Promise(() => {}), { size: 3 })
    await loop.sleep(5_000)
    assert.match(errors.join(), /^[^,]*max_run_time \(3000 ms\)/)
    assert.equal((await queue.counts()).dead, 3)
  }))

test("a declaration reports the ceiling of a job's own limit", () =>
  inSetup('partitioned', async (setup) => {
    const admin = new Admin(setup.admin)
    const ceiling = async (): Promise<number | undefined> =>
      (await admin.declare('jobs', 'workers', {})).limits.maxOwnRunTimeMs
    assert.equal(await ceiling(), 7 * 24 * 3_600_000)
    admin.close()
  }))
