// Programs that find their nodes through a gossiping nsqd with users must log in for the lookup too.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { gossipKeyFile, makeCertificates, until } from '@tsq/testing'

import { Admin, Consumer, ProducerPool } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'
import { HASH, PASSWORD } from './stage.ts'

const authorizations = [{ topic: '.*', channels: ['.*'], permissions: ['manage', 'subscribe'] }]

for (const usesTls of [false, true]) {
  test(`clients log in for their lookups, ${usesTls ? 'only over' : 'without'} TLS`, async (t) => {
    const { ca, cert, key } = makeCertificates()
    const nsqd = await startNsqd(t, undefined, {
      users: [{ name: 'ann', password_hash: HASH, authorizations }],
      gossipAddress: '127.0.0.1:0',
      gossipKeyFile: gossipKeyFile(),
      broadcastAddress: '127.0.0.1',
      ...(usesTls && { tlsCert: cert, tlsKey: key, httpsAddress: '127.0.0.1:0' }),
    })
    const logins = t.mock.method(nsqd.access.authenticator!, 'authenticate')
    const connection = {
      lookupd: nsqd.httpAddress,
      authSecret: `ann:${PASSWORD}`,
      ...(usesTls && { tls: { ca: readFileSync(ca) } }),
    }
    using admin = new Admin(connection)
    await admin.createChannel('orders', 'billing')
    await using pool = new ProducerPool(connection)
    await pool.publish('orders', 'first')
    await using consumer = new Consumer({
      ...connection,
      lookupdAuthorization: false,
      topic: 'orders',
      channel: 'billing',
    })
    const seen: string[] = []
    consumer.run((message) => void seen.push(message.text()))
    await until('the message has arrived', () => seen.includes('first'))
    const encrypted = logins.mock.calls.map((call) => call.arguments[1].isTls)
    assert.deepEqual(new Set(encrypted), new Set([usesTls]))
  })
}
