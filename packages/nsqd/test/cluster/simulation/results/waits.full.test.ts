// Each way in which a job can end, while a caller waits for its result.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { noSpace } from '@tsq/broker/testing'
import { SEED } from '@tsq/testing'

import { QUEUE } from '../changes/world.ts'
import { OneNode, Partitioned, type Stage, STAGES, startJob } from './stages.ts'

interface Ending {
  readonly settings?: object
  /** Made before the job is added. */
  readonly before?: string
  readonly answer: string
  readonly end: (stage: Stage) => Promise<unknown>
}

const post =
  (...lines: string[]) =>
  async ({ client }: Stage): Promise<void> => {
    for (const line of lines) await client.must(`POST ${line}`)
  }
const respond =
  (action: string, report?: object) =>
  async ({ client }: Stage): Promise<unknown> =>
    client.respond(action, (await client.receive())[0]!.token, report)
const thenWork =
  (...lines: string[]) =>
  async (stage: Stage): Promise<unknown> => {
    for (const line of lines) await post(line)(stage).then(() => stage.timeline.pass(7_000))
    return stage.client.work('1')
  }
const expire = async ({ client, timeline }: Stage): Promise<unknown> =>
  timeline.pass(10_000).then(() => client.work('1'))

const ENDINGS: Record<string, Ending> = {
  finishes: { answer: '1', end: thenWork() },
  'finishes without a value': { answer: '', end: respond('finish', { result_json: '' }) },
  'finishes without a result': { answer: 'no_result', end: respond('finish') },
  'has no JSON': { answer: 'invalid_result', end: respond('finish', { result_json: '{' }) },
  'is rejected': { answer: 'dead', end: respond('reject') },
  'uses its attempts': { settings: { max_attempts: 1 }, answer: 'dead', end: respond('requeue') },
  'is cancelled': {
    answer: 'cancelled',
    end: ({ client }) => client.call({ op: 'cancel', id: 'a' }),
  },
  'is replaced': {
    answer: 'replaced',
    end: ({ client }) => client.call({ op: 'replace', id: 'a', body: 'new' }),
  },
  expires: { settings: { ttl: '5s' }, answer: 'expired', end: expire },
  'expires into the dead letters': {
    settings: { ttl: '5s', when_expired: 'dead_letter' },
    answer: 'dead',
    end: expire,
  },
  'is pushed out by max_depth': {
    settings: { max_depth: 1, when_full: 'drop_oldest' },
    answer: 'unknown',
    end: ({ client }) => client.must('POST /pub?topic=q&id=b', {}),
  },
  'is emptied': { answer: 'unknown', end: post(`/channel/empty?${QUEUE}`) },
  'is sought past': { answer: 'unknown', end: post(`/channel/seek?${QUEUE}&to=end`) },
  'is emptied in its paused topic': {
    before: '/topic/pause?topic=q',
    answer: 'unknown',
    end: post('/topic/empty?topic=q'),
  },
  'is cancelled in its paused topic': {
    before: '/topic/pause?topic=q',
    answer: 'cancelled',
    end: ({ client }) => client.call({ op: 'cancel', id: 'a' }),
  },
  'loses its channel': { answer: 'CHANNEL_NOT_FOUND', end: post(`/channel/delete?${QUEUE}`) },
  'loses its topic': { answer: 'TOPIC_NOT_FOUND', end: post('/topic/delete?topic=q') },
  'outlasts a pause of its topic': {
    before: '/topic/pause?topic=q',
    answer: '1',
    end: thenWork('/topic/unpause?topic=q'),
  },
  'outlasts a pause of its channel': {
    answer: '1',
    end: thenWork(`/channel/pause?${QUEUE}`, `/channel/unpause?${QUEUE}`),
  },
  'outlasts a seek back': { answer: '1', end: thenWork(`/channel/seek?${QUEUE}&to=beginning`) },
}

async function waitForJob(stage: Stage): Promise<{ result: Promise<string> }> {
  await stage.client.must('POST /pub?topic=q&id=a', { n: 1 })
  const result = stage.client.result('a')
  await stage.timeline.pass(500)
  return { result }
}

