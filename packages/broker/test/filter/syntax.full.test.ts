import assert from 'node:assert/strict'
import { test } from 'node:test'

import { filterWarnings } from '@tsq/protocol/values'
import { Random, SEED } from '@tsq/testing'

import { expectedWhere, parseWhere } from '../../src/peek/filter.ts'
import { checkSettings, warningsOf } from '../../src/settings/overrides.ts'
import { checkRule } from '../../src/settings/rules.ts'
import { filterOrProblem, formatFilter, parseFilter } from '../../src/settings/values/filter.ts'

const LIMITS = { maxReqTimeoutMs: 0 }

function canonical(filter: unknown): unknown {
  return checkSettings({ filter }, 'channel', LIMITS)['filter']
}

test('a filter is stored in one form, however it is typed', () => {
  const cases = [
    [' json:/type  IN order.paid , refund.* ', 'json:/type in order.paid,refund.*'],
    [`json:/type in ('a', "b")`, 'json:/type in a,b'],
    ['json:/type=a&&header:x-env!=test', 'json:/type in a and header:x-env not in test'],
    ['header:name == [mail]\nAND json:/n not  in 7,"7"', 'name in mail and json:/n not in 7,"7"'],
    [`json:'/a b' in 'New York'*,"",*`, 'json:"/a b" in "New York"*,"",*'],
    ['json:/state in OR,and,Zürich', 'json:/state in OR,and,Zürich'],
    ['name in a* and name not in ab', 'name in a* and name not in ab'],
    [`name in a,${' '.repeat(100_000)}b`, 'name in a,b'],
    ['OFF', 'off'],
  ]
  for (const [typed, stored] of cases) assert.equal(canonical(typed), stored)
})

test('a bad filter is refused with its position', () => {
  const cases = [
    ['', /position 1 \(the end\): expected json:/],
    ['type in a', /position 1 .*expected json:/],
    ['json:type in a', /position 1 .*write a JSON pointer/],
    ['json:/type', /position 11 .*expected "in"/],
    ['json:/n>=5', /position 8 .*expected "in"/],
    ['name =~ a', /position 6 /],
    ['name in a,', /position 11 .*expected a value/],
    ['name in a b', /position 11 .*quote a value/],
    ['name in a or name in b', /position 11 .*no "or"/],
    ['name in a and name in b', /position 15 .*values of a field once/],
    ['name in (a', /position 11 .*closing bracket/],
    ['name in "a', /position 9 .*not closed/],
    ['name in "a.*"', /position 9 .*after the quotes/],
    ['name in “a”', /position 9 /],
    ...['*.paid', 'a.#', 'a.>', 'a%', 'a**'].map(
      (one) => [`name in ${one}`, /9 .*only wildcard/] as const,
    ),
    [Array(9).fill('name != a').join(' and '), /at most 8 conditions/],
    [`name in ${'a'.repeat(1_000)}`, /limit is 1000/],
    [`name in "${' '.repeat(2e7)}"`, /limit is 1000/],
    [{ type: 'a' }, /must be off, or conditions/],
  ] as const
  for (const [typed, problem] of cases) assert.throws(() => canonical(typed), problem)
})

