import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { previewOf, readBody } from '../src/lib/messages/body.ts'
import { explain, reasonOf } from '../src/lib/explain.ts'
import { formatWait, trendText } from '../src/lib/stats/lag.ts'

function preview(text: string, encoding?: BufferEncoding): string {
  return previewOf(readBody(Buffer.from(text, encoding).toString('base64'), false))
}

function refusal(code: string): string {
  return `got response 400 Bad Request "{\\"message\\":\\"${code}\\"}" from http://b:1/channel/seek?to=1`
}

describe('display texts', () => {
  it('describe the trend of a queue and its time to drain', () => {
    const lag = { oldest_ms: 1, depth_per_second: -2, drains_in_ms: 2_400_000 }
    assert.equal(trendText(lag), 'drains in 40 min')
    assert.equal(trendText({ ...lag, depth_per_second: 0.5, drains_in_ms: null }), 'growing')
    assert.equal(trendText({ ...lag, depth_per_second: 0, drains_in_ms: null }), '')
    assert.equal(trendText({ ...lag, depth_per_second: null, drains_in_ms: null }), '')
    const waits = [400, 59_000, 5_400_000, 7_200_000, 3 * 86_400_000].map(formatWait)
    assert.deepEqual(waits, ['0 s', '59 s', '90 min', '2 h', '3 days'])
  })

  it("explain nsqadmin's error codes", () => {
    assert.match(explain('INVALID_TOPIC'), /^Invalid topic name\. Use up to 64/)
    for (const code of ['BAD_LOGIN', 'FORBIDDEN', 'TOPIC_HAS_NO_CHANNEL on a:1: a tail would'])
      assert.match(explain(code), /^[^_]+\. [^_]+\.$/)
    assert.equal(explain('toString'), 'toString')
    assert.equal(explain('something else'), 'something else')
  })

  it('name each unreachable server once', () => {
    const message =
      'WARNING: Get "http://10.0.0.1:4151/stats?format=json": no answer for 12s; ' +
      'Get "http://10.0.0.1:4151/info": no answer for 12s\nGet "http://b:1/x": connect 1 (connection refused)'
    assert.equal(
      explain(message),
      '10.0.0.1:4151 is not responding (no answer for 12s).\nb:1 is not responding (connect 1 (connection refused)).',
    )
  })

  it('explain a known refusal', () => {
    assert.match(explain(`WARNING: ${refusal('CHANNEL_FULL')}`), /^b:1: .* max_depth=0/)
    assert.equal(explain(refusal('toString')), refusal('toString'))
    assert.equal(
      explain(`UPSTREAM_ERROR: ${refusal('MSG_EMPTY')}`),
      'b:1: A message must have a body. Enter one.',
    )
    assert.match(explain(refusal('OF_A_LATER_RELEASE')), /refused this \(OF_A_LATER_RELEASE\)/)
  })

  it('give the reason for a connection error', () => {
    assert.equal(reasonOf('Get "http://b:1/x": no answer for 12s'), 'no answer for 12s')
    assert.equal(reasonOf('something else'), 'something else')
  })

  it('leave an unrecognized error unchanged', () => {
    const message = 'Get "http://b:1/nodes": 2 invalid nsqd registrations ignored'
    assert.equal(explain(`WARNING: ${message}`), message)
  })

  it('preview a message in one line', () => {
    assert.equal(preview('{\n  "a": 1\n}'), '{ "a": 1 }')
    assert.equal(preview('00ff', 'hex'), '00 ff')
    assert.equal(preview('x'.repeat(9_000)).length, 300)
  })
})
