// Which calls share a request, with a transport that the test answers.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { type CallsRequest, type JobCall, MAX_SHARED_REQUEST_BYTES } from '@tsq/protocol'

import type { Transport } from '../../src/api/transport.ts'
import { SharedRequests } from '../../src/calls/shared-requests.ts'

const QUEUE = { topic: 'mail', channel: 'workers' }
const ABSENT = { outcome: 'absent', scope: 'cluster', result: 'not_found' }

function setUp() {
  const sent: { summary: string; bytes: number; reply(replies: unknown): void }[] = []
  const request: Transport['request'] = (node, { body }) =>
    new Promise((resolve) => {
      const { calls } = JSON.parse(body!) as CallsRequest
      const summary = [node, ...calls.map((call) => ('id' in call ? call.id : call.op))].join(' ')
      sent.push({
        summary,
        bytes: Buffer.byteLength(body!),
        reply: (replies) => resolve({ replies }),
      })
    })
  const requests = new SharedRequests({ request } as Transport)
  const send = (call: Partial<JobCall>, node = 'a') =>
    requests.send(node, { ...QUEUE, ...call } as JobCall, '')
  return { sent, send, summaries: () => sent.map(({ summary }) => summary) }
}

test('a lone call leaves before the next turn, and simultaneous calls of one kind share a request', async () => {
  const { send, summaries } = setUp()
  void send({ op: 'find', id: 'f1' })
  void send({ op: 'cancel', id: 'c1' })
  void send({ op: 'counts', topic: 'billing' })
  void send({ op: 'list' })
  void send({ op: 'list' })
  void send({ op: 'promote', id: 'p1' })
  void send({ op: 'find', id: 'f2' }, 'b')
  await new Promise((resolve) => process.nextTick(resolve))
  assert.deepEqual(summaries(), ['a f1 counts', 'a c1 p1', 'a list', 'a list', 'b f2'])
})

test('each call gets its own reply, and a slow one is repeated apart from new calls', async () => {
  const { sent, send, summaries } = setUp()
  const [slow, refused, quick] = ['slow', 'refused', 'quick'].map((id) => send({ op: 'drop', id }))
  await nextTurn()
  const refusal = { outcome: 'refused', status: 403, code: 'UNAUTHORIZED' }
  sent[0]!.reply([{ outcome: 'again' }, refusal, ABSENT])
  assert.deepEqual([await refused, await quick], [refusal, ABSENT])
  void send({ op: 'drop', id: 'new' })
  await nextTurn()
  assert.deepEqual(summaries().slice(1), ['a slow', 'a new'])
  sent[1]!.reply([ABSENT])
  assert.deepEqual(await slow, ABSENT)
})

test('a request keeps to the limits on its calls and its size', async () => {
  const { sent, send } = setUp()
  for (let i = 0; i < 300; i++) void send({ op: 'counts' })
  for (let i = 0; i < 10; i++) void send({ op: 'replace', id: 'r', body: '€'.repeat(20_000) })
  await nextTurn()
  assert.deepEqual(
    sent.map(({ summary }) => summary.split(' ').length - 1),
    [256, 44, 4, 4, 2],
  )
  assert.ok(sent.every(({ bytes }) => bytes <= MAX_SHARED_REQUEST_BYTES))
})

test('a response without one reply for each call fails the calls', async () => {
  for (const replies of [undefined, [], [null], [{}], [{ outcome: 'again' }], [ABSENT, ABSENT]]) {
    const { sent, send } = setUp()
    const call = send({ op: 'counts' })
    await nextTurn()
    sent[0]!.reply(replies)
    await assert.rejects(call, /invalid response from a/)
  }
})

test('many reads of an idle process leave in two requests, and changes in one', async () => {
  for (const [op, sizes] of [
    ['find', [8, 8]],
    ['cancel', [16]],
  ] as const) {
    const { send, summaries } = setUp()
    for (let i = 0; i < 16; i++) void send({ op, id: `${i}` })
    await nextTurn()
    assert.deepEqual(
      summaries().map((one) => one.split(' ').length - 1),
      sizes,
    )
  }
})
