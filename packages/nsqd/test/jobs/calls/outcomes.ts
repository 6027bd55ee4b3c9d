// Each outcome of each job call, as one script that any setup must pass.

import assert from 'node:assert/strict'

import type { JobAnswer, JobReply } from '@tsq/protocol'

export interface Setup {
  readonly topic: string
  /** Sends a request to any node, and resolves to the text of its successful response. */
  send(line: string, body?: string): Promise<string>
  /** Lets the nodes work for a moment. */
  pause(): Promise<void>
}

export const SETTINGS = { max_attempts: 5, keep_finished: '1h' }
const HEADERS = '{"name":"mail","big":12345678901234567890,"exact":1.10}'

export class Client {
  readonly #setup: Setup

  constructor(setup: Setup) {
    this.#setup = setup
  }

  async reply(op: string, fields: object = {}): Promise<JobReply> {
    const calls = [{ op, topic: this.#setup.topic, channel: 'c', ...fields }]
    const text = await this.#setup.send('POST /calls', JSON.stringify({ calls }))
    return (JSON.parse(text) as { replies: JobReply[] }).replies[0]!
  }

  async answer(op: string, fields: object = {}): Promise<JobAnswer> {
    const reply = await this.reply(op, fields)
    assert.ok(reply.outcome !== 'unknown' && reply.outcome !== 'refused', JSON.stringify(reply))
    return reply
  }

  /** @param expected the outcome, and then the result or the code. */
  async expect(op: string, fields: object, expected: string): Promise<void> {
    const reply = await this.reply(op, fields)
    const word = 'code' in reply ? reply.code : reply.result
    assert.equal(`${reply.outcome} ${word}`, expected, JSON.stringify([op, fields, reply]))
  }

  add(id: string, fields: object = {}): Promise<void> {
    return this.expect('replace', { id, body: `{"id":"${id}"}`, ...fields }, 'done added')
  }

  /** Resolves to the token of the only job that waits. */
  async receive(): Promise<string> {
    for (let tries = 0; tries < 10; tries++) {
      const line = `POST /receive?topic=${this.#setup.topic}&channel=c&wait=1s&lease=10m`
      const { messages } = JSON.parse(await this.#setup.send(line)) as {
        messages: { token: string }[]
      }
      if (messages[0] !== undefined) return messages[0].token
    }
    throw new Error('no job was delivered')
  }

  /** Adds a job, runs it, and waits until its record or dead letter is stored. */
  async end(id: string, how: 'finish' | 'reject'): Promise<void> {
    await this.add(id)
    await this.endWaiting(id, how)
  }

  async endWaiting(id: string, how: 'finish' | 'reject'): Promise<void> {
    const error = how === 'reject' ? '&error=boom' : ''
    await this.#setup.send(`POST /${how}?token=${await this.receive()}${error}`)
    for (let tries = 0; tries < 100; tries++) {
      const { job } = await this.answer('find', { id })
      if ((job?.finished ?? job?.died) !== undefined) return
      await this.#setup.pause()
    }
    throw new Error(`job ${id} has not ended`)
  }
}

/** @param setup has a new queue with {@link SETTINGS}, whose channel is `c`. */
export async function checkOutcomes(setup: Setup): Promise<void> {
  const client = new Client(setup)
  await client.end('finished', 'finish')
  await client.end('dead', 'reject')
  await client.add('running')
  await client.receive()
  await client.add('delayed', { delay_ms: 3_000_000, key: 'k', headers_json: HEADERS })
  await checkChanges(client)
  await client.add('waiting')
  await checkUnchanged(client)
  await checkViews(client)
  await checkLists(client)
  await checkRefusals(client)
  await checkReplacedRun(client)
}

/** Leaves no job pending or dead. */
async function checkChanges(client: Client): Promise<void> {
  const twice = async (op: string, id: string, result: string): Promise<void> => {
    await client.expect(op, { id, token: `${op}-1` }, `done ${result}`)
    await client.expect(op, { id, token: `${op}-1` }, `done ${result}`)
  }
  await client.add('a', { delay_ms: 3_000_000 })
  await client.expect('cancel', { id: 'a', dry_run: true }, 'done cancelled')
  await twice('promote', 'a', 'promoted')
  await client.expect('promote', { id: 'a', token: 'other' }, 'unchanged waiting')
  await twice('cancel', 'a', 'cancelled')
  assert.equal((await client.answer('find', { id: 'a' })).job?.state, 'cancelled')
  assert.equal((await client.answer('cancel', { id: 'a', token: 'other' })).result, 'not_found')

  await client.end('a', 'reject')
  await twice('retry', 'a', 'retried')
  await client.expect('find', { id: 'a' }, 'unchanged waiting')
  // The first cancellation's token must not remove the job that has its id now.
  await client.expect('cancel', { id: 'a', token: 'cancel-1' }, 'done cancelled')
  await client.endWaiting('a', 'finish')
  await twice('rerun', 'a', 'added')
  await client.endWaiting('a', 'reject')
  await twice('drop', 'a', 'dropped')
  assert.equal((await client.answer('drop', { id: 'a', token: 'other' })).result, 'not_found')

  await client.add('b')
  const { message_id: first } = (await client.answer('find', { id: 'b' })).job!
  const update = { id: 'b', body: '2', if_id: first, token: 'update' }
  await client.expect('replace', update, 'done replaced')
  await client.expect('replace', update, 'done replaced')
  await client.expect('replace', { ...update, token: 'other' }, 'unchanged changed')
  const { message_id: second } = (await client.answer('find', { id: 'b' })).job!
  await client.expect('find', { publish_id: second }, 'absent not_found')
  await client.expect('cancel', { id: second }, 'done cancelled')
}

async function checkUnchanged(client: Client): Promise<void> {
  const applies = {
    find: [],
    cancel: ['waiting', 'delayed'],
    promote: ['delayed'],
    retry: ['dead'],
    rerun: ['finished'],
    drop: ['dead'],
  }
  for (const [op, states] of Object.entries<string[]>(applies)) {
    for (const id of ['waiting', 'delayed', 'running', 'dead', 'finished'])
      if (!states.includes(id)) await client.expect(op, { id }, `unchanged ${id}`)
    for (const id of ['nobody', 'ffffffffffffffff'])
      await client.expect(op, { id }, 'absent not_found')
  }
}

async function checkViews(client: Client): Promise<void> {
  const jobOf = async (id: string, fields: object = { max_bytes: 99, headers: true }) =>
    (await client.answer('find', { id, ...fields })).job!
  const delayed = await jobOf('delayed')
  assert.deepEqual(
    [delayed.id, delayed.body, delayed.name, delayed.key, delayed.attempts, delayed.stored],
    ['delayed', '{"id":"delayed"}', 'mail', 'k', 0, true],
  )
  assert.ok(delayed.headers_json!.includes('"big":12345678901234567890'), delayed.headers_json)
  assert.ok(Math.abs(delayed.due! - delayed.added! - 3_000_000) < 1_000)
  assert.equal((await jobOf(delayed.message_id)).state, 'delayed')
  const short = await jobOf('delayed', { max_bytes: 3 })
  assert.deepEqual([short.body, short.body_base64, short.body_bytes], [undefined, btoa('{"i'), 16])
  const bare = await jobOf('delayed', {})
  assert.deepEqual([bare.body, bare.name, bare.key], [undefined, undefined, undefined])

  const dead = await jobOf('dead')
  assert.deepEqual([dead.body, dead.why, dead.error], ['{"id":"dead"}', 'rejected', 'boom'])
  assert.ok(dead.added! <= dead.died!)
  const finished = await jobOf('finished')
  assert.deepEqual([finished.outcome, finished.attempts], ['completed', 1])
  assert.ok(finished.added! <= finished.finished!)
  const { jobs } = await client.answer('find', { id: 'running', channel: undefined })
  assert.deepEqual(
    jobs!.map(({ channel, state }) => [channel, state]),
    [['c', 'running']],
  )
  assert.ok((await client.answer('counts')).records_since! <= finished.finished!)
}

async function checkLists(client: Client): Promise<void> {
  const { finished, ...counts } = (await client.answer('counts')).counts!
  assert.deepEqual(counts, { waiting: 1, delayed: 1, running: 1, dead: 1, paused: false })
  const idsOf = async (fields: object): Promise<string[]> => {
    const ids: string[] = []
    let after: string | undefined
    do {
      const { page } = await client.answer('list', { limit: 2, after, ...fields })
      assert.deepEqual([page!.complete, page!.warnings], [true, []])
      ids.push(...page!.jobs.map(({ id }) => id))
      after = page!.next
    } while (after !== undefined)
    return ids
  }
  assert.deepEqual(await idsOf({}), ['running', 'delayed', 'waiting'])
  for (const state of ['waiting', 'delayed', 'running', 'dead'])
    assert.deepEqual(await idsOf({ state }), [state])
  assert.deepEqual(await idsOf({ name: 'mail' }), ['delayed'])
  assert.deepEqual(await idsOf({ where: 'json:/id=waiting' }), ['waiting'])
  const records = await idsOf({ state: 'finished' })
  assert.deepEqual([records.length, records.at(-1)], [finished, 'finished'])
}

async function checkRefusals(client: Client): Promise<void> {
  for (const op of ['find', 'cancel', 'promote', 'retry', 'rerun', 'drop', 'counts', 'list']) {
    const id = op === 'counts' || op === 'list' ? undefined : 'nobody'
    await client.expect(op, { id, topic: 'nowhere' }, 'refused TOPIC_NOT_FOUND')
    await client.expect(op, { id, channel: 'nowhere' }, 'refused CHANNEL_NOT_FOUND')
  }
  const job = { id: 'x', body: 'x' }
  for (const [fields, code] of [
    [{ topic: 'nowhere' }, 'TOPIC_NOT_FOUND'],
    [{ channel: 'nowhere' }, 'CHANNEL_NOT_FOUND'],
    [{ body: '' }, 'MSG_EMPTY'],
    [{ delay_ms: 2 ** 50 }, 'INVALID_DEFER'],
    [{ headers_json: '{"##cancel":"1"}' }, 'INVALID_HEADER'],
  ] as const)
    await client.expect('replace', { ...job, ...fields }, `refused ${code}`)
  await client.expect('find', { id: 'x' }, 'absent not_found')
}

async function checkReplacedRun(client: Client): Promise<void> {
  await client.expect('replace', { id: 'running', body: '2' }, 'done replaced')
  const { job } = await client.answer('find', { id: 'running', max_bytes: 99 })
  assert.deepEqual(
    [job!.body, job!.running?.state, job!.running?.body],
    ['2', 'running', '{"id":"running"}'],
  )
  for (let attempt = 0; attempt < 2; attempt++)
    await client.expect('cancel', { id: 'running', token: 'late' }, 'done running')
  await client.expect('find', { id: 'running' }, 'unchanged running')
}
