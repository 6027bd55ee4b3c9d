import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decode } from '../support/decoded.ts'

function lines(...changes: readonly object[]): Buffer {
  const line = { t: '1000', cmd: 'PUB', topic: 'orders', messages: [{ body: 'x' }] }
  return Buffer.from(changes.map((change) => JSON.stringify({ ...line, ...change })).join('\n'))
}

const IGNORED: readonly (readonly [change: object, warning: string])[] = [
  [{ deferms: 5 }, 'unknown field "deferms" is ignored; did you mean "defer_ms"?'],
  [{ headers: { a: 'b' } }, '"headers" is ignored: it belongs in a message'],
  [{ answer: false }, '"answer" is ignored: it must be a string'],
  [{ http: 'true' }, '"http" is ignored: it must be a boolean'],
  [{ raw: 'eA==' }, '"messages" is ignored beside "raw"'],
  [{ cmd: 'DPUB' }, 'DPUB without "defer_ms" is not deferred'],
  [{ messages: [{ body: 'x', key: 'k' }] }, 'unknown field "key" is ignored'],
  [{ messages: [{ body: 'x', base64: 'eQ==' }] }, '"base64" is ignored beside "body"'],
  [{ messages: [{ body: 'x', topic: 'a' }] }, '"topic" is ignored: it belongs beside "messages"'],
  [
    { cmd: 'MPUB', defer_ms: 5, messages: [{ body: 'x' }, { body: 'y' }] },
    '"defer_ms" is ignored: a batch cannot be deferred',
  ],
]

test('a field of a JSON line that has no effect is reported once, and the line is kept', async () => {
  for (const [change, warning] of IGNORED) {
    const { publishes, report, isComplete } = await decode([lines({ http: null }, change, change)])
    assert.deepEqual([publishes.length, report, isComplete], [3, `cap0: line 2: ${warning}`, true])
  }
})

test('warnings about fields are limited', async () => {
  const changes = Array.from({ length: 50 }, (_, index) => ({ [`field${index}`]: 1 }))
  const warnings = (await decode([lines(...changes)])).report.split('\n')
  assert.deepEqual(
    [warnings.length, warnings.at(-1)],
    [21, 'cap0: line 21: more fields are ignored'],
  )
})
