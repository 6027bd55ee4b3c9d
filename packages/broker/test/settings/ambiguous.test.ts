import assert from 'node:assert/strict'
import { test } from 'node:test'

import { checkSettings, warningsOf } from '../../src/settings/overrides.ts'
import { TopicRules } from '../../src/settings/rules.ts'
import { TopicSettings } from '../../src/settings/topic-settings.ts'

const LIMITS = { maxReqTimeoutMs: undefined }

for (const [name, text, stored] of [
  ['rate', '1000/1M', '1000/m'],
  ['rate', '1000 / 3 M', '1000/3m'],
  ['rate', '10/1.5M', '10/90s'],
  ['keep_finished', '1,5d', '5d,1'],
  ['keep_finished', '1,095d', '95d,1'],
] as const) {
  test(`${name}=${text} is refused from every source, and still opens where it is stored`, () => {
    const topic = { [name]: text }
    assert.throws(() => checkSettings(topic, 'topic', LIMITS), /; write /)
    assert.match(warningsOf(topic).join(), new RegExp(`is read as ${stored}:`))
    const file = Buffer.from(JSON.stringify({ version: 1, topic, channels: {} }))
    assert.throws(() => new TopicRules([{ match: 't', ...topic }], LIMITS), /; write /)
    const settings = new TopicSettings('t', new TopicRules([], LIMITS), file)
    assert.deepEqual([settings.view().settings[name], settings.isDamaged], [stored, false])
  })
}

test('a count before a duration is accepted, with a warning if it could be one number', () => {
  for (const [text, stored, warns] of [
    ['50,7d', '7d,50', false],
    ['10,30m', '30m,10', false],
    ['5,7d', '7d,5', true],
    ['50,5d', '5d,50', true],
    ['500,180d', '180d,500', true],
    ['604,800s', '800s,604', true],
  ] as const) {
    const topic = { keep_finished: text }
    assert.deepEqual(checkSettings(topic, 'topic', LIMITS), { keep_finished: stored })
    assert.equal(/the comma may be part of a number/.test(warningsOf(topic).join()), warns, text)
  }
})

test('similar values that are clear stay valid', () => {
  for (const rate of ['5/1m', '5/1MIN', '5/100MS', '5/PT1M', '5/1H', '5/M'])
    assert.doesNotThrow(() => checkSettings({ rate }, 'topic', LIMITS), rate)
  for (const text of ['5d,1', '1, 5d', '100,7d', '1000,5d', '1.5d'])
    assert.doesNotThrow(() => checkSettings({ keep_finished: text }, 'topic', LIMITS), text)
})
