// A result follows the body in its finished record, and must stay apart from it wherever the record goes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MAX_RESULT_BYTES } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { restoredCopyOf } from './restoring.ts'
import { clientOf, OneNode, Partitioned, type Stage, STAGES, startJob } from './stages.ts'

const RECORDS = 'topic=q.c._tsq_finished&channel=kept'
const BODY = '{"n":1}'
const RESULT = '{"größe":"✓"}'

async function finishJob(stage: Stage): Promise<void> {
  await stage.client.respond('finish', await startJob(stage), { result_json: RESULT })
}

async function expectRecord({ client }: Stage): Promise<void> {
  const job = await client.find('a')
  assert.deepEqual([job?.body, job?.body_bytes, job?.result_json], [BODY, BODY.length, RESULT])
}

for (const [where, kind] of Object.entries(STAGES)) {
  test(`${where}: a rerun has the job's body, and not its result`, async () => {
    const stage = await kind.start(SEED)
    const { client } = stage
    await finishJob(stage)
    await expectRecord(stage)
    await client.call({ op: 'rerun', id: 'a' })
    const job = await client.find('a')
    assert.deepEqual([job?.state, job?.body, job?.result_json], ['waiting', BODY, undefined])
    const [again] = await client.receive()
    assert.ok(!Object.keys(again!.headers).some((name) => name.startsWith('##finished')))
    await client.respond('finish', again!.token)
    assert.equal(await client.answerOf(client.result('a')), 'no_result')
  })

  test(`${where}: the largest body and the largest result outlast a crash together`, async () => {
    const stage = await kind.start(SEED)
    const { client } = stage
    const body = 'b'.repeat(1024 * 1024 - 100)
    // Each of these characters doubles when the result is passed on as a JSON string.
    const result = JSON.stringify('"'.repeat(MAX_RESULT_BYTES / 2 - 1))
    assert.equal(result.length, MAX_RESULT_BYTES)
    await client.call({ op: 'replace', id: 'a', body })
    // The simulated NATS carries 4 KiB at a time, which is too slow for a megabyte from another node.
    const near = () =>
      stage instanceof Partitioned ? clientOf(stage.world, stage.world.holder) : client
    const [job] = await near().receive()
    await client.respond('finish', job!.token, { result_json: result })
    stage.crash('power cut')
    await stage.timeline.pass(60_000)
    const answer = await client.answerOf(near().result('a'))
    assert.ok(answer === result, answer.slice(0, 100))
    assert.equal((await client.find('a'))!.body_bytes, body.length)
  })
}

test('what shows the messages of the topic of records shows no result in a body', async () => {
  const stage = await OneNode.start(SEED)
  await finishJob(stage)
  type Page = { messages: { id: string; body_base64: string }[] }
  const { messages } = await stage.client.must<Page>(`GET /peek?${RECORDS}`)
  assert.deepEqual(
    messages.map((one) => atob(one.body_base64)),
    [BODY],
  )
  const names = { topic: 'q.c._tsq_finished', channel: 'kept', max_bytes: 100 }
  const { job } = await stage.client.call({ op: 'find', ...names, message_id: messages[0]!.id })
  assert.equal(job!.body, BODY)
  const { logs } = await stage.client.must<{ logs: Page[] }>(`GET /channel/messages?${RECORDS}`)
  assert.equal(atob(logs[0]!.messages[0]!.body_base64), BODY)
})

test('a result outlasts the compaction of its shard, a failover, and a backup and its restore', async () => {
  const stage = await Partitioned.start(SEED)
  const { client, timeline, world } = stage
  await finishJob(stage)
  const streams = [...world.cluster.nats.shards.byName.values()]
  const written = streams.map(({ last }) => last)
  const isCompacted = (): boolean => streams.some(({ first }, i) => first > written[i]!)
  await client.must('PUT /channel/declare?topic=noise&channel=c', { defaults: { partitions: 12 } })
  for (let round = 0; round < 200 && !isCompacted(); round++) {
    await client.must('POST /pub?topic=noise', { padding: 'x'.repeat(50_000) })
    await client.must('POST /channel/empty?topic=noise&channel=c')
    await timeline.pass(2_000)
  }
  assert.ok(isCompacted())
  stage.crash()
  await expectRecord(stage)
  await expectRecord(await restoredCopyOf(stage))
})
