import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { tomlValue } from '../../src/apply/export.ts'
import { parseTopology, TopologyError } from '../../src/apply/topology.ts'

test('values are read in canonical form', () => {
  const { topics, schedules } = parseTopology(
    `[topics."a.b"]
     retain-for = "168h"
     [topics."a.b".channels.c]
     protected = true
     from = 2026-01-31T07:00:00Z
     [schedules.s]
     topic = "t"
     every = "60s"
     body = { n = 1 }`,
    'file',
  )
  const channel = { name: 'c', settings: { protected: 'yes' }, from: '2026-01-31T07:00:00.000Z' }
  assert.deepEqual(topics, [{ name: 'a.b', settings: { retain_for: '7d' }, channels: [channel] }])
  assert.equal(schedules.get('s')!['body'], '{"n":1}')
})

test('each mistake is named with its table', () => {
  const mistakes: Record<string, RegExp> = {
    '': /it has no \[topics/,
    'topics:\n  shop:': /line 1: .*write key = value/,
    '[topic.a]': /unknown key "topic"/,
    '[[topics]]\nname = "a"': /write \[topics.NAME\]/,
    '[topics.a.b]': /quote a name with a dot: \[topics."a.b"\]/,
    '[topics.a]\nchannels = ["b"]': /write \[topics.a.channels.NAME\]/,
    '[topics.a.settings]': /directly under \[topics.a\]/,
    '[topics."a*"]': /invalid name/,
    '[topics.a.channels."b#ephemeral"]': /is ephemeral/,
    '[topics.a]\nfilter = "name in b"': /filter: can only be set on a channel/,
    '[topics.a]\nfrom = "1d"': /only be set on a channel/,
    '[topics.a]\nmax-depth = 1\nmax_depth = 2': /given twice/,
    '[topics.a.channels.b]\nfrom = 7': /from=7: must be/,
    '[topics.a.channels.b]\nretain_for = "1d"': /only be set on a topic/,
    '[topics.a]\nretention.ms = 1': /As a setting, write retain_for/,
    '[topics.a]\nrat = 1\n[topics.b]\nttl = "x"': /did you mean rate[^]*\[topics.b\] ttl/,
    '[schedules.s]\ntopic = "t"\nbody = "x"': /\[schedules.s\] give either cron or every/,
  }
  for (const [text, message] of Object.entries(mistakes))
    assert.throws(() => parseTopology(text, 'file'), message, text)
})

test('any text that an export writes is read back', async () => {
  const property = fc.property(fc.string({ unit: 'binary', minLength: 1 }), fc.string(), (a, b) => {
    const text = `[schedules.s]\ntopic = "t"\nevery = "1m"\nbody = ${tomlValue(a + b)}`
    assert.equal(parseTopology(text, 'file').schedules.get('s')!['body'], a + b)
  })
  await fc.assert(property)
})

test('any structure is either read or refused with a message', async () => {
  const key = fc.constantFrom(
    'topics',
    'channels',
    'schedules',
    'from',
    'ttl',
    'body',
    'a',
    'constructor',
  )
  const value = fc.constantFrom('1', '"1d"', 'true', '[]', '[{}]', '{}', '2026-01-31', 'nan')
  const property = fc.property(fc.array(key, { maxLength: 5 }), value, (keys, given) => {
    for (const section of ['topics', 'schedules']) {
      try {
        parseTopology(`${[section, ...keys].join('.')} = ${given}`, 'file')
      } catch (error) {
        assert.ok(error instanceof TopologyError, String(error))
      }
    }
  })
  await fc.assert(property)
})
