import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { bodyOf, parseDefinition, timetableOf } from '../../src/schedules/definition.ts'
import { doubtsOf } from '../../src/schedules/doubts.ts'
import { ScheduleError } from '../../src/schedules/error.ts'

const NOW_MS = Date.parse('2027-01-01')
const parse = (given: object) => parseDefinition({ topic: 't', body: 'x', ...given }, 100, NOW_MS)

test('different spellings give the same definition', () => {
  assert.deepEqual(
    parse({ cron: ' 0  2 * * MON ', zone: 'europe/berlin', missed: 'once', every: null }),
    parse({ cron: '0 2 * * mon', zone: 'Europe/Berlin' }),
  )
  assert.deepEqual(
    parse({ every: '600s', missed: 'all' }),
    parse({ every: '10m', missed: 'all', max_missed: 100 }),
  )
})

test('the due time replaces its placeholders, and other braces stay', () => {
  const definition = parse({ every: '1s', body: '{"a":{{due_ms}}} {{ due }} {{name}} $&' })
  assert.equal(
    bodyOf(definition, NOW_MS).toString(),
    '{"a":1798761600000} 2027-01-01T00:00:00.000Z {{name}} $&',
  )
})

test('an invalid definition names its cause', () => {
  const cases: [object, RegExp][] = [
    [{}, /either cron or every/],
    [{ cron: '@daily', every: '1h' }, /either cron or every/],
    [{ cron: '0 2 * *' }, /must have the fields/],
    [{ cron: '2027-06-01T00:00' }, /must have the fields/],
    [{ cron: '61 * * * *' }, /minute: 61/],
    [{ cron: '0 0 30 2 *' }, /never due/],
    [{ cron: '@daily', zone: 'Europe/Berln' }, /such as Europe\/Berlin/],
    [{ cron: '@daily', zone: '+02:00' }, /IANA/],
    [{ cron: '@daily', zone: '' }, /IANA/],
    [{ every: '1h', zone: 'UTC' }, /zone needs cron/],
    [{ every: 10 }, /such as "10m"/],
    [{ every: '1500ms' }, /whole seconds/],
    [{ every: '1h', missed: 'none' }, /once, skip or all/],
    [{ every: '1h', max_missed: 5 }, /needs missed=all/],
    [{ every: '1h', missed: 'all', max_missed: 1_001 }, /from 1 to 1000/],
    [{ evry: '1h' }, /did you mean every/],
    [{ every: '1h', body: '' }, /missing or empty/],
    [{ every: '1h', body: '{{due_at}}' }, /use \{\{due\}\}/],
    [{ every: '1h', body: '{{due}}'.repeat(5) }, /120 bytes, and the limit is 100/],
    [{ cron: '0 2 ? * mon *' }, /remove the year/],
    [{ cron: '0 2 * * * 2027' }, /remove the year/],
    [{ every: '1h', key: '' }, /invalid key/],
    [{ every: '1h', key: 7 }, /invalid key/],
    [{ every: '1h', key: '{{due}}' }, /only the body/],
    [{ every: '1h', key: 'k'.repeat(90) }, /the limit is/],
    [{ every: '1h', topic: 't#ephemeral' }, /ephemeral/],
  ]
  for (const [given, message] of cases) {
    assert.throws(() => parse(given), { code: 'INVALID_SCHEDULE', message }, JSON.stringify(given))
  }
})

test('any pattern is either refused or has rising due times', () => {
  const random = new Random(SEED)
  const fields = [
    '*',
    '*',
    '*',
    '1',
    '2',
    '1-3',
    '*/2',
    '1,5',
    '?',
    'l',
    'mon',
    '0',
    '9-2',
    '*/0',
    '1#2',
    '-',
  ]
  let accepted = 0
  for (let i = 0; i < 300; i++) {
    const cron = Array.from({ length: random.between(5, 6) }, () => random.pick(fields)).join(' ')
    try {
      const next = timetableOf(parse({ cron, zone: 'America/New_York' }))
      assert.ok(next(NOW_MS) > NOW_MS && next(next(NOW_MS)) > next(NOW_MS), cron)
      accepted += 1
    } catch (error) {
      if (!(error instanceof ScheduleError)) throw error
    }
  }
  assert.ok(accepted > 10)
})

test('a step may follow a single number', () => {
  assert.equal(parse({ cron: '0/5 * * * *' }).cron, '*/5 * * * *')
  assert.equal(
    parse({ cron: '5/15 1,2/6 0/2 1/10 2/3 ?' }).cron,
    '5-59/15 1,2-59/6 */2 1-31/10 2-12/3 ?',
  )
})

const kindOf = (given: object) => doubtsOf(parse({ cron: '@daily', ...given }))[0]?.isAmbiguous

test('what means something else elsewhere is ambiguous, or gets a warning', () => {
  const cases: [isAmbiguous: boolean | undefined, zones: string[], patterns: string[]][] = [
    [true, ['BST', 'ist', 'CST', 'AST'], ['0 2 * * ? *', '0 2 ? * * *']],
    [
      false,
      ['EST', 'PST', 'Etc/GMT+5'],
      ['0 0 1-7 * */7', '0 0 */2 * mon', '0 0 2 ? * 2', '0 0 1 * 1'],
    ],
    [
      undefined,
      ['utc', 'CET', 'Japan'],
      ['0 0 2 * * ?', '0 2 ? * mon#2', '0 0 */2 * *', '0 0 1 * +1'],
    ],
  ]
  for (const [isAmbiguous, zones, patterns] of cases) {
    for (const zone of zones) assert.equal(kindOf({ zone }), isAmbiguous, zone)
    for (const cron of patterns) assert.equal(kindOf({ cron }), isAmbiguous, cron)
  }
})
