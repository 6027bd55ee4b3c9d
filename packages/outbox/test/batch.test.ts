import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { type Body, IdTakenError, type PublishOptions, ServerError } from '@tsq/client'
import * as fc from '@tsq/testing/fast-check'

import { type BatchOptions, publishBatch } from '../src/relay/batch.ts'
import { Limits } from '../src/relay/limits.ts'
import type { Row } from '../src/sql/table.ts'

function optionsWith(signal = new AbortController().signal): BatchOptions {
  return { maxMessageBytes: 999, limits: new Limits(), stopping: signal, abandoning: signal }
}

const plan = fc.record({
  topic: fc.constantFrom('a', 'b'),
  key: fc.constantFrom('x', 'y', null),
  body: fc.constantFrom('OK', 'OK', 'OK', 'E_BAD_MESSAGE', 'E_PUB_FAILED', 'E_UNAUTHORIZED'),
  turns: fc.nat(3),
})

test('every replacement waits for the run of the job that it replaces', async () => {
  const rows = ['##replace', '##once'].map((header, i) => ({
    topic: 't',
    key: null,
    body: '1',
    seq: `${i}`,
    id: `${i}`,
    size: 1,
    bytes: null,
    headers: { [header]: '"token"' },
    delayMs: null,
  }))
  const sent: string[] = []
  const publish = async (_topic: string, _body: Body, options?: PublishOptions): Promise<void> =>
    void sent.push(Object.keys(options!.headers!).join())
  await publishBatch({ publish }, rows, optionsWith())
  assert.deepEqual(sent.toSorted(), ['##once', '##replace,##after'])
})

test('a row whose id is taken is set aside, and the later rows of its key are published', async () => {
  const rows = [0, 1, 2].map((i) => rowOf(i, { key: 'k' }))
  const publish = async (_topic: string, _body: Body, options?: PublishOptions): Promise<void> => {
    if (options!.id === rows[1]!.id)
      throw new IdTakenError({ ids: [rows[1]!.id], indexes: [0], count: 1 }, 'message', '')
  }
  const { published, invalid, refused } = await publishBatch({ publish }, rows, optionsWith())
  assert.deepEqual([published, refused.size], [[rows[0], rows[2]], 0])
  assert.deepEqual(
    invalid.map(({ row }) => row),
    [rows[1]],
  )
  assert.match(invalid[0]!.reason, /^ID_TAKEN: .*##skip_if_taken.*##replace.*##reuse/)
})

test('a row is sent only after the earlier rows of its key are stored or set aside', async () => {
  await fc.assert(
    fc.property(fc.array(plan, { maxLength: 20 }), async (plans) => {
      const rows = plans.map((one, i) => ({
        ...one,
        seq: `${i}`,
        id: `${i}`,
        size: 1,
        bytes: null,
        headers: null,
        delayMs: null,
      }))
      const settled = new Set<object>()
      const overtaking: object[] = []
      const publish = async (
        _topic: string,
        _body: unknown,
        options?: { id?: string | undefined },
      ) => {
        const row = rows[Number(options!.id)]!
        const earlier = rows
          .slice(0, Number(row.id))
          .filter(({ topic, key }) => topic === row.topic && key === row.key && key !== null)
        if (!earlier.every((one) => settled.has(one))) overtaking.push(row)
        for (let i = 0; i < row.turns; i++) await turn()
        if (row.body === 'OK' || row.body === 'E_BAD_MESSAGE') settled.add(row)
        if (row.body !== 'OK') throw new ServerError(row.body)
      }
      const result = await publishBatch({ publish }, rows, optionsWith())
      assert.deepEqual(overtaking, [])
      assert.ok(result.published.every(({ body }) => body === 'OK'))
      assert.ok(result.invalid.every(({ row }) => row.body === 'E_BAD_MESSAGE'))
      assert.equal(result.published.length + result.invalid.length, settled.size)
      // One topic's refusal holds back no other.
      assert.ok(rows.every((row) => settled.has(row) || result.refused.has(row.topic)))
    }),
  )
})

function rowOf(n: number, fields: Partial<Row> = {}): Row {
  const absent = { key: null, bytes: null, headers: null, delayMs: null }
  return { seq: `${n}`, id: `${n}`, topic: 'mail', body: 'OK', size: 2, ...absent, ...fields }
}

const TOO_LONG = 'E_INVALID header ##defer 9000 out of range 0-1000'
const refusals: [string, (n: number) => Partial<Row>, number][] = [
  ['distant rows', () => ({ body: TOO_LONG, delayMs: 9_000 }), 0],
  ['distant rows of many topics', (n) => ({ body: TOO_LONG, delayMs: 9_000, topic: `t${n}` }), 0],
  ['large rows', () => ({ body: 'E_BAD_MESSAGE PUB message too big 60 > 30', size: 41 }), 100],
  ['rows of a forbidden topic', () => ({ body: 'E_UNAUTHORIZED', topic: 't' }), 0],
]
for (const [name, fieldsOf, setAside] of refusals) {
  test(`100 ${name} cost one refusal`, async () => {
    let refused = 0
    let previous = Promise.resolve()
    const publish = async (_topic: string, body: Body, options?: PublishOptions) => {
      await (previous = previous.then(() => turn()))
      options!.signal!.throwIfAborted()
      if (body === 'OK') return
      refused++
      throw new ServerError(body as string)
    }
    const good = [rowOf(100), rowOf(101, { delayMs: 1_000 })]
    const bad = Array.from({ length: 100 }, (_, n) => rowOf(n, fieldsOf(n)))
    const result = await publishBatch({ publish }, [...bad, ...good], optionsWith())
    assert.deepEqual([refused, result.published, result.invalid.length], [1, good, setAside])
  })
}

async function neverAnswer(_topic: string, _body: Body, options?: PublishOptions): Promise<void> {
  await once(options!.signal!, 'abort')
  options!.signal!.throwIfAborted()
}

test('an abandoned batch ends without a response, and leaves its rows in the outbox', async () => {
  const closing = new AbortController()
  const rows = [rowOf(0), rowOf(1, { size: 0 })]
  const batch = publishBatch({ publish: neverAnswer }, rows, optionsWith(closing.signal))
  closing.abort()
  const { published, invalid, refused } = await batch
  assert.deepEqual([published, invalid, refused.size], [[], [], 0])
})

test('rows wait in the outbox while their topic has no use for their keys', async () => {
  const refusal = new ServerError('E_BAD_MESSAGE PUB_EXT the key orders nothing, because …')
  const rows = [rowOf(1, { key: 'k' }), rowOf(2, { key: 'k' })]
  const result = await publishBatch({ publish: () => Promise.reject(refusal) }, rows, optionsWith())
  assert.deepEqual([result.published, result.invalid], [[], []])
  assert.deepEqual([...result.refused.values()], [refusal])
})
