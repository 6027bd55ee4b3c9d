import assert from 'node:assert/strict'
import type { EventEmitter } from 'node:events'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { Consumer } from '../src/consumer/consumer.ts'
import { ConnectionError } from '../src/errors.ts'
import { Outage } from '../src/outage.ts'
import { ProducerPool } from '../src/producer/producer-pool.ts'
import { FakeLookupd } from './support/fake-lookupd.ts'
import { FakeNsqd } from './support/fake-nsqd.ts'
import { QUICK } from './support/publishing.ts'

const CLIENTS = {
  pool: (nsqd: string) => new ProducerPool({ nsqd: [nsqd], ...QUICK }),
  consumer: (nsqd: string) => {
    const consumer = new Consumer({ topic: 't', channel: 'c', nsqd, ...QUICK })
    consumer.run(() => {})
    return consumer
  },
}

for (const [name, create] of Object.entries(CLIENTS)) {
  test(`a ${name} reports each outage of a node once`, async (t) => {
    let fake = await FakeNsqd.start()
    const listen = { port: fake.port, host: '127.0.0.1' }
    const client = create(fake.address)
    t.after(() => client.close())
    const counts = { connects: 0, reports: 0, repeats: 0 }
    ;(client as EventEmitter)
      .on('connect', () => counts.connects++)
      .on(
        'error',
        ({ code }: ConnectionError) => (counts.reports += Number(code === 'ERR_CONNECT')),
      )
      .on(Symbol.for('tsq.stillFailing'), () => counts.repeats++)
    for (const outage of [1, 2]) {
      if (outage > 1) fake = await FakeNsqd.start({ listen })
      await until('it is connected', () => counts.connects === outage)
      await fake.close()
      counts.repeats = 0
      await until('it has tried again', () => counts.repeats >= 3)
      assert.equal(counts.reports, outage)
    }
  })
}

test('an nsqlookupd that fails is reported once, and again when that changes', async () => {
  await using lookupd = await FakeLookupd.start()
  lookupd.response = { status: 500, text: 'broken' }
  await using pool = new ProducerPool({ lookupd: lookupd.address, lookupdPollIntervalMs: 10 })
  const errors: Error[] = []
  pool.on('error', (error) => errors.push(error))
  for (const [response, count] of [
    [lookupd.response, 1],
    [{ status: 503, text: 'busy' }, 2],
    [undefined, 2],
    [{ status: 503, text: 'busy' }, 3],
  ] as const) {
    lookupd.response = response
    const polls = lookupd.requests.length + 3
    await until('further polls', () => lookupd.requests.length >= polls)
    assert.equal(errors.length, count)
  }
})

function failure(code: string, localPort: number): Error {
  const cause = Object.assign(new Error(code), { code })
  return new ConnectionError('ERR_CONNECT', `${code} - Local (:${localPort})`, { cause })
}

test('failures that alternate, or name the local port, are each new once', () => {
  const outage = new Outage()
  const codes = ['EHOSTUNREACH', 'ETIMEDOUT', 'EHOSTUNREACH', 'ETIMEDOUT', 'ECONNREFUSED']
  assert.deepEqual(
    codes.map((code, i) => outage.repeats(failure(code, i))),
    [false, false, true, true, false],
  )
})
