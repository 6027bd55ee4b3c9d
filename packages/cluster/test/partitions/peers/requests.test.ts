import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'

import { Requests } from '../../../src/partitions/peers/requests.ts'
import type { Bus, BusHandler } from '../../../src/replication/transport.ts'

test('a response that NATS would refuse is replaced by an error', async () => {
  const handlers = new Map<string, BusHandler>()
  const bus: Bus = {
    maxBodyBytes: 1_000,
    publish: () => undefined,
    subscribe: (subject, handler) => void handlers.set(subject, handler),
    request: (subject, body) =>
      new Promise((resolve) => {
        handlers.get(subject)!(Buffer.from(body), (response) => resolve(Buffer.from(response)))
      }),
  }
  const context = {
    clock: new ManualClock(),
    signal: new AbortController().signal,
    random: () => 0,
  }
  new Requests(bus, context, 'leader').handle('publish', async (_, body) =>
    Buffer.alloc(Number(String(body))),
  )
  const sender = new Requests(bus, context, 'sender')
  const send = (bytes: number) =>
    sender.send('leader', 'publish', 0, Buffer.from(String(bytes)), 1_000)
  assert.equal((await send(990)).length, 990)
  await assert.rejects(send(1_000), /exceeds the payload limit/)
})
