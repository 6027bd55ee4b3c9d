// What a job from the outbox does, in each kind of setup. The oracle cannot tell, since it has the same relay.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { OutboxJobs } from '@tsq/outbox'

import { Queue, type QueueOptions } from '../../src/index.ts'
import { preload } from './simulated/preload.ts'
import { Process } from './simulated/process.ts'
import { ORACLE, SETUPS, SimulatedSetup } from './simulated/setups.ts'

await preload()

type Row = Parameters<OutboxJobs['write']>[1][number]

interface Stage {
  readonly queue: Queue<string>
  /** Writes rows as a program that never reaches nsqd, and relays them. */
  readonly send: (...rows: Row[]) => Promise<void>
  readonly sleep: (ms: number) => Promise<void>
}

function testSetups(
  title: string,
  options: QueueOptions<string>,
  play: (stage: Stage) => Promise<void>,
): void {
  for (const name of ['one node', 'embedded', 'partitioned']) {
    test(`${title}: ${name}`, () => {
      const process = new Process(1)
      return process.run(async () => {
        await using setup = await SimulatedSetup.start(process, SETUPS[name] ?? ORACLE)
        await using queue = new Queue<string>(setup.topic, { ...options, connection: setup.queue })
        await queue.ready()
        const send = async (...rows: Row[]): Promise<void> => {
          await new OutboxJobs(setup.topic, setup.outbox).write(undefined, rows)
          assert.equal(await setup.relay(), 0)
        }
        await play({ queue, send, sleep: (ms) => process.loop.sleep(ms) })
      })
    })
  }
}

const job = (id: string, headers = {}): Row => ({
  action: 'add',
  id,
  key: 'k',
  body: `"${id}"`,
  headers,
})

const EXPECTED_RUNS = [
  ['its attempts apply', {}, 1],
  ['a setting that is turned off stays off', { message_retries: 'no' }, 3],
] as const
for (const [title, settings, expected] of EXPECTED_RUNS) {
  testSetups(title, { attempts: 3, retry: 0, settings }, async ({ queue, send, sleep }) => {
    let runs = 0
    queue.on('failed', () => runs++)
    queue.work(() => Promise.reject(new Error('declined')))
    await send(job('once', { '##max_attempts': '1' }))
    await sleep(3_000)
    assert.equal(runs, expected)
  })
}

testSetups('its priority applies', {}, async ({ queue, send, sleep }) => {
  const backlog = Array.from({ length: 60 }, (_, i) => job(`${i}`))
  await send(...backlog, job('urgent', { '##priority': '-1' }))
  const seen: string[] = []
  queue.work(({ data }) => sleep(1_000).then(() => seen.push(data)))
  await sleep(12_000)
  assert.equal(seen[0], 'urgent')
})

testSetups('with ##after it waits for a running job', {}, async ({ queue, send, sleep }) => {
  const events: string[] = []
  const run = async ({ data }: { data: string }): Promise<void> => {
    events.push(`${data} begins`)
    await sleep(5_000)
    events.push(`${data} ends`)
  }
  queue.work(run, { concurrency: 10 })
  await send(job('old'))
  await sleep(1_000)
  await send({ ...job('new', { '##after': 'true' }), id: 'old', action: 'replace' })
  await sleep(12_000)
  assert.deepEqual(events, ['old begins', 'old ends', 'new begins', 'new ends'])
})
