// Each thing that can happen to a run after its stop is confirmed. The job must never run again.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { QUEUE } from '../changes/world.ts'
import { restoredCopyOf } from './restoring.ts'
import { Partitioned, type Stage, STAGES, startJob } from './stages.ts'

const STOP = { op: 'cancel', id: 'a', running: true, token: 'once' }
const LEASE = '20s'
/** Until the lease has ended, also after a restart, and any retry is due. */
const OVER_MS = 90_000

interface Event {
  readonly settings?: object
  /** What a wait is told, if that is not `cancelled`. */
  readonly answer?: string
  readonly happen: (stage: Stage, token: string) => unknown
}

const post = ({ client }: Stage, line: string): Promise<unknown> => client.must(`POST ${line}`)

const EVENTS: Record<string, Event> = {
  'its handler fails': { happen: ({ client }, token) => client.respond('requeue', token) },
  'its handler gives up': { happen: ({ client }, token) => client.respond('reject', token) },
  'its last attempt fails': {
    settings: { max_attempts: 1 },
    happen: ({ client }, token) => client.respond('requeue', token),
  },
  'its handler completes first': {
    answer: '1',
    happen: ({ client }, token) => client.respond('finish', token, { result_json: '1' }),
  },
  'its worker is lost': { happen: () => undefined },
  'nsqd is killed': { happen: (stage) => stage.crash('kill') },
  'the power fails': { happen: (stage) => stage.crash('power cut') },
  'the power fails as its handler does': {
    async happen(stage, token) {
      await stage.client.respond('requeue', token)
      stage.crash('power cut')
    },
  },
  'later checkpoints have only other changes, and the power fails': {
    async happen(stage) {
      for (const id of ['b', 'c', 'd']) {
        await stage.client.must(`POST /pub?topic=q&id=${id}`, {})
        assert.deepEqual(await stage.client.work('1'), [id])
      }
      stage.crash('power cut')
    },
  },
  'its channel seeks back': {
    answer: 'unknown',
    happen: (stage) => post(stage, `/channel/seek?${QUEUE}&to=beginning`),
  },
  'its channel seeks back, and again after a power cut': {
    answer: 'unknown',
    async happen(stage) {
      await post(stage, `/channel/seek?${QUEUE}&to=beginning`)
      stage.crash('power cut')
      await stage.timeline.pass(30_000)
      await post(stage, `/channel/seek?${QUEUE}&to=beginning`)
    },
  },
  'its channel is emptied, and seeks back': {
    answer: 'unknown',
    async happen(stage) {
      await post(stage, `/channel/empty?${QUEUE}`)
      await post(stage, `/channel/seek?${QUEUE}&to=beginning`)
    },
  },
  'its channel is copied': {
    async happen(stage) {
      await post(stage, '/channel/create?topic=q&channel=copy&from=channel:c')
      assert.deepEqual(await stage.client.work('1', 'topic=q&channel=copy'), [])
    },
  },
}

async function stopJob(stage: Stage, query?: string): Promise<string> {
  const token = await startJob(stage, LEASE, query)
  // So that the stop is the only change that its checkpoint has.
  await stage.timeline.pass(3_000)
  const { outcome, result } = await stage.client.call(STOP)
  assert.deepEqual([outcome, result], ['done', 'stopping'])
  return token
}

async function expectNoRun({ client, timeline }: Stage, answer = 'cancelled'): Promise<void> {
  await timeline.pass(OVER_MS)
  assert.equal(await timeline.wait(client.result('a'), 3_000), answer)
  assert.deepEqual(await client.work('2'), [])
}

for (const [where, kind] of Object.entries(STAGES)) {
  for (const [what, { settings, answer, happen }] of Object.entries(EVENTS)) {
    test(`${where}: a stopped job does not run again when ${what}`, async () => {
      const stage = await kind.start(SEED, { retain_for: '1d', dedupe_for: '1h', ...settings })
      await happen(stage, await stopJob(stage))
      await expectNoRun(stage, answer)
      const { outcome, result } = await stage.client.call(STOP)
      assert.deepEqual([outcome, result], ['done', 'stopping'])
    })
  }

  test(`${where}: the next job of a stopped run's key or id waits for that run, also after a crash`, async () => {
    const stage = await kind.start(SEED, { order_by: 'key' })
    const { client } = stage
    const token = await stopJob(stage, '&key=k')
    await client.respond('extend?lease=10m', token)
    await client.must('POST /pub?topic=q&id=b&key=k', {})
    await client.call({ op: 'replace', id: 'a', key: 'k', body: 'next', after_run: true })
    assert.deepEqual(await client.work('1'), [])
    stage.crash('power cut')
    assert.equal((await client.respond('extend', token)).stop, true)
    assert.deepEqual(await client.work('1'), [])
    await client.respond('requeue', token)
    const next = [...(await client.work('1')), ...(await client.work('1'))]
    assert.deepEqual(next.toSorted(), ['a', 'b'])
    assert.equal(await client.answerOf(client.result('a')), '1')
  })

  test(`${where}: a stop that is repeated before it is confirmed gets the same reply`, async () => {
    const stage = await kind.start(SEED)
    const { client, timeline } = stage
    const token = await startJob(stage)
    const requests = [
      client.attempt(STOP),
      client.request('POST /requeue', { tokens: [token] }),
      ...[0, 1, 2, 3, 4, 6].map(
        (ms) => new Promise((resolve) => timeline.after(ms, () => resolve(client.attempt(STOP)))),
      ),
    ]
    const [first, , ...others] = await timeline.wait(Promise.all(requests))
    for (const reply of [first, ...others])
      assert.equal((reply as { result: string }).result, 'stopping')
  })

  test(`${where}: a repeated stop leaves a later job with the id alone`, async () => {
    const stage = await kind.start(SEED)
    await stage.client.respond('requeue', await stopJob(stage))
    stage.crash('power cut')
    const token = await startJob(stage)
    assert.equal((await stage.client.call(STOP)).result, 'stopping')
    assert.equal((await stage.client.respond('extend', token)).stop, undefined)
  })
}

test('a stopped job does not run again when the partition count changes', async () => {
  const stage = await Partitioned.start(SEED)
  await stopJob(stage)
  await stage.client.must('PUT /topic/settings?topic=q', { partitions: 4 })
  await expectNoRun(stage)
})

test('a stopped job does not run again when its node is drained', async () => {
  const stage = await Partitioned.start(SEED)
  await stopJob(stage)
  await stage.world.must(stage.world.holder, 'POST /drain')
  await expectNoRun(stage)
})

test('a stopped job does not run again in a cluster that is restored from a backup', async () => {
  const stage = await Partitioned.start(SEED)
  await stopJob(stage)
  await expectNoRun(await restoredCopyOf(stage))
})
