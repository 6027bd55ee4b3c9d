import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { publishBatch } from '../src/relay/batch.ts'
import { Limits } from '../src/relay/limits.ts'
import { ROUTING_KEY } from '../src/relay/row-order.ts'
import type { Row } from '../src/sql/table.ts'

interface Sent {
  readonly routingKey: unknown
  /** The rows that had no response yet when this one was sent. */
  readonly beside: readonly number[]
}

async function relay(given: readonly Partial<Row>[], pointers: string[], isPartitioned = false) {
  const absent = { key: null, body: '{}', bytes: null, headers: null, delayMs: null }
  const rows = given.map((one, n) => ({
    seq: `${n}`,
    id: `${n}`,
    topic: 't',
    size: 9,
    ...absent,
    ...one,
  }))
  const sent: Sent[] = []
  const inFlight = new Set<number>()
  let isAcknowledged = false
  const publish = async (_topic: string, _body: unknown, options: object = {}) => {
    const { id, [ROUTING_KEY]: routingKey } = options as Record<string | symbol, unknown>
    sent[Number(id)] = { routingKey, beside: [...inFlight] }
    inFlight.add(Number(id))
    await turn()
    inFlight.delete(Number(id))
    isAcknowledged = true
  }
  const { signal } = new AbortController()
  const { published } = await publishBatch({ publish }, rows, {
    maxMessageBytes: 999,
    limits: new Limits(),
    stopping: signal,
    abandoning: signal,
    topics: {
      orderPointersOf: async () => pointers,
      isPartitioned: () => isPartitioned && isAcknowledged,
    },
  })
  assert.equal(published.length, rows.length)
  return sent
}

for (const json of ['7', '"Zoë"', '9007199254740993']) {
  test(`the rows of customer ${json} wait for each other, wherever their key is`, async () => {
    const body = `{"customer":${json}}`
    const key = json.replaceAll('"', '')
    const rows = [{ body }, { key }, { body: null, bytes: Buffer.from(body) }, { body }]
    const sent = await relay([...rows, { body: '{"customer":8}' }], ['json:/customer'])
    for (const { beside } of sent.slice(0, 4))
      assert.deepEqual(
        beside.filter((n) => n < 4),
        [],
      )
    assert.deepEqual(sent[4], { routingKey: '8', beside: [0] })
  })
}

test('if its order is unknown, a partitioned topic gets its rows through one node', async () => {
  assert.deepEqual(await relay([{}, {}, {}], [], true), [
    { routingKey: undefined, beside: [] },
    { routingKey: 't', beside: [] },
    { routingKey: 't', beside: [1] },
  ])
  const routes = (await relay([{}, {}], [])).map(({ routingKey }) => routingKey)
  assert.deepEqual(routes, [undefined, undefined])
})
