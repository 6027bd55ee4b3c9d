// A secret with characters that nobody sees works, or the error names them.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import type { Nsqd } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { Admin, Consumer, Producer, ProducerPool, Queue } from '../../src/index.ts'
import { Writer } from '../../src/nsqjs.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

/** An nsqd whose auth server accepts exactly these secrets. */
async function guardedNsqd(t: TestContext, ...accepted: string[]): Promise<Nsqd> {
  const authServer = createServer(({ url }, response) => {
    const secret = new URL(url!, 'http://auth').searchParams.get('secret')!
    const grant = { topic: '.*', channels: ['.*'], permissions: ['publish', 'subscribe'] }
    response.statusCode = accepted.includes(secret) ? 200 : 403
    response.end(JSON.stringify({ ttl: 3_600, authorizations: [grant] }))
  })
  await once(authServer.listen(0, '127.0.0.1'), 'listening')
  t.after(() => authServer.close())
  const { port } = authServer.address() as AddressInfo
  return startNsqd(t, undefined, { httpAuth: true, authHttpAddresses: [`127.0.0.1:${port}`] })
}

/** Rejects with the client's first error, whether it is emitted or thrown. */
async function attempt(
  client: { on(event: 'error', listener: (error: Error) => void): unknown; close(): unknown },
  use: () => Promise<unknown>,
): Promise<void> {
  try {
    await new Promise((resolve, reject) => {
      client.on('error', reject)
      use().then(resolve, reject)
    })
  } finally {
    await client.close()
  }
}

const ENTRY_POINTS: Record<string, (nsqd: Nsqd, authSecret: string) => Promise<unknown>> = {
  Producer({ tcpAddress: nsqd }, authSecret) {
    const producer = new Producer({ nsqd, authSecret })
    return attempt(producer, () => producer.connect())
  },
  ProducerPool({ tcpAddress }, authSecret) {
    const pool = new ProducerPool({ nsqd: [tcpAddress], authSecret })
    // A pool keeps a publish for other nodes, and `close` would wait for it.
    const refused = new AbortController()
    pool.on('error', (error) => refused.abort(error))
    return attempt(pool, () => pool.publish('t', 'x', { signal: refused.signal }))
  },
  Consumer({ tcpAddress: nsqd }, authSecret) {
    const consumer = new Consumer({ topic: 't', channel: 'c', nsqd, authSecret })
    return attempt(consumer, () => {
      consumer.run(() => {})
      return once(consumer, 'connect')
    })
  },
  'the Writer of nsqjs'({ tcpPort }, authSecret) {
    const writer = new Writer('127.0.0.1', tcpPort, { authSecret })
    return attempt(writer, () => {
      writer.connect()
      return once(writer, 'ready')
    })
  },
  async Admin({ httpAddress: nsqd }, authSecret) {
    const admin = new Admin({ nsqd, authSecret })
    await admin.createTopic('t').finally(() => admin.close())
  },
}

for (const [name, logIn] of Object.entries(ENTRY_POINTS)) {
  test(`${name} sends a secret unchanged, and names what may have spoiled it`, async (t) => {
    const nsqd = await guardedNsqd(t, 'key', 'padded ', 'line\n')
    for (const secret of ['key', 'padded ', 'line\n']) await logIn(nsqd, secret)
    await assert.rejects(logIn(nsqd, 'key\n'), /the secret ends with a newline/)
    await assert.rejects(logIn(nsqd, 'key\r\n'), /the secret ends with a newline/)
    await assert.rejects(logIn(nsqd, '\ufeffkey'), /the secret begins with a byte order mark/)
    await assert.rejects(logIn(nsqd, 'key '), /the secret ends with whitespace/)
    await assert.rejects(logIn(nsqd, 'wrong'), ({ message }: Error) => !/the secret/.test(message))
  })
}

test('Queue drops a line end, and names a byte order mark', async (t) => {
  const { httpAddress: address } = await guardedNsqd(t, 'key')
  const add = (authSecret: string): Promise<void> => {
    const queue = new Queue('mail', { connection: { address, authSecret } })
    return attempt(queue, () => queue.add({}))
  }
  await add('key\r\n')
  await assert.rejects(add('\ufeffkey\n'), /the secret begins with a byte order mark/)
})

test('commands read a secret file as editors save it, and name a trailing space', async (t) => {
  const { httpAddress, tcpAddress } = await guardedNsqd(t, 'key')
  using folder = new TempFolder('tsq')
  const run = (content: string | Buffer) => {
    writeFileSync(folder.at('secret'), content)
    const flag = `--nsqd-secret-file=${folder.at('secret')}`
    return Promise.all([
      tsq('pub', flag, `--nsqd-tcp-address=${tcpAddress}`, 't', 'x'),
      tsq('topic', 'create', flag, `--nsqd-http-address=${httpAddress}`, 't'),
    ])
  }
  for (const content of ['key\n', '\ufeffkey\r\n', Buffer.from('\ufeffkey\r\n', 'utf16le')]) {
    for (const { code, err } of await run(content)) assert.equal(code, 0, err)
  }
  for (const { err } of await run('key \n')) assert.match(err, /the secret ends with whitespace/)
})
