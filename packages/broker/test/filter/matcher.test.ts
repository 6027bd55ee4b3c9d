import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import {
  coversFilter,
  type Filter,
  type FilterValue,
  formatFilter,
  uniteFilters,
} from '../../src/settings/values/filter.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const JSON_VALUES = [
  '"a"',
  '"ab"',
  '"\\u0061b"',
  '"\\u00e9"',
  '""',
  '"7"',
  '7',
  '7.0',
  '71',
  '0.25',
  'true',
  '"true"',
  'null',
  '[7]',
  '{}',
]
const TEXTS = ['a', 'ab', 'é', '7', '0.25', '0.', 'true', 'null', '']
const FIELDS = ['json:/x', 'json:/y/0', 'header:name']

/** The JSON text of each field that a message has. */
type Fields = Readonly<Record<string, string | undefined>>

function isListed(json: string | undefined, { text, kind }: FilterValue): boolean {
  if (json === undefined || (json === 'null' && kind === 'prefix')) return false
  if (/^[[{]/.test(json)) return kind === 'prefix' && text === ''
  const value = JSON.parse(json) as string | number | boolean | null
  if (kind === 'prefix') return (typeof value === 'string' ? value : json).startsWith(text)
  return kind === 'string' ? value === text : String(value) === text
}

function matches(filter: Filter, fields: Fields): boolean {
  return filter.every(
    ({ field, isNegated, values }) =>
      values.some((one) => isListed(fields[field], one)) !== isNegated,
  )
}

function randomFilter(random: Random): Filter {
  const value = (): FilterValue => ({
    text: random.pick(TEXTS),
    kind: random.pick(['any', 'any', 'string', 'prefix'] as const),
  })
  return FIELDS.filter(() => random.chance(0.5)).map((field) => ({
    field,
    isNegated: random.chance(0.4),
    values: Array.from({ length: random.between(1, 3) }, value),
  }))
}

/** Publishes a random message to a topic. Its body begins with its number. */
function publish(broker: MemoryBroker, topic: string, n: number, random: Random): Fields {
  const [x, y] = [random.pick(JSON_VALUES), random.pick(JSON_VALUES)]
  const name = random.pick([undefined, 'a', 'é', 7, true, [7], 'a"'])
  const isJson = random.chance(0.9)
  const body = `{"n":${n},"x": ${x},"y":[${y}]${isJson ? '}' : ''}`
  broker.publish(topic, body, 0, name === undefined ? undefined : { name })
  return { 'header:name': JSON.stringify(name), ...(isJson && { 'json:/x': x, 'json:/y/0': y }) }
}

test('many channels of two topics each get what their filter selects from the parsed messages', () => {
  const random = new Random(SEED)
  const broker = new MemoryBroker()
  for (const topic of ['t', 'u']) {
    const channels = Array.from({ length: 60 }, (_, i) => {
      const consumer = broker.subscribe(topic, `c${i}`)
      const filter = randomFilter(random)
      broker.topic(topic).settings.change({ filter: formatFilter(filter) }, consumer.channel.name)
      return { consumer, filter }
    })
    broker.topic(topic).settingsChanged()
    const messages = Array.from({ length: 150 }, (_, n) => publish(broker, topic, n, random))
    broker.run()
    for (const { consumer, filter } of channels) {
      const wanted = messages.filter((one) => matches(filter, one))
      const got = consumer.takeBodies().map((body) => messages[Number(/\d+/.exec(body))])
      assert.deepEqual(got, wanted, formatFilter(filter))
      const { filter: second } = random.pick(channels)
      for (const united of [uniteFilters(filter, second), uniteFilters(second, filter)])
        assert.ok(
          wanted.every((one) => matches(united, one)),
          formatFilter(united),
        )
      for (const wider of channels.filter((other) => coversFilter(other.filter, filter)))
        assert.ok(
          wanted.every((one) => matches(wider.filter, one)),
          formatFilter(wider.filter),
        )
    }
  }
})
