import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

import { strftime, unknownTimeCode } from '@tsq/daemon'
import { LINUX_ONLY } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import type { Activity } from '../../src/activity/activity.ts'
import { parseTemplate } from '../../src/aggregate/template.ts'
import { parseFeedId } from '../../src/feed-id.ts'
import { DEFAULT_AGGREGATION, Groups } from '../../src/groups.ts'

const activity: Activity = {
  id: '1',
  actor: 'user:eric',
  verb: 'like',
  object: 'post:1',
  time: '2026-07-01T23:59:59.999999',
  course: { name: 'park', length: 5 },
  ok: true,
}
const made = (text: string, fields = {}): string =>
  parseTemplate(text).render({ ...activity, ...fields }, parseFeedId('news:eric')!)

test('fields are substituted, and missing ones are empty', () => {
  assert.equal(made(DEFAULT_AGGREGATION), 'like_2026-07-01')
  assert.equal(
    made('{{actor}} {{ verb.id }} {{ verb.infinitive }} {{ object }}'),
    'user:eric like like post:1',
  )
  assert.equal(made('{{ type }}/{{ user }}'), 'like/user:eric')
  assert.equal(made('{{ course.name }}-{{ course.length }}-{{ ok }}'), 'park-5-true')
  assert.equal(made('<{{ target }}{{ nothing.there }}{{ constructor }}{{ __proto__.x }}>'), '<>')
  assert.equal(made('no field } % {'), 'no field } % {')
  assert.equal(made(''), '')
})

test('the feed is a variable, unless the activity has the same custom field', () => {
  assert.equal(made('{{ feed.group }} {{ feed.user_id }} {{ feed.id }}'), 'news eric news:eric')
  const own = '{% if actor == feed.user_id %}own{% else %}other{% endif %}'
  assert.deepEqual([made(own, { actor: 'eric' }), made(own)], ['own', 'other'])
  assert.equal(made('{{ feed.group }} {{ feed.user_id }}', { feed: { group: 'rss' } }), 'rss eric')
})

const warnings = (aggregation: string): string[] =>
  new Groups([{ name: 'news', type: 'aggregated', aggregation }]).warnings

test('variables that cannot have a value are reported once', () => {
  assert.deepEqual(warnings(DEFAULT_AGGREGATION), [])
  assert.deepEqual(warnings('{{ verb.id }}{{ feed.user_id }}{{ course.name }}{{ user.id }}'), [])
  assert.deepEqual(
    warnings('{{ actor.id }}{% if actor.id == origin %}{{ time.year }}{% endif %}{{ feed.slug }}'),
    [
      'actor.id is always empty, because actor has no fields',
      'origin is always empty',
      'time.year is always empty, because time has no fields',
      "feed.slug is empty unless activities have such a custom field; the feed's variables are feed.group, feed.user_id, feed.id",
    ].map((problem) => `group news: aggregation: ${problem}`),
  )
})

test('conditionals select a branch', () => {
  const text = "{% if verb == 'like' and not target %}a{% elif ok %}b{% else %}c{% endif %}!"
  assert.equal(made(text), 'a!')
  assert.equal(made(text, { verb: 'post' }), 'b!')
  assert.equal(made(text, { verb: 'post', ok: false }), 'c!')
  assert.equal(made('{% if verb != "like" or (course.length == 5) %}x{% endif %}'), 'x')
  assert.equal(made('{% if target %}{% if ok %}x{% endif %}{% endif %}'), '')
})

test('syntax errors report their position', () => {
  const cases: [string, RegExp][] = [
    ['{{ verb', /column 8: unexpected end of template/],
    ['{{ verb %}', /column 9: expected }}/],
    ['{{ }}', /column 4: expected a field/],
    ['a {% endif %}', /column 6: endif without a matching if/],
    ['{% if verb %}x', /column 4: this if has no endif/],
    ['{% if verb = 1 %}x{% endif %}', /column 12: unexpected character/],
    ['{{ time.strftime("%Q") }}', /column 18: unknown time format code %Q/],
    ['{{ time.strftime("%") }}', /unknown time format code %/],
    ['{% if a %}'.repeat(33), /more than 32 nested ifs/],
  ]
  for (const [text, message] of cases) assert.throws(() => parseTemplate(text), { message })
})

test('any input either parses or throws an ExpressionError', async () => {
  const word = fc.constantFrom(
    '{{',
    '}}',
    '{%',
    '%}',
    'if',
    'elif',
    'else',
    'endif',
    'a',
    '.',
    '(',
    ')',
    '"',
    ' ',
    '==',
    'not',
  )
  await fc.assert(
    fc.property(fc.array(fc.oneof(word, fc.string({ maxLength: 2 }))), (words) => {
      try {
        assert.equal(typeof made(words.join('')), 'string')
      } catch (error) {
        assert.equal((error as Error).name, 'ExpressionError')
      }
    }),
    { numRuns: 5_000 },
  )
})

test('strftime matches date(1)', { skip: LINUX_ONLY }, () => {
  const format = '%Y %m %d %H %M %S %j %y %U %W %u %w %V %G %a %b %%'
  assert.equal(unknownTimeCode(format), undefined)
  const days = Array.from({ length: 400 }, (_, at) => 1_700_000_000 + at * 86_400 * 11)
  const input = days.map((seconds) => `@${seconds}\n`).join('')
  const env = { ...process.env, TZ: 'UTC', LC_ALL: 'C' }
  const expected = execFileSync('date', ['-f', '-', `+${format}`], { input, encoding: 'utf8', env })
  const ours = days.map((seconds) => `${strftime(format, new Date(seconds * 1_000), 'utc')}\n`)
  assert.equal(ours.join(''), expected)
})
