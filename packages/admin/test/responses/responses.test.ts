import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { readAs, type Schema, type Shape } from '../../src/responses/fields.ts'
import { RESPONSES } from '../../src/responses/index.ts'
import { CANCELLED, messagesIn, PEEKED } from '../../src/responses/messages.ts'
import { INFO, NODES } from '../../src/responses/nodes.ts'
import { SCHEDULE } from '../../src/responses/schedules.ts'
import { countersIn } from '../../src/responses/stats/index.ts'
import { STRANDED_DELIVERY } from '../../src/responses/stranded.ts'
import { type Json, ShapeError } from '../../src/shapes.ts'

const SHAPES: Readonly<Record<string, Shape<unknown>>> = RESPONSES
const WRONG_VALUES = [null, 1, -1.5, 'x y', true, [], [null], [1], {}, [{}]]

/** A value with every field of the schema. `corrupt` may replace any part of it. */
function exampleOf(schema: Schema, corrupt: (value: unknown) => unknown): unknown {
  if (schema.$ref !== undefined) {
    const target = SHAPES[schema.$ref.split('/').at(-1)!]
    assert.ok(target, `${schema.$ref} is not declared`)
    return exampleOf(target.schema, corrupt)
  }
  const [type] = [schema.type].flat()
  if (type === 'array') return corrupt([exampleOf(schema.items!, corrupt)])
  if (type !== 'object') return corrupt(type === 'string' ? 'a' : type === 'boolean' || 1)
  const fields = Object.entries(schema.properties ?? {})
  return corrupt(Object.fromEntries(fields.map(([key, one]) => [key, exampleOf(one, corrupt)])))
}

test('every reader accepts and keeps all the fields of its schema', () => {
  for (const [name, shape] of Object.entries(SHAPES)) {
    const example = exampleOf(shape.schema, (value) => value) as Json
    assert.deepEqual(Object.keys(readAs(shape, example) as Json), Object.keys(example), name)
  }
})

test('a wrong value anywhere is either read or refused with a ShapeError', () => {
  const random = new Random(SEED)
  const corrupt = (value: unknown): unknown =>
    random.chance(0.1) ? structuredClone(random.pick(WRONG_VALUES)) : value
  let refused = 0
  for (let round = 0; round < 1_000; round++) {
    const shape = random.pick(Object.values(SHAPES))
    const example = exampleOf(shape.schema, corrupt) as Json
    try {
      readAs(shape, example)
    } catch (error) {
      assert.ok(error instanceof ShapeError, String(error))
      refused += 1
    }
  }
  assert.ok(refused > 100 && refused < 900, `${refused} were refused`)
})

test('a field that NSQ omits gets the value that was true there', () => {
  const { features, peers } = readAs(INFO, { version: '1.3.0', tcp_port: 4150 })
  assert.deepEqual([features, peers], [[], undefined])
})

test('a field whose zero value would mislead must be present', () => {
  assert.throws(() => readAs(STRANDED_DELIVERY, { messages: 1 }), /done is not present/)
  assert.throws(() => readAs(PEEKED, { messages: [{}] }), /body_base64 is not present/)
  assert.throws(() => countersIn({ topics: [{ topic_name: 't' }] }), /message_count/)
})

test('an invalid name or node hides no other, and keeps the positions of the tombstones', () => {
  assert.deepEqual(readAs(CANCELLED, { cancelled: ['a b', null, 'c'] }).cancelled, ['c'])
  const node = { topics: ['a b', 'c'], tombstones: [false, true] }
  const { producers } = readAs(NODES, { producers: [null, { tcp_port: 'x' }, node] })
  assert.deepEqual(
    producers.map((one) => one && [one.topics, one.tombstones]),
    [undefined, undefined, [[undefined, 'c'], node.tombstones]],
  )
})

test('bodies and tokens are read whole, but not beyond the requested size', () => {
  const long = `\u0000${'x'.repeat(2_000)}`
  const schedule = readAs(SCHEDULE, { name: 's', topic: 't', body: long, key: long })
  assert.deepEqual([schedule.body, schedule.key], [long, long])
  assert.equal(readAs(STRANDED_DELIVERY, { done: true, skip: long }).skip, long)
  const body = Buffer.from(long).toString('base64')
  const peeked = { messages: [{ body_base64: body }] }
  assert.equal(messagesIn(PEEKED, peeked, long.length).messages[0]!.body_base64, body)
  assert.throws(() => messagesIn(PEEKED, peeked, long.length - 1), /longer than requested/)
})
