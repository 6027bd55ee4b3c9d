import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import {
  checkHeaders,
  checkHeadersForDelay,
  checkStoredHeaders,
  decodeReceipt,
  encodeMpubExt,
  encodePubExt,
  encodeReceipt,
  familyProblem,
  HeaderError,
  HeaderFinder,
  JSON_HEADERS,
  MAX_HEADERS_BYTES,
  MESSAGE_BODY_OFFSET,
  parseTopicName,
  withHeaders,
} from '../src/index.ts'

const topic = parseTopicName('orders')!

function hex(text: string): string {
  return text.replaceAll(' ', '')
}

function count(text: string): number {
  const json = Buffer.from(text)
  return checkHeaders(json, 0, json.length)
}

function find(name: string, text: string): string | undefined {
  const json = Buffer.from(text)
  const finder = new HeaderFinder(name)
  const isThere = finder.find(json, 0, json.length)
  return isThere ? json.toString('utf8', finder.start, finder.end) : undefined
}

test('PUB_EXT has exactly these bytes', () => {
  assert.equal(
    encodePubExt(topic, { '##key': 'c7' }, Buffer.from('hi')).toString('hex'),
    hex(
      '50 55 42 5f 45 58 54 20 6f 72 64 65 72 73 0a  00 00 00 12  00 0e ' +
        '7b 22 23 23 6b 65 79 22 3a 22 63 37 22 7d  68 69',
    ),
  )
})

test('MPUB_EXT carries each message as PUB_EXT does', () => {
  const messages = [withHeaders(Buffer.from('{}'), Buffer.from('a')), Buffer.from('\0\0bc')]
  assert.equal(
    encodeMpubExt(topic, messages).toString('latin1'),
    'MPUB_EXT orders\n\0\0\0\x15\0\0\0\x02\0\0\0\x05\0\x02{}a\0\0\0\x04\0\0bc',
  )
})

test('a receipt has exactly these bytes', () => {
  const receipt = { id: '0140010000000007', traceId: 5n, sequence: 7, frameBytes: 57 }
  const frame = encodeReceipt(receipt)
  assert.equal(
    frame.toString('hex'),
    hex(
      '00 00 00 22 00 00 00 00 4f 4b  01 40 01 00 00 00 00 07 ' +
        '00 00 00 00 00 00 00 05  00 00 00 00 00 00 00 07  00 00 00 39',
    ),
  )
  assert.deepEqual(decodeReceipt(frame.subarray(8)), receipt)
  assert.equal(decodeReceipt(Buffer.from('OK')), undefined)
})

test('headers are a JSON object with plain names', () => {
  assert.equal(count('{}'), 0)
  assert.equal(count(' { "a" : [1, {"b": "}"}] , "c-D_9#":null} '), 2)
  assert.equal(count('{"##key":"c7","##ttl":"10","##new":7,"x":"\\u00e9\\""}'), 4)
  const bad = ['', '{', '[]', '"a"', '{"a"}', '{"a":}', '{"a":1,}', '{"a":1}x', '{"a":"\n"}']
  bad.push('{"a":"\\x"}', '{"a":tru}', '{"a":[1}', '{"a":"b', '{a:1}', '{"a":01}')
  for (const text of bad) assert.throws(() => count(text), /headers are not a JSON object/, text)
  for (const text of ['{"":1}', '{"a b":1}', '{"\\u0061":1}', '{"é":1}']) {
    assert.throws(() => count(text), /header names may only have/, text)
  }
})

/** The given number of headers. */
function named(many: number): string {
  return JSON.stringify(Object.fromEntries(Array.from({ length: many }, (_, i) => [`h${i}`, i])))
}

/** Headers of the given size in bytes. */
function filled(bytes: number): string {
  return `{"a":"${'x'.repeat(bytes - 8)}"}`
}

