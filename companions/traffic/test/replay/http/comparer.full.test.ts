import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'

import * as fc from '@tsq/testing/fast-check'

import type { Header } from '../../../src/http/exchange.ts'
import { type CompareOptions, Comparer } from '../../../src/replay/compare/comparer.ts'
import { Concealer } from '../../../src/replay/compare/concealer.ts'
import { ignoredPathProblem } from '../../../src/replay/compare/ignored-paths.ts'
import type { Reply } from '../../../src/replay/send/reply.ts'
import { exchange, JSON_TYPE } from './support.ts'

const TYPE: Header = ['content-type', 'Application/JSON']

function compare(recorded: object, replayed: Partial<Reply>, given: Partial<CompareOptions> = {}) {
  const options = { comparedHeaders: [], comparedBodies: 'json', ignoredPaths: [] } as const
  const empty = { status: 200, headers: [TYPE], body: Buffer.alloc(0), isWhole: true, latencyUs: 1 }
  return new Comparer({ ...options, ...given }).compare(
    exchange('GET /a', 0, { response: { headers: JSON_TYPE, ...recorded } }),
    'GET /a',
    { kind: 'answered', reply: { ...empty, ...replayed } },
  )
}

const shown = (...given: Parameters<typeof compare>) =>
  compare(...given).map(({ place, recorded, replayed }) => `${place} ${recorded} ${replayed}`)
const inBodies = (one: string, other: string, ...ignoredPaths: string[]) =>
  shown({ body: one }, { body: Buffer.from(other) }, { ignoredPaths })

const deep = (leaf: number) => `${'['.repeat(50_000)}${leaf}${']'.repeat(50_000)}`

test('JSON is compared by value', () => {
  assert.deepEqual(inBodies('{"a":1.0,"b":[1e2]}', '{ "b": [100], "a": 1 }'), [])
  assert.deepEqual(inBodies('[9007199254740993]', '[9007199254740992]'), [
    '$[0] 9007199254740993 9007199254740992',
  ])
  assert.deepEqual(inBodies('{"a":null,"b":1}', '{"b":"1","toString":[]}'), [
    '$.a null (absent)',
    '$.b 1 "1"',
    '$.toString (absent) []',
  ])
  assert.deepEqual(inBodies('{}', 'oops'), ['body {} oops'])
  assert.equal(inBodies(deep(1), deep(2)).length, 1)
})

test('paths are ignored as people write them', () => {
  const [one, other] = [1, 2].map((n) => `{"items":[{"id":${n}}],"ok":true}`) as [string, string]
  const paths = [
    'items',
    'items[].id',
    'items.*.id',
    '$.items[*].id',
    '.items[0]',
    '$..id',
    '**.id',
  ]
  for (const path of [...paths, 'body.json.items.0.id', 'ok, items', 'GET /a items', '$'])
    assert.deepEqual(inBodies(one, other, path), [], path)
  for (const path of ['id', 'items[1].id', 'items[].id.x', 'GET /b items'])
    assert.deepEqual(inBodies(one, other, path), ['$.items[0].id 1 2'], path)
  for (const path of ['', 'a[', 'a.', 'a,', 'GET /a']) assert.ok(ignoredPathProblem(path), path)
})

test('different values are reported, and ignoring the reported paths hides them', async () => {
  const json = fc.jsonValue({ maxDepth: 2 }).map((value) => JSON.stringify({ value }))
  await fc.assert(
    fc.property(json, json, (one, other) => {
      const groups = compare({ body: one }, { body: Buffer.from(other) }).map(({ group }) => group)
      fc.pre(!groups.some((group) => group.endsWith('…')))
      assert.equal(groups.length === 0, one === other)
      assert.deepEqual(
        shown({ body: one }, { body: Buffer.from(other) }, { absentPaths: groups }),
        [],
      )
    }),
  )
})

test('another status hides the rest, and only chosen headers count', () => {
  assert.deepEqual(shown({ body: '{}' }, { status: 500, headers: [] }), ['status 200 500'])
  const headers: Header[] = [TYPE, ['Date', 'now'], ['Set-Cookie', 'secret'], ['ETag', 'b']]
  assert.deepEqual(shown({}, { headers }, { comparedHeaders: ['etag,Set-Cookie'] }), [
    'header etag (absent) b',
    'header set-cookie (absent) ***',
  ])
})

test('compression, masked fields and incomplete recordings are not differences', () => {
  const zipped = {
    headers: [TYPE, ['Content-Encoding', 'gzip']],
    body: gzipSync('{"a":1}'),
  } as const
  assert.deepEqual(shown({ body: '{"a":1}' }, zipped), [])
  assert.deepEqual(shown({ body: '{"a":"***"}', masked: [':body'] }, zipped), [])
  assert.deepEqual(shown({ body: '{"a":"***"}' }, zipped), ['$.a "***" 1'])
  assert.deepEqual(shown({ body: '{"b', incomplete: 'missing' }, zipped), [])
})