test("a filter in another language's syntax works, or its refusal names the right spelling", () => {
  for (const [typed, stored] of [
    ['json:/n == [1,2]', 'json:/n in 1,2'],
    ['json:/n IN (1, 2)', 'json:/n in 1,2'],
    ["json:/a === 'x' && json:/b !== 'y'", 'json:/a in x and json:/b not in y'],
  ]) {
    assert.equal(canonical(typed), stored)
    assert.deepEqual(warningsOf({ filter: typed }), [])
  }
  for (const [typed, advice] of Object.entries({
    'type = a': 'write json:/type',
    '$.customer.id == 7': 'write json:/customer/id',
    'data.items[0].sku = a': 'write json:/items/0/sku',
    'json:$.type in a': 'such as json:/type',
    'headers.region = eu': 'write header:region',
    'key in order.*': 'write header:##key; for a field of the body, write json:/key',
    'routing_key = a': 'write header:##key',
    'id = 7': 'write header:##id',
    'priority = 1': 'write header:##priority',
    'order.#': 'json:/type in order.*',
    '#': 'write off',
    '{"type":"a"}': 'such as json:/type in a,b',
    'not json:/a = b': '"not in"',
    'json:/n >= 5': 'list the values',
    'json:/n => 5': 'list the values',
    'json:/n BETWEEN 1 AND 5': 'list the values',
    'json:/n in 1 to 5': 'list the values',
    'json:/n in [1 .. 5]': 'list the values',
    'json:/n in {1,2}': 'a,b or [a,b]',
    'json:/n <> 5': 'write !=',
    "json:/a LIKE 'order%'": 'in order.*',
    'json:/a =~ ^order': 'in order.*',
    'json:/a IS NULL': 'write "not in *"',
    'json:/a is not None': 'write "in *"',
    'json:/paid': '"= true"',
    'json:/a in refund.#': 'write refund.*',
    'json:/a in refund.>': 'write refund.*',
    'json:/a = refund%': 'write refund*',
    'json:/a = 1, json:/b = 2': 'join conditions with "and"',
    'json:/a = 1 & json:/b = 2': 'join conditions with "and"',
  })) {
    const isAdvised = ({ message }: Error) => message.includes(advice)
    assert.throws(() => canonical(typed), isAdvised, typed)
  }
  assert.match(expectedWhere('json:/n > 5'), /list the values/)
  assert.match(expectedWhere('customer.id=7'), /json:\/customer\/id=…$/)
  assert.match(expectedWhere('name=welcome'), /name in welcome$/)
})

test('a word of another language stays a word, with a warning unless it is quoted', () => {
  for (const [word, advice] of [
    ['True', /write true/],
    ['1..5', /write 1,2,3,4,5/],
  ] as const) {
    assert.deepEqual(parseFilter(`json:/a in ${word}`)[0]!.values, [{ text: word, kind: 'any' }])
    assert.match(warningsOf({ filter: `json:/a = ${word}` }).join(), advice)
    assert.equal(canonical(`json:/a = "${word}"`), `json:/a in ${word}`)
    assert.deepEqual(warningsOf({ filter: `json:/a = "${word}"` }), [])
  }
})

test('any text is refused, or has a canonical form with the same meaning', () => {
  const random = new Random(SEED)
  const pieces = [
    'a',
    '7',
    'é',
    '*',
    ',',
    '"',
    "'",
    '\\',
    ' ',
    '\n',
    '=',
    '~0',
    '/',
    '\\u002a',
    '\ud800',
    'null',
    ' and name != ',
  ]
  const some = (): string =>
    Array.from({ length: random.below(4) }, () => random.pick(pieces)).join('')
  const quoted = (text: string): string => random.pick([text, `"${text}"`, `'${text}'`])
  let accepted = 0
  for (let i = 0; i < 5_000; i++) {
    const text = `json:${quoted(`/${some()}`)} in ${quoted(some())}${random.pick(['', '*'])}`
    const filter = filterOrProblem(text)
    if (typeof filter === 'string') continue
    accepted += 1
    assert.deepEqual(parseFilter(formatFilter(filter)), filter, text)
    // The warnings read the text by themselves, and must get past whatever the parser accepts.
    assert.match(filterWarnings(`${text} and json:/z = True`).join(), /write true/, text)
  }
  assert.ok(accepted > 500)
})

test('the configuration file cannot give all channels of a topic a filter', () => {
  assert.throws(
    () => checkRule({ match: '*', filter: 'name in a' }, LIMITS),
    /only be set on a channel/,
  )
})

test('where keeps the meaning of path=value, and also takes a filter', () => {
  const cases = [
    ['json:/a=b,c*', 'json:/a in "b,c\\u002a"'],
    ['json:/a=b and name in c', 'json:/a in "b and name in c"'],
    ['json:/a!=b', 'json:"/a!" in b'],
    ['json:/logged in user=5', 'json:"/logged in user" in 5'],
    ['json:/a=', 'json:/a in ""'],
    ['json:/a != b', 'json:"/a !" in " b"'],
    ['json:/a in b* and name not in c', 'json:/a in b* and name not in c'],
  ] as const
  for (const [where, filter] of cases) assert.equal(formatFilter(parseWhere(where)!), filter)
})
