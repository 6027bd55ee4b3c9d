import assert from 'node:assert/strict'
import { test } from 'node:test'

import { call, getJson, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const REQUESTS = [
  ['POST', '/pub/batch?topic=t', '{"messages":[{"body":"München"}]}'],
  ['POST', '/message/replace?topic=t&publish_id=a', '{"body":"München"}'],
  ['PUT', '/schedule?name=s&topic=t', '{"every":"1h","body":"München"}'],
  ['PUT', '/topic/settings?topic=t&channel=c&discard=true', '{"filter":"json:/city in München"}'],
  ['PUT', '/channel/declare?topic=t&channel=d', '{"defaults":{"filter":"json:/city in München"}}'],
  ['POST', '/receive?topic=t&channel=c&wait=0', '{"client_id":"München"}'],
  ['POST', '/calls', '{"calls":[{"op":"find","topic":"t","id":"München"}]}'],
] as const

test('a JSON request may have a byte order mark, and is refused if it is not text', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=c')
  await call(
    nsqd.httpAddress,
    'PUT',
    '/topic/settings?topic=t',
    '{"dedupe_by":"id","track_ids":"yes"}',
  )
  for (const [method, target, json] of REQUESTS) {
    const refused = await call(nsqd.httpAddress, method, target, Buffer.from(json, 'latin1'))
    assert.equal(refused.status, 400, target)
    assert.match(refused.body, /the request body is not UTF-8 text; save it as UTF-8/)
    for (const encoding of ['utf8', 'utf16le'] as const) {
      const { status, body } = await call(
        nsqd.httpAddress,
        method,
        target,
        Buffer.from(`\ufeff${json}`, encoding),
      )
      assert.equal(status, 200, `${target} ${body}`)
    }
  }
  assert.equal(((await getJson(nsqd, '/schedule?name=s')) as { body: string }).body, 'München')
})

test('a parameter that is not UTF-8 is refused, since two ids could become one', async (t) => {
  const nsqd = await runNsqd(t)
  const send = async (target: string, body = 'x') =>
    (await call(nsqd.httpAddress, 'POST', target, body)).body
  assert.match(await send('/pub?topic=t&id=M%FCller'), /INVALID_REQUEST.*id\\" is not UTF-8/)
  assert.match(await send('/pub?topic=%FC'), /^\{"message":"INVALID_TOPIC"/)
  assert.equal(await send('/pub?topic=t&id=M%C3%BCller'), 'OK')
  assert.match(
    await send('/receive?topic=t&channel=c', 'client_id=M%FCller'),
    /client_id\\" is not UTF-8/,
  )
})