const page = (end: string) => `${'x'.repeat(500)}${end}`

test('other bodies are compared on request, and shown from where they differ', () => {
  const sides = [{ body: page('a') }, { body: Buffer.from(page('b')) }] as const
  assert.deepEqual(shown(...sides), [])
  assert.match(shown(...sides, { comparedBodies: 'all' })[0]!, /^body …x{30}a …x{30}b$/)
})

test('--ignore hides a value but not its absence, which --ignore-absent does', () => {
  const sides = [
    { body: '{"id":1,"meta":{"a":1},"list":[1]}' },
    { body: Buffer.from('{"meta":{},"list":[],"new":1}') },
  ] as const
  const ignoredPaths = ['**.id,meta,list[],new']
  assert.deepEqual(shown(...sides, { ignoredPaths }), ['$.id 1 (absent)'])
  assert.deepEqual(shown(...sides, { ignoredPaths, absentPaths: ['id'] }), [])
})

const redirected = (one: string, other: string, ...ignoredPaths: string[]) =>
  compare(
    { status: 302, headers: [['Location', one]] },
    { status: 302, headers: [['location', other]] },
    { ignoredPaths },
  ).map(({ group }) => group)

test('a redirect must go to the same place', () => {
  assert.deepEqual(redirected('http://shop/b?x=1&y=***', 'b?y=2&x=1'), [])
  for (const other of ['/c', 'http://other/b', '/b/', '/b#top'])
    assert.deepEqual(redirected('/b', other, '$', '**.location'), ['header location'], other)
  assert.deepEqual(redirected('/b?s=1&n=1', '/b?s=2&n=2', 'header.location.s'), [
    'header location.n',
  ])
  assert.deepEqual(redirected('/b', '/c', 'GET /a header.location'), [])
})

function inStreams(type: string, recorded: object, replayed: string, ...ignoredPaths: string[]) {
  const headers: Header[] = [['Content-Type', type]]
  return shown({ headers, ...recorded }, { headers, body: Buffer.from(replayed) }, { ignoredPaths })
}

test('lines of JSON and events are compared one by one', () => {
  const lines = { body: '{"a":1,"t":1}\n{"a":2,"t":1}\n' }
  for (const type of ['application/x-ndjson', 'application/json', 'text/plain']) {
    assert.deepEqual(inStreams(type, lines, '{"a":1,"t":2}\n{"a":3,"t":2}', 't'), [
      '$.a of line 2 2 3',
    ])
    assert.deepEqual(inStreams(type, lines, '{"a":1,"t":1}\n'), ['number of lines 2 1'])
  }
  const events = { body: ': hi\n\ndata: {"a":1}\n\ndata: cu', incomplete: 'aborted' }
  const type = 'text/event-stream'
  assert.deepEqual(inStreams(type, events, 'id: 9\ndata: {"a":1}\n\ndata: more\n\n'), [])
  assert.deepEqual(inStreams(type, events, 'data: {"a":2}\n\n'), ['$.data.a of event 1 1 2'])
  assert.deepEqual(inStreams(type, events, ''), ['number of events 1 0'])
})

test("what the recording masks is masked in the target's responses too", () => {
  const recorded = { body: '{"user":{"iban":"***"}}', masked: [':body'] }
  for (const body of [
    '{"user":[{"iban":"SECRET"}]}',
    '{"iban":"SECRET"}',
    'iban SECRET',
    '{"token":"SECRET"}',
    '{"list":[{"name":"password","value":"SECRET"}]}',
    '{"list":[["password","SECRET"]]}',
  ]) {
    const text = shown(recorded, { body: Buffer.from(body) }).join()
    assert.ok(text !== '' && !text.includes('SECRET'), text)
  }
})

test('a pair that has taken the place of another is concealed', () => {
  const recorded = { body: '[{"name":"a","value":"b","pin":"***"}]', masked: [':body'] }
  const body = Buffer.from('[{"name":"password","value":"SECRET","pin":"1"}]')
  assert.deepEqual(shown(recorded, { body }), ['$[0].name "a" "password"', '$[0].value "b" "***"'])
})

test('secrets are concealed in broken JSON, and supplied ones when they are escaped', () => {
  const concealer = new Concealer(['a"b c'])
  assert.equal(concealer.json([], 'bad a"b c'), '"bad ***"')
  assert.equal(concealer.text('/?q=a%22b%20c'), '/?q=***')
  concealer.learn(exchange('GET /', 0, { response: { body: '{"pin":"***"}', masked: [':body'] } }))
  assert.equal(concealer.text('{"password":"SECRET",'), '{"password":"***",')
})