for (const [where, kind] of Object.entries(STAGES)) {
  for (const [what, { settings, before, answer, end }] of Object.entries(ENDINGS)) {
    test(`${where}: a wait ends truly when its job ${what}`, async () => {
      const stage = await kind.start(SEED, settings)
      if (before !== undefined) await post(before)(stage)
      const { result } = await waitForJob(stage)
      await end(stage)
      assert.equal(await stage.timeline.wait(result, 3_000), answer)
    })
  }

  test(`${where}: a stale run changes neither the progress nor the result`, async () => {
    const { client, timeline } = await kind.start(SEED)
    await client.must('POST /pub?topic=q&id=a', {})
    const [stale] = await client.receive('5s')
    await client.respond('progress', stale!.token, { progress_json: '"stale"' })
    assert.equal((await client.find('a'))!.progress_json, '"stale"')
    await timeline.pass(60_000)
    const [current] = await client.receive()
    assert.equal((await client.find('a'))!.progress_json, undefined)
    await client.respond('progress', current!.token, { progress_json: '"current"' })
    await client.respond('progress', stale!.token, { progress_json: '"stale"' })
    await client.respond('finish', stale!.token, { result_json: '"stale"' })
    assert.equal((await client.find('a'))!.progress_json, '"current"')
    await client.respond('finish', current!.token, { result_json: '"current"' })
    await client.respond('finish', current!.token, { result_json: '"repeated"' })
    assert.equal(await client.answerOf(client.result('a')), '"current"')
  })
}

test('a wait outlasts a change of the partition count', async () => {
  const stage = await Partitioned.start(SEED)
  const { result } = await waitForJob(stage)
  await stage.client.must('PUT /topic/settings?topic=q', { partitions: 4 })
  await thenWork()(stage)
  assert.equal(await stage.timeline.wait(result, 3_000), '1')
})

test('a wait outlasts a drain of the node that has its job', async () => {
  const stage = await Partitioned.start(SEED)
  const { result } = await waitForJob(stage)
  await stage.world.must(stage.world.holder, 'POST /drain')
  await stage.timeline.pass(20_000)
  await thenWork()(stage)
  assert.equal(await stage.timeline.wait(result, 3_000), '1')
})

test('a wait gets a result that only the replica stream has taken, because the disk is full', async () => {
  const stage = await Partitioned.start(SEED)
  const { client, world, timeline } = stage
  const token = await startJob(stage)
  const result = client.result('a')
  await timeline.pass(500)
  const repair = world.cluster.diskOf(world.holder.nodeId).fill(0)
  void client.request('POST /finish', { tokens: [{ token, result_json: '1' }] })
  await timeline.pass(10_000)
  repair()
  await client.respond('finish', token, { result_json: '1' })
  await client.work('1')
  assert.equal(await client.answerOf(result), '1')
})

test('one node: a wait ends although the record of its job cannot be written', async () => {
  const stage = await OneNode.start(SEED)
  const token = await startJob(stage)
  const result = stage.client.result('a')
  await stage.timeline.pass(500)
  const { files } = stage.node
  const open = files.open.bind(files)
  files.open = (file, mode) => {
    if (file.includes('_tsq_finished')) throw noSpace()
    return open(file, mode)
  }
  await stage.client.respond('finish', token, { result_json: '1' })
  assert.equal(await stage.timeline.wait(result, 3_000), 'no_result')
})

/** The wait begins while the change is waiting for its sync. */
const UNCONFIRMED: Record<string, (stage: Stage) => Promise<unknown>> = {
  cancellation: ({ client }) => client.attempt({ op: 'cancel', id: 'a' }),
  emptying: ({ client }) => client.request(`POST /channel/empty?${QUEUE}`),
}

for (const [what, change] of Object.entries(UNCONFIRMED)) {
  test(`a wait that begins during a ${what} is told nothing that a power cut undoes`, async () => {
    const stage = await OneNode.start(SEED)
    const { client, timeline } = stage
    await client.must('POST /pub?topic=q&id=a', {})
    await timeline.pass(5_000)
    stage.node.files.delay = (finish) => void stage.node.clock.after(300, finish)
    void change(stage)
    await timeline.pass(20)
    const told = await client.answerOf(client.result('a').finally(() => stage.crash('power cut')))
    assert.deepEqual(await client.work('1'), [], `after the answer ${told}`)
  })
}

test('a result that a restart has found in its record is synced before it is told', async () => {
  const stage = await OneNode.start(SEED)
  const { client, timeline } = stage
  const token = await startJob(stage)
  await timeline.pass(5_000)
  // The process dies while it waits for the sync of the record.
  stage.node.files.delay = () => {}
  void client.request('POST /finish', { tokens: [{ token, result_json: '"first"' }] })
  await timeline.pass(20)
  stage.crash('kill')
  stage.node.files.delay = (finish) => void stage.node.clock.after(300, finish)
  const told = await client.answerOf(client.result('a').finally(() => stage.crash('power cut')))
  assert.equal(told, '"first"')
  assert.equal((await client.find('a'))!.result_json, told)
})
