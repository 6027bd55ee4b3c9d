import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { errorCodeIn, portOfInfo } from '../src/ports.ts'
import { listedAddresses, NSQD_HTTP, NSQD_TCP, readAddress } from '../src/values/address.ts'

const host = fc.constantFrom('a', 'Nsqd-1.example', '10.0.0.1', '[::1]', '[fe80::1%eth0]')
const port = fc.integer({ min: 1, max: 65_535 })
const scheme = fc.constantFrom('', 'http://', 'HTTP://', 'tcp://', 'nsq://', 'tsq://')
const space = fc.constantFrom('', ' ', '\r\n')
const anyUse = fc.constantFrom(NSQD_TCP, NSQD_HTTP)

test('every spelling of a host and port gives the same address', async () => {
  const slash = fc.constantFrom('', '/', '//')
  await fc.assert(
    fc.property(anyUse, scheme, host, port, slash, space, (use, before, h, p, after, blank) => {
      const text = `${blank}${before}${h}:${p}${after}${blank}`
      assert.deepEqual(readAddress(text, use), { address: `${h}:${p}` })
    }),
  )
})

test('reading an address again changes nothing', async () => {
  const piece = fc.constantFrom(...'http://|https://|unix:|a|:|1|80|/|@|?|[::1]|,| '.split('|'))
  await fc.assert(
    fc.property(anyUse, fc.array(piece, { maxLength: 6 }), (use, pieces) => {
      const first = readAddress(pieces.join(''), use)
      assert.deepEqual(readAddress(first.address, use), first)
    }),
    { numRuns: 5_000 },
  )
})

test('an HTTP address keeps what it needs of a URL', () => {
  for (const [text, address] of [
    ['http://a/', 'a:80'],
    ['a', 'a'],
    ['HTTPS://a/', 'https://a'],
    ['a:1/lookup?x=1', 'http://a:1/lookup?x=1'],
    ['http://u:p@a:1/', 'http://u:p@a:1'],
  ] as const)
    assert.deepEqual(readAddress(text, NSQD_HTTP), { address })
})

test('a refusal says what to write, and shows no secret', () => {
  for (const [text, problem] of [
    ['a', /such as a:4150, not "a": missing port$/],
    ['http://a/', /such as a:4150, .*missing port$/],
    ['4151', /such as 127.0.0.1:4151, not "4151"$/],
    [':4151', /such as 127.0.0.1:4151,/],
    ['::1:4150', /such as \[::1\]:4150, .*needs brackets$/],
    ['a:65536', /from 1 to 65535$/],
    ['https://a:1', /such as a:1, .*TLS is turned on by its own option/],
    ['a:1/orders', /such as a:1, .*cannot have a path$/],
    ['u:hunter2@a:1', /not "xxx:xxx@a:1": a secret is given in its own option$/],
    ['amqp://u:hun/ter2@a:5672/', /not "amqp:\/\/xxx:xxx@a:5672\/": .* another system$/],
    ['redis://a?password=hunter2', /not "redis:\/\/a\?xxx"/],
  ] as const)
    assert.match(readAddress(text, NSQD_TCP).problem!, problem)
})

test('a list may mix URL objects, commas and other values', () => {
  const broker = {}
  assert.deepEqual(listedAddresses(['a:1, b:2', new URL('tcp://c:3'), broker, '/run/a,b.sock']), [
    'a:1',
    'b:2',
    'tcp://c:3',
    broker,
    '/run/a,b.sock',
  ])
})

test("a proxy's response is not taken for a daemon's", () => {
  assert.equal(errorCodeIn('{"message":"TOPIC_NOT_FOUND"}'), 'TOPIC_NOT_FOUND')
  assert.equal(errorCodeIn('{"status_code":404,"status_txt":"NOT_FOUND"}'), 'NOT_FOUND')
  for (const body of [
    '',
    '404 page not found\n',
    '<html>NOT_FOUND</html>',
    '{"message":"Not Found"}',
    '{"message":"no Route matched with those values"}',
    '{"version":"1","name":"gateway"}',
  ]) {
    assert.equal(errorCodeIn(body), undefined)
    for (const status of [200, 404]) assert.equal(portOfInfo(status, body), undefined)
  }
})
