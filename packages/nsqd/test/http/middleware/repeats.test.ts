import assert from 'node:assert/strict'
import { test } from 'node:test'

import { oncePerRequestId } from '../../../src/http/middleware/repeats.ts'

function emptying(handle: () => Promise<object>) {
  const route = oncePerRequestId({ method: 'POST', path: '/channel/empty', handle })
  return (query: string) =>
    route.handle({
      url: `/channel/empty?${query}`,
      query: new Map(new URLSearchParams(query)),
    } as never)
}

test('a request with an id takes effect once, and gets the same response again', async () => {
  let count = 0
  const send = emptying(async () => ({ count: ++count }))
  const queries = [
    'topic=a&request_id=1',
    'request_id=1&topic=a',
    'topic=b&request_id=1',
    'topic=a&request_id=2',
    'topic=a',
    'topic=a',
  ]
  const responses = await Promise.all(queries.map(async (query) => send(query)))
  assert.deepEqual(
    responses,
    [1, 1, 2, 3, 4, 5].map((one) => ({ count: one })),
  )
})

test('any text is an id, and an empty one is none', async () => {
  let count = 0
  const send = emptying(async () => ({ count: ++count }))
  for (const id of ['1.5', 'a%3Ab%2Fc', 'x'.repeat(100)])
    assert.deepEqual(await send(`request_id=${id}`), await send(`request_id=${id}`))
  assert.deepEqual(
    [await send('request_id='), await send('request_id=')],
    [{ count: 4 }, { count: 5 }],
  )
})

test('a request that has failed is tried again', async () => {
  let count = 0
  const send = emptying(async () => (++count === 1 ? Promise.reject(new Error('no')) : { count }))
  await assert.rejects(async () => send('request_id=1'))
  assert.deepEqual(await send('request_id=1'), { count: 2 })
})
