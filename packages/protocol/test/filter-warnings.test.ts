import assert from 'node:assert/strict'
import { test } from 'node:test'

import { filterWarnings, whereWarnings } from '../src/values/index.ts'

const VALUES = [
  ['True', 'write true'],
  ['FALSE', 'write false'],
  ['None', 'write null'],
  ['NULL', 'write null'],
  ['nil', 'write null'],
  ['undefined', '"not in *"'],
  ['.5', 'write 0.5'],
  ['10_000', 'write 10000'],
  ['1..5', 'write 1,2,3,4,5,'],
  ['1...3', 'write 1,2,3,'],
  ['-1..1', 'write -1,0,1,'],
  ['1-3', 'write 1,2,3,'],
  ['200..299', 'no ranges'],
  ['5..', 'no ranges'],
  ['18+', 'no ranges'],
  ['2026-01-01..2026-02-01', 'no ranges'],
  ['/paid/i', 'no regular expressions'],
  ['orders/+/paid', 'only wildcard'],
] as const

test('a value in another language gets the right spelling, in a filter and in where', () => {
  for (const [value, advice] of VALUES) {
    for (const warnings of [
      filterWarnings(`json:/a = ${value}`),
      filterWarnings(`name in (x) AND header:b not in [ y, ${value} ]`),
      whereWarnings(`json:/a in ${value}`),
      whereWarnings(`json:/a=${value}`),
    ])
      assert.ok(warnings.length === 1 && warnings[0]!.includes(advice), `${value}: ${warnings[0]}`)
  }
  assert.match(filterWarnings('json:/n in 1,000').join(), /thousands separators/)
  assert.match(whereWarnings('json:/n=[1,2]').join(), /json:\/path not in a,b/)
})

test('a quoted wildcard of another language gets a warning', () => {
  for (const value of ['"order.#"', "'order%'", '"%paid%"', '"*.paid"', '"a.*.b"', '"a.>"', '"^a"'])
    assert.match(filterWarnings(`json:/a in ${value}`).join(), /only wildcard/, value)
  assert.match(filterWarnings('json:/a in .*').join(), /only wildcard/)
})

test('a path in another notation gets the pointer', () => {
  for (const [path, advice] of [
    ['/customer.id', 'write json:/customer/id'],
    ['/$.type', 'write json:/type'],
    ['/items[0].sku', 'write json:/items/0/sku'],
    ['//type', 'write json:/type'],
    ['/type/', 'write json:/type'],
    ['/items/*/sku', 'no wildcards'],
  ] as const) {
    assert.ok(filterWarnings(`json:${path} in a`).join().includes(advice), path)
    assert.ok(whereWarnings(`json:${path}=a`).join().includes(advice), path)
  }
})

test('ordinary values, and those that are quoted to be literal, get none', () => {
  for (const filter of [
    'off',
    'json:/a/0/b-c in true,null,none,7,-1.5,007,order.paid,refund.*,*',
    'json:/a in 2026-01,555-1234,1.2.3,+4930123,a@b.c,../x,/var/log/,http://a/b',
    `json:/a in "True",'None',"1..5","50%","C#","a and json:/b.c in True"`,
    'json:/a in True,true',
    'json:"/http.method" in GET',
    String.raw`json:/a in "order.\u0023"`,
  ])
    assert.deepEqual(filterWarnings(filter), [], filter)
  assert.deepEqual(whereWarnings('json:/a="True"'), [])
})

test('a header with a capital gets a warning, because HTTP loses the capital', () => {
  assert.match(filterWarnings('header:Region in eu').join(), /X-Nsqext-.* as region/)
  for (const filter of ['header:region in EU', 'HEADER:region in eu', 'json:/Region in eu'])
    assert.deepEqual(filterWarnings(filter), [], filter)
})
