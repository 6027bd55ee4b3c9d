// HTTP publishes become the commands with the same effect. `interop/traffic` checks that against real nsqds.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { batch } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { Body } from '../../src/nsq/body.ts'
import { translatePublish } from '../../src/nsq/others/http-publish.ts'
import { messagesIn } from '../../src/record/messages.ts'
import { Conversation } from '../support/conversation.ts'
import { decode, type Decoded } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { onEthernet, V4 } from '../support/packets.ts'

const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nOK'
const BINARY = batch(['a\nb', 'c']).toString('latin1')

function post(target: string, body: string, headers = ''): string {
  return `POST ${target} HTTP/1.1\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`
}

/** The client and nsqd take turns. */
function decodeTurns(...turns: readonly string[]): Promise<Decoded> {
  const conversation = new Conversation().open()
  for (const [i, turn] of turns.entries()) conversation.say(i % 2 === 0 ? 'client' : 'nsqd', turn)
  return decode([pcap(onEthernet(conversation.segments, { ...V4, nsqdPort: 4151 }))])
}

const REQUESTS: readonly (readonly [
  target: string,
  body: string,
  bodies: string[],
  delayMs?: number,
])[] = [
  ['/mpub?topic=t&binary=True', BINARY, ['a\nb', 'c']],
  ['/mpub?topic=t&binary', `${BINARY}ignored`, ['a\nb', 'c']],
  ['/mpub?topic=t&binary=0&binary=1', 'a\r\n\nb', ['a\r', 'b']],
  ['/mpub?topic=t&defer=5000', 'a', ['a']],
  ['/mpub?topic=t', '\n', []],
  ['http://queue:4151/pub?topic=t', 'a', ['a']],
  ['/%70ub?topic=t&defer=250', 'a', ['a'], 250],
  ['/pub?topic=t&defer=2s', 'a', ['a'], 2_000],
  ['/pub?topic=t&defer=-1', 'a', ['a']],
  [`/pub?topic=t&x=${'y'.repeat(1_100)}`, 'a', ['a']],
]
for (const [target, body, expected, delayMs] of REQUESTS) {
  test(`POST ${target.slice(0, 40)}`, async () => {
    const { bodies, publishes, isComplete } = await decodeTurns(post(target, body), OK)
    assert.deepEqual([bodies, publishes[0]?.publish.delayMs, isComplete], [expected, delayMs, true])
  })
}

test('a key, a time to live and X-NSQEXT headers become message headers', async () => {
  const request = post('/pub?topic=t&key=k&ttl=30s', 'a', 'X-NSQEXT-City: Z\xc3\xbcrich\r\n')
  const [{ publish } = assert.fail()] = (await decodeTurns(request, OK)).publishes
  assert.deepEqual(messagesIn(publish), [
    { body: Buffer.from('a'), headers: { city: 'Zürich', '##key': 'k', '##ttl': '30000' } },
  ])
})

test('responses stay with their requests after HEAD, and when one comes before the body', async () => {
  const refusal = 'HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n'
  const large = post('/pub?topic=t', 'large')
  const { bodies, codes } = await decodeTurns(
    'HEAD /ping HTTP/1.1\r\n\r\n',
    OK.slice(0, -2),
    large.slice(0, -3),
    refusal,
    large.slice(-3) + post('/pub?topic=t', 'small'),
    OK,
  )
  assert.deepEqual({ bodies, codes }, { bodies: ['large', 'small'], codes: ['HTTP_413', ''] })
})

test('a publish to one channel keeps it, and the next one does not', async () => {
  const turns = ['&channel=c%23ephemeral', ''].flatMap((rest) => [
    post(`/pub?topic=t${rest}`, 'a'),
    OK,
  ])
  const { publishes, isComplete } = await decodeTurns(...turns)
  assert.deepEqual(
    publishes.map(({ publish }) => publish.channel),
    ['c#ephemeral', undefined],
  )
  assert.ok(isComplete)
})

test('any request is translated without an error, and text always into a valid batch', async () => {
  const path = fc.constantFrom('/pub?', '/mpub?', '/mpub?binary=1&', '/pub?key=', '/pub?defer=')
  await fc.assert(
    fc.property(path, fc.string(), fc.uint8Array(), (start, query, bytes) => {
      const body = new Body()
      body.set(bytes, 0, bytes.length)
      const head = {
        method: 'POST',
        target: start + query,
        version: '1.1',
        headers: [],
        beganAt: 0,
      }
      const publish = translatePublish(head, body)
      assert.ok(!((publish?.delay ?? 0) < 0))
      if (publish === undefined || start !== '/mpub?') return
      const whole = Buffer.from(body.source.subarray(body.start, body.end))
      assert.notEqual(messagesIn({ command: publish.command, body: whole }), undefined)
    }),
  )
})
