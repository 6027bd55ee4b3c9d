// Correlation edits the expected response before it is compared. No such edit may make a difference by itself.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withDefaults } from '@tsq/daemon'
import * as fc from '@tsq/testing/fast-check'

import { editMessage } from '../../../src/fields/editor.ts'
import { Comparer } from '../../../src/replay/compare/comparer.ts'
import { Correlator } from '../../../src/replay/correlate/correlator.ts'
import { CorrelationTally } from '../../../src/replay/correlate/tally.ts'
import { Planner } from '../../../src/replay/http/planner.ts'
import { replayOptions } from '../../../src/replay/options.ts'
import { exchange, JSON_TYPE, line, replay, serve } from '../http/support.ts'
import { gate } from './support.ts'

const scalar = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
  fc.constantFrom('1700000000.128682', '1.0', '-0', '1E+3', '9007199254740993', 'true', 'null'),
  fc
    .oneof(fc.string(), fc.uuid(), fc.webUrl(), fc.constantFrom('1.5', 'true', '{"id": 1.0}'))
    .map((text) => JSON.stringify(text)),
)
const name = fc.constantFrom('id', 'modified', 'token', 'password', 'order_id', 'next')
const row = fc
  .array(fc.tuple(name, scalar))
  .map((pairs) => `{${pairs.map(([key, value]) => `"${key}": ${value}`).join()}}`)
const typed = (type: string) => (body: string) => ({ headers: [['Content-Type', type]], body })
const jsonResponse = fc.oneof(
  fc.oneof(row, scalar, fc.json()).map(typed('application/json')),
  fc.array(row).map((rows) => typed('application/x-ndjson')(rows.join('\n'))),
  row.map((data) => typed('text/event-stream')(`data: ${data}\n\n`)),
)
const otherResponse = fc
  .tuple(name, scalar)
  .chain(([key, value]) =>
    fc.constantFrom(
      typed('text/html')(`<input type=hidden name=${key} value=${value}><a href=${value}>a</a>`),
      typed('text/xml')(`<a ${key}=${value}><${key}>${value}</${key}></a>`),
      typed('application/x-www-form-urlencoded')(`${key}=${value}`),
    ),
  )
const values = withDefaults(replayOptions, { isCorrelated: true })
const options = { comparedHeaders: ['all'], comparedBodies: 'all', ignoredPaths: [] } as const

test('any response equals itself, also after each value of its JSON is replaced by itself', async () => {
  const responses = fc.oneof(jsonResponse, otherResponse)
  await fc.assert(
    fc.property(responses, fc.constantFrom('', 'http://old'), (response, baseline) => {
      const given = exchange('PUT /orders/1', 0, { response })
      const edited = editMessage(given.response!, ({ type, value }) =>
        type === 'number' || type === 'string' ? value : undefined,
      )
      for (const own of [given.response!, edited]) {
        const reply = { ...own, isWhole: true, latencyUs: 1 }
        const correlator = new Correlator(new CorrelationTally())
        const pair = correlator.finish(correlator.plan(new Planner(values, []).plan(given)!), reply)
        const comparer = new Comparer({ ...options, baseline })
        const result = { kind: 'answered', reply } as const
        assert.deepEqual(comparer.compare(given, 'PUT /orders/:id', result, undefined, pair), [])
      }
    }),
    { numRuns: 500 },
  )
})

test('a time passes in any notation, also if only the target has another', async () => {
  const notations: readonly ((seconds: number) => string)[] = [
    (seconds) => `{"modified": ${seconds}.128682}`,
    (seconds) => `{"modified": ${seconds}.123456789}`,
    (seconds) => `{"modified": ${seconds}${seconds % 2 === 0 ? '.0' : '.5'}}`,
    (seconds) => `{"modified": "${seconds}.25"}`,
    (seconds) => JSON.stringify({ data: `{"modified": ${seconds}.5, "price": 1.0}` }),
    (seconds) => `{"next": "/a?since=${new Date(seconds * 1_000).toJSON()}"}`,
  ]
  const failed: string[] = []
  for (const bodyAt of notations) {
    for (const offsets of [
      [1, 0, 2],
      [1, 0, 0],
    ]) {
      const response = { headers: JSON_TYPE, body: bodyAt(1_700_000_000) }
      const { code, all } = await gate(
        [line('PUT /comments/1', 0, { response })],
        (server) => (_, reply) =>
          reply.writeHead(200, JSON_TYPE.flat()).end(bodyAt(1_800_000_000 + offsets[server]!)),
      )
      if (code !== 0) failed.push(all)
    }
  }
  assert.equal(failed.join('\n'), '')
})

test('--set-field keeps the type of a value', async () => {
  using target = await serve()
  const request = { headers: JSON_TYPE, body: '{"a":1,"b":true,"c":"1","d":1,"e":1.0}' }
  const flags = ['a=2.5', 'b=false', 'c=2.5', 'd=none'].map((one) => `--set-field=${one}`)
  await replay([line('POST /', 0, { request })], target.to, ...flags)
  assert.deepEqual(target.seen, ['POST / {"a":2.5,"b":false,"c":"2.5","d":"none","e":1.0}'])
})
