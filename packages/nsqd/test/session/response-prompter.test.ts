import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'
import { Client, isHeartbeat } from '@tsq/testing'

import { ResponsePrompter } from '../../src/session/response-prompter.ts'
import { runNsqd } from '../support/nsqd.ts'

test('prompts slow down, start again with a delivery, and end with the last response', () => {
  const clock = new ManualClock()
  let isAwaited = true
  let beats = 0
  const prompter = new ResponsePrompter(clock, {
    awaitsResponse: () => isAwaited,
    sendHeartbeat: () => void (beats += 1),
  })
  const beatsIn = (ms: number): number => {
    beats = 0
    for (let i = 0; i < ms; i++) clock.advance(1)
    return beats
  }
  prompter.delivered()
  assert.deepEqual(
    [beatsIn(2), beatsIn(3), beatsIn(1), beatsIn(3_000), beatsIn(5_000)],
    [1, 0, 1, 8, 0],
  )
  prompter.delivered()
  assert.equal(beatsIn(100), 5)
  prompter.delivered()
  assert.equal(beatsIn(2), 1)
  isAwaited = false
  assert.equal(beatsIn(3_000), 0)
})

test('only nsq-j on an ordered channel is prompted', async (t) => {
  const { tcpAddress } = await runNsqd(t, {
    shutdownGraceMs: 0,
    topics: [{ match: 'keyed', order_by: 'json:/k' }],
  })
  const receive = async (topic: string, userAgent: string): Promise<Client> => {
    const client = await Client.open(tcpAddress)
    t.after(() => client.close())
    await client.request('IDENTIFY', JSON.stringify({ user_agent: userAgent }))
    await client.subscribe(topic, 'c', 1)
    await client.publish(topic, JSON.stringify({ k: userAgent }))
    await client.until(() => client.messages.length > 0)
    return client
  }
  const others = [await receive('plain', 'nsq-j/1.2'), await receive('keyed', 'nsqjs/0.13.0')]
  const prompted = await receive('keyed', 'nsq-j/1.2')
  await prompted.until(() => prompted.frames.filter(isHeartbeat).length >= 3)
  assert.ok(others.every(({ frames }) => !frames.some(isHeartbeat)))
})
