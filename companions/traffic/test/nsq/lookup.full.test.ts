// Decodes the traffic between a real nsqd and a real nsqlookupd.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { after, test } from 'node:test'

import { DaemonProcess, scriptOf, until } from '@tsq/testing'

import { eventsOf, type EventCopy, type Step } from './support/conversation.ts'
import { TestNsqd } from './support/nsqd.ts'
import { Relay } from './support/relay.ts'

const NSQLOOKUPD = scriptOf('nsqlookupd')

const lookupd = new DaemonProcess([
  process.execPath,
  NSQLOOKUPD,
  '--tcp-address=127.0.0.1:0',
  '--http-address=127.0.0.1:0',
])
after(() => lookupd[Symbol.asyncDispose]())
await lookupd.listening()

/** The traffic from an nsqd's start to its shutdown. */
async function conversation(): Promise<readonly Step[]> {
  await using relay = await Relay.open(lookupd.tcpPort)
  {
    await using nsqd = await TestNsqd.start(`--lookupd-tcp-address=${relay.address}`)
    const answered = (count: number): Promise<void> =>
      until(`${count} answers`, () => {
        return eventsOf(relay.steps).filter(({ kind }) => kind === 'ok').length === count
      })
    const post = (what: string): Promise<Response> =>
      fetch(`http://${nsqd.process.httpAddress}/${what}`, { method: 'POST' })
    await answered(1)
    await post('topic/create?topic=orders')
    await answered(2)
    await post('channel/create?topic=orders&channel=billing')
    await answered(3)
    // This unregisters the channel too.
    await post('topic/delete?topic=orders')
    await answered(5)
  }
  return relay.steps
}

const steps = await conversation()

function lineOf({ kind, command, topic, channel, reason }: EventCopy): string {
  return [kind, command, topic, channel, reason].filter((value) => value !== undefined).join(' ')
}

test('registrations are reported with their responses', () => {
  const reported = eventsOf(steps)
  assert.deepEqual(reported.filter(({ kind }) => kind !== 'ok').map(lineOf), [
    'open',
    'identify IDENTIFY',
    'register REGISTER orders',
    'register REGISTER orders billing',
    'unregister UNREGISTER orders billing',
    'unregister UNREGISTER orders',
    'close fin',
  ])
  assert.deepEqual(reported.filter(({ kind }) => kind === 'ok').map(lineOf), [
    'ok IDENTIFY',
    ...Array.from({ length: 2 }, () => 'ok REGISTER orders'),
    ...Array.from({ length: 2 }, () => 'ok UNREGISTER orders'),
  ])
})

test('however the bytes are split, the events are the same', () => {
  const single = steps.flatMap((step) => {
    const { what } = step
    if (!Buffer.isBuffer(what)) return [step]
    return Array.from(what, (_, at): Step => ({ ...step, what: what.subarray(at, at + 1) }))
  })
  assert.deepEqual(eventsOf(single), eventsOf(steps))
})

test('a connection captured mid-stream is decoded', () => {
  const first = steps.findIndex(({ what }) => Buffer.isBuffer(what) && what.includes('orders\n'))
  const reported = eventsOf(steps.slice(first), { isMidStream: true }).map(lineOf)
  for (const line of ['register REGISTER orders billing', 'unregister UNREGISTER orders']) {
    assert.ok(reported.includes(line), reported.join(', '))
  }
})

test("nsqlookupd's errors are reported", async () => {
  await using relay = await Relay.open(lookupd.tcpPort)
  const socket = connect(relay.port, '127.0.0.1')
  socket.write('  V1PING\n')
  await once(socket, 'data')
  socket.write('REGISTER bad!topic\n')
  await once(socket, 'data')
  socket.end()
  await relay[Symbol.asyncDispose]()
  const reported = eventsOf(relay.steps).map(lineOf)
  assert.deepEqual(reported.slice(0, 4), [
    'open',
    'ping PING',
    'ok PING',
    'register REGISTER bad!topic',
  ])
  assert.match(reported[4]!, /^error REGISTER bad!topic E_/)
})
