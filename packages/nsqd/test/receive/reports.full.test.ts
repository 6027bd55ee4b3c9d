// Results, progress and stops on the routes for HTTP consumers.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import type { JobView } from '@tsq/protocol'

import { post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const QUEUE = { topic: 't', channel: 'c' }

interface Reply {
  readonly status: number
  readonly message?: string
  readonly messages: readonly { token: string }[]
  readonly results: readonly { outcome: string; stop?: true; result_error?: string }[]
  readonly replies: readonly { result: string; job: JobView }[]
  readonly keeps_results?: true
  readonly max_attempts?: number
}

/** Receives one job for each id. */
async function withJobs(t: TestContext, ids: readonly string[], keepsResults = true) {
  const nsqd = await runNsqd(t)
  const send = async (path: string, body: object, method = 'POST'): Promise<Reply> => {
    const response = await fetch(`http://${nsqd.httpAddress}${path}`, {
      method,
      headers: { 'x-tsq-worker': 'one' },
      body: JSON.stringify(body),
    })
    return { ...((await response.json()) as Reply), status: response.status }
  }
  const settings = { keep_results: keepsResults, max_attempts: 3 }
  await send('/channel/declare?topic=t&channel=c&queue=true', { settings }, 'PUT')
  for (const id of ids) await post(nsqd, `/pub?topic=t&id=${id}`, '{}')
  const received = await send('/receive', { ...QUEUE, max: ids.length })
  const ask = async (op: string, id: string, fields: object) =>
    (await send('/calls', { calls: [{ op, id, ...QUEUE, ...fields }] })).replies[0]!
  const find = async (id: string) => (await ask('find', id, { max_bytes: 10 })).job
  return { send, ask, find, received, tokens: received.messages.map(({ token }) => token) }
}

test('each token of a finish has its own result, and a bad one still finishes its job', async (t) => {
  const ids = ['value', 'empty', 'failed', 'invalid', 'large', 'plain', 'carried', 'shared']
  const { send, find, received, tokens } = await withJobs(t, ids)
  assert.deepEqual([received.keeps_results, received.max_attempts], [true, 3])
  const { results } = await send('/finish', {
    tokens: [
      { token: tokens[0], result_json: '{"id":12345678901234567890}' },
      { token: tokens[1], result_json: '' },
      { token: tokens[2], result_error: 'no JSON' },
      { token: tokens[3], result_json: '{' },
      { token: tokens[4], result_json: JSON.stringify('x'.repeat(2 ** 20)) },
      tokens[5],
    ],
  })
  assert.ok(results.every(({ outcome }) => outcome === 'ok'))
  assert.deepEqual(
    results.map((one) => 'result_error' in one),
    [false, false, false, true, true, false],
  )
  await send('/receive', { ...QUEUE, wait: '0', finish: [{ token: tokens[6], result_json: '6' }] })
  await send('/finish', { token: tokens[7], result_json: '7' })
  const repeat = await send('/finish', { token: tokens[7], result_json: '8' })
  assert.equal(repeat.results[0]!.outcome, 'lost')
  const jobs = await Promise.all(ids.map(find))
  assert.ok(jobs.every(({ state }) => state === 'finished'))
  assert.deepEqual(
    jobs.map((job) => job.result_json ?? job.result_error?.slice(0, 14)),
    [
      '{"id":12345678901234567890}',
      '',
      'no JSON',
      'the result is ',
      'the result has',
      undefined,
      '6',
      '7',
    ],
  )
})

test('a channel without keep_results asks for no result, and stores none', async (t) => {
  const { send, find, received, tokens } = await withJobs(t, ['a'], false)
  assert.equal(received.keeps_results, undefined)
  await send('/finish', { token: tokens[0], result_json: '1' })
  const job = await find('a')
  assert.deepEqual([job.state, job.result_json], ['finished', undefined])
})

test('progress belongs to one run, and an invalid one changes nothing', async (t) => {
  const { send, find, tokens } = await withJobs(t, ['a', 'b'])
  const [a, b] = tokens.map((token, i) => ({ token, progress_json: `${i}` }))
  assert.equal((await send('/progress', { tokens: [a, b] })).status, 200)
  for (const bad of [tokens[1], { ...b, progress_json: '{' }, { ...b, result_json: '1' }]) {
    const { status } = await send('/progress', { tokens: [{ ...a, progress_json: '9' }, bad] })
    assert.equal(status, 400)
  }
  assert.deepEqual([(await find('a')).progress_json, (await find('b')).progress_json], ['0', '1'])
  await send('/postpone', { token: tokens[0] })
  await send('/receive', QUEUE)
  assert.equal((await send('/progress', a!)).results[0]!.outcome, 'lost')
  assert.equal((await find('a')).progress_json, undefined)
})

test('a renewal tells of a stop, after which only a finish completes the job', async (t) => {
  const ids = ['failed', 'finished', 'other']
  const { send, ask, find, tokens } = await withJobs(t, ids)
  for (const id of ids.slice(0, 2))
    assert.equal((await ask('cancel', id, { running: true })).result, 'stopping')
  const { results } = await send('/extend', { tokens })
  assert.deepEqual(
    results.map(({ outcome, stop }) => `${outcome} ${stop}`),
    ['ok true', 'ok true', 'ok undefined'],
  )
  await send('/requeue', { token: tokens[0], error: 'stopped' })
  await send('/finish', { token: tokens[1], result_json: '1' })
  const states = (await Promise.all(ids.map(find))).map(({ state }) => state)
  assert.deepEqual(states, ['cancelled', 'finished', 'running'])
})
