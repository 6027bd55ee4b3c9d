// An imported request is sent as it was, or is marked as incomplete, which leaves it out.

import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { type Exchange, headerOf } from '../../src/http/exchange.ts'
import { SEPARATOR } from '../../src/record/http/gor.ts'
import { readGor } from '../../src/record/http/read-gor.ts'
import { readHar } from '../../src/record/http/read-har.ts'

async function read(reader: typeof readHar, text: string) {
  const all: Exchange[] = []
  for await (const batch of reader(Readable.from([Buffer.from(text)]), () => {})) all.push(...batch)
  return all[0]!.request
}

function fromHar(fields: object) {
  const request = { method: 'POST', url: 'http://shop/a', ...fields }
  return read(
    readHar,
    JSON.stringify({ log: { entries: [{ startedDateTime: '2026-01-01T00:00:00Z', request }] } }),
  )
}

test('a body in a HAR file is restored or incomplete', async () => {
  const params = [{ name: 'a', value: 'b%40c' }]
  const upload = '--b\r\nContent-Disposition: form-data; name="f"; filename="a"\r\n\r\n\r\n--b--'
  for (const [postData, bodySize, expected] of [
    [{ params }, 7, 'a=b%40c'],
    [{ params }, 9, 'a=b%2540c'],
    [{ text: '\u0089PNG' }, 4, '\u0089PNG'],
    [{ text: '{"edited":1}' }, 99, '{"edited":1}'],
    [{ text: '{"cut' }, 99, 'missing'],
    [{ text: '\uFFFDPNG' }, 4, 'missing'],
    [{ mimeType: 'multipart/form-data', params }, -1, 'missing'],
    [{ mimeType: 'multipart/form-data', text: upload }, -1, 'missing'],
  ] as const) {
    const { flaw, body } = await fromHar({ postData, bodySize })
    assert.equal(flaw ?? body.toString('latin1'), expected, JSON.stringify(postData))
  }
})

test('cookies and a query that a HAR file only lists are sent', async () => {
  const pairs = [{ name: 'a', value: '1' }]
  const { target, headers } = await fromHar({ cookies: pairs, queryString: pairs })
  assert.deepEqual([target, headerOf(headers, 'cookie')], ['/a?a=1', 'a=1'])
})

test('a body in a .gor file that is longer than its length is incomplete', async () => {
  for (const [length, flaw] of [
    [2, 'missing'],
    [5, undefined],
  ] as const) {
    const wire = `POST / HTTP/1.1\r\nContent-Length: ${length}\r\n\r\nhello`
    assert.equal(
      (await read(readGor, `1 aa 1700000000000000000 0\n${wire}${String(SEPARATOR)}`)).flaw,
      flaw,
    )
  }
})