test('headers have limits', () => {
  assert.equal(count(named(64)), 64)
  assert.throws(() => count(named(65)), /headers too many 65 > 64/)
  assert.equal(count(filled(MAX_HEADERS_BYTES)), 1)
  assert.throws(() => count(filled(MAX_HEADERS_BYTES + 1)), /headers too big 32769 > 32768/)
})

test('headers that nsqd reads itself are checked', () => {
  const good = {
    '##key': ['"k"', `"${'k'.repeat(256)}"`],
    '##id': ['"é"'],
    '##ttl': ['"10"', '"315360000000"'],
    '##defer': ['"0"', '"3600000"'],
    '##trace_id': ['"0"', '"18446744073709551615"'],
  }
  const bad = {
    '##key': ['""', '7', 'null', `"${'k'.repeat(257)}"`],
    '##id': ['""'],
    '##ttl': ['"9"', '10', '"315360000001"', '"1s"', '""'],
    '##defer': ['"-1"', '5', '"1.5"'],
    '##trace_id': ['"18446744073709551616"', '"x"', '5'],
  }
  for (const [name, values] of Object.entries(good)) {
    for (const value of values) assert.equal(count(`{"${name}":${value}}`), 1, name + value)
  }
  for (const [name, values] of Object.entries(bad)) {
    const why = new RegExp(`^header ${name} must be `)
    for (const value of values) {
      assert.throws(() => count(`{"${name}":${value}}`), { message: why }, name + value)
    }
  }
  assert.throws(() => count('{"##id":"a","b":1,"##id":"b"}'), /header ##id appears twice/)
})

test('a header is found in place, without its quotes', () => {
  const text = '{"a":"##key","b":{"##key":"no"},"##key":"c\\"7","n":[1, 2],"##keys":"no"}'
  assert.equal(find('##key', text), 'c\\"7')
  assert.equal(find('n', text), '[1, 2]')
  assert.equal(find('##id', text), undefined)
  assert.equal(find('a', '{}'), undefined)
})

/** A frame at offset 3, with these bytes after the id. */
function framed(rest: Buffer): Buffer {
  return Buffer.concat([Buffer.alloc(3 + MESSAGE_BODY_OFFSET), rest])
}

test('a header is found in a frame', () => {
  const finder = new HeaderFinder('##id')
  const message = withHeaders(Buffer.from('{"##id":"order-17"}'), Buffer.from('{"##id":"body"}'))
  const extFrame = framed(Buffer.concat([Buffer.from([JSON_HEADERS]), message]))
  assert.ok(finder.findInFrame(extFrame, 3))
  assert.equal(extFrame.toString('latin1', finder.start, finder.end), 'order-17')
  assert.ok(!finder.findInFrame(framed(Buffer.from('\0hi')), 3))
})

test('checkHeaders accepts exactly what JSON.parse accepts, for damaged input too', async () => {
  const name = fc.stringMatching(/^[A-Za-z0-9_#-]{1,8}$/).filter((text) => !text.startsWith('##'))
  const headers = fc.dictionary(name, fc.jsonValue(), { maxKeys: 6, noNullPrototype: true })
  const damages = fc.array(
    fc.record({
      at: fc.nat(),
      by: fc.constantFrom(...Array.from('{}[]",:\\ 1a\n')),
      drop: fc.nat({ max: 2 }),
    }),
    { maxLength: 2 },
  )
  await fc.assert(
    fc.property(headers, fc.boolean(), damages, (object, isSpaced, changes) => {
      let text = JSON.stringify(object, undefined, isSpaced ? 1 : undefined)
      for (const { at, by, drop } of changes) {
        const place = at % (text.length + 1)
        text = text.slice(0, place) + by + text.slice(place + drop)
      }
      const parsed = parsedHeaders(text)
      let found: number | undefined
      try {
        found = count(text)
      } catch (error) {
        assert.ok(error instanceof HeaderError)
      }
      if (parsed === undefined) {
        assert.equal(found, undefined, text)
        return
      }
      const names = Object.keys(parsed)
      if (names.some((one) => !/^(?!##)[A-Za-z0-9_#-]+$/.test(one))) return
      // A damaged name may contain an escape, or be a duplicate.
      if (found === undefined) assert.match(text, /\\/)
      else if (changes.length > 0) assert.ok(found >= names.length, text)
      else assert.equal(found, names.length, text)
      if (found === undefined) return
      for (const one of names) assert.equal(typeof find(one, text), 'string')
    }),
    { numRuns: 2_000 },
  )
})

function parsedHeaders(text: string): object | undefined {
  try {
    const parsed: unknown = JSON.parse(text)
    return typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed)
      ? parsed
      : undefined
  } catch {
    return undefined
  }
}

test('one search for several names finds what a search for each in turn finds', async () => {
  const names = ['a', 'ab', '##b', 'c']
  const member = fc.tuple(fc.constantFrom(...names, 'other'), fc.jsonValue({ maxDepth: 1 }))
  await fc.assert(
    fc.property(fc.array(member, { maxLength: 5 }), (members) => {
      const text = `{${members.map(([name, value]) => `"${name}":${JSON.stringify(value)}`).join()}}`
      const json = Buffer.from(text)
      const finders = names.map((name) => new HeaderFinder(name))
      const found = HeaderFinder.firstOf(finders, json, 0, json.length)
      const expected = names.findIndex((name) => find(name, text) !== undefined)
      assert.equal(found, finders[expected])
      if (found === undefined) return
      assert.equal(json.toString('utf8', found.start, found.end), find(names[expected]!, text))
    }),
  )
})

test('a search for a rare header has the same result, also if the name occurs elsewhere', async () => {
  const name = fc.constantFrom('a', 'aa', 'aba', '##a', '##ab', 'a'.repeat(300))
  const value = fc.oneof(
    name,
    name.map((one) => ({ [one]: 1 })),
    fc.jsonValue({ maxDepth: 1 }),
  )
  await fc.assert(
    fc.property(fc.array(fc.tuple(name, value), { maxLength: 4 }), name, (members, wanted) => {
      const text = JSON.stringify(Object.fromEntries(members))
      const bytes = Buffer.from(`"${wanted}":${text}"${wanted}":1`)
      const start = wanted.length + 3
      const finder = new HeaderFinder(wanted, { isRare: true })
      const isThere = finder.find(bytes, start, start + Buffer.byteLength(text))
      const found = isThere ? bytes.toString('utf8', finder.start, finder.end) : undefined
      assert.equal(found, find(wanted, text))
    }),
  )
})

test('a check returns the delay of its own headers, not that of earlier ones', () => {
  const delays = ['{"##defer":"250","a":1}', '{"a":"##defer"}', '{"##ttl":"99"}'].map((text) =>
    checkHeadersForDelay(Buffer.from(text), 0, text.length),
  )
  assert.deepEqual(delays, [250, 0, 0])
})

const nested = (levels: number) => `{"a":${'['.repeat(levels)}${']'.repeat(levels)},"b":[]}`
const family = (levels: number) => ({
  body: 'parent',
  children: [{ body: 'child', headers_json: nested(levels) }],
})
const publish = (text: string) => checkHeadersForDelay(Buffer.from(text), 0, text.length)

test('a new message may have 512 levels in a header, and a stored one any number', () => {
  assert.throws(() => publish(nested(513)), new HeaderError('headers nested too deeply'))
  assert.equal(publish(nested(512)), 0)
  assert.throws(() => count(nested(513)), new HeaderError('headers nested too deeply'))
  const stored = Buffer.from(nested(10_000))
  assert.equal(checkStoredHeaders(stored, 0, stored.length), 2)
})

test("a child's header has the same limit of levels", () => {
  assert.equal(familyProblem(family(512)), undefined)
  assert.equal(familyProblem(family(513)), 'child 0 has invalid headers: headers nested too deeply')
})
