import assert from 'node:assert/strict'
import { test } from 'node:test'

import { recognise } from '../../../src/http/server/fast-path/recognise.ts'

const HEAD = 'POST /pub?topic=a HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n'

const read = (text: string) => recognise(Buffer.from(text, 'latin1'))
const old = (head: string) => head.replace('1.1', '1.0')
const withHeader = (header: string) => HEAD.replace('Host', `${header}\r\nHost`)

test('reads the target, the headers and both sizes', () => {
  assert.deepEqual(read(`${HEAD}hi\r\n\r\n`), {
    method: 'POST',
    url: '/pub?topic=a',
    path: '/pub',
    headers: { host: 'x', 'content-length': '2' },
    headText: HEAD.slice(0, -2),
    keepsAlive: true,
    headBytes: HEAD.length,
    bodyBytes: 2,
  })
})

test('a request may have no body', () => {
  for (const method of ['GET', 'POST', 'PUT']) {
    for (const length of ['', 'Content-Length: 0\r\n']) {
      const head = read(`${method} /message/cancel?id=1 HTTP/1.1\r\nHost: x\r\n${length}\r\nrest`)
      assert.deepEqual([head?.method, head?.path, head?.bodyBytes], [method, '/message/cancel', 0])
    }
  }
})

test('keep-alive follows the version and the Connection header', () => {
  assert.equal(read(withHeader('Connection: Close'))?.keepsAlive, false)
  assert.equal(read(old(HEAD))?.keepsAlive, false)
  assert.equal(read(old(withHeader('Connection: Keep-Alive')))?.keepsAlive, true)
})

test('does not recognise an incomplete head', () => {
  for (let end = 0; end < HEAD.length; end++) assert.equal(read(HEAD.slice(0, end)), undefined)
})

test('does not recognise anything that could be read in two ways, or comes from a browser', () => {
  const headers = [
    'Transfer-Encoding: chunked',
    'Content-Length: 2',
    'Expect: 100-continue',
    'Upgrade: h2c',
    'Connection: keep-alive, Upgrade',
    'Origin: http://example.com',
    'Sec-Fetch-Site: same-origin',
    'Cookie: a=b',
    'Accept: a\r\n folded',
    'Accept: a\nExpect: b',
    'Accept : a',
    'Accept: a ',
    'Accept:\ta',
    'Accept: \xe9',
    `Accept: ${'a'.repeat(4_096)}`,
  ]
  const heads = [
    ...headers.map(withHeader),
    ...['00', '02', '+2', '2, 2', '1e1', '9'.repeat(10)].map((n) => HEAD.replace(': 2', `: ${n}`)),
    HEAD.replace('Host: x\r\n', ''),
    HEAD.replace('POST', 'GET'),
    HEAD.replace('POST', 'HEAD'),
    HEAD.replace('/pub', '/debug/pprof/heap'),
    HEAD.replace('=a', '=a#b'),
    HEAD.replace('1.1', '1.2'),
    `\r\n${HEAD}`,
  ]
  for (const head of heads) assert.equal(read(head), undefined, JSON.stringify(head))
})

test("a job worker's request is recognised", () => {
  const text = 'POST /receive HTTP/1.1\r\nHost: a\r\nX-Tsq-Worker: w1\r\nContent-Length: 2\r\n\r\n'
  assert.equal(recognise(Buffer.from(text))?.headers['x-tsq-worker'], 'w1')
})
