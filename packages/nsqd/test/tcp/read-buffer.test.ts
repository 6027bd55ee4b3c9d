import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { suite, type TestContext, test } from 'node:test'

import { makeCertificates } from '@tsq/testing'

import { startReading } from '../../src/tcp/read-buffer.ts'
import { runNsqd } from '../support/nsqd.ts'
import { UpgradingClient } from '../support/upgrading-client.ts'

/** Both ends of a connection that was accepted as nsqd accepts them. */
async function accept(t: TestContext): Promise<{ accepted: Socket; client: Socket }> {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [accepted] = (await once(server, 'connection')) as [Socket]
  t.after(() => {
    client.destroy()
    server.close()
  })
  return { accepted, client }
}

/** Sends two pieces, the second after the first has come, and returns what was read. */
async function readTwoPieces(
  client: Socket,
  start: (onBytes: (bytes: Buffer) => void) => Duplex,
): Promise<{ text: string; stream: Duplex }> {
  let text = ''
  const stream = start((bytes) => {
    if (text === '') client.end(' two')
    text += bytes.toString()
  })
  client.write('one')
  await once(stream, 'end')
  stream.destroy()
  return { text, stream }
}

void suite('a connection that was accepted paused is read', { timeout: 10_000 }, () => {
  void test('into the shared buffer, by a socket that takes it over', async (t) => {
    const { accepted, client } = await accept(t)
    const { text, stream } = await readTwoPieces(client, (onBytes) =>
      startReading(accepted, onBytes, true),
    )
    assert.equal(text, 'one two')
    assert.notEqual(stream, accepted)
  })

  void test('in the ordinary way if Node lacks the internals for the shared buffer', async (t) => {
    const { accepted, client } = await accept(t)
    const { _handle: handle } = accepted as unknown as { _handle: { useUserBuffer: unknown } }
    assert.equal(typeof handle.useUserBuffer, 'function')
    handle.useUserBuffer = undefined
    const { text, stream } = await readTwoPieces(client, (onBytes) =>
      startReading(accepted, onBytes, true),
    )
    assert.equal(text, 'one two')
    assert.equal(stream, accepted)
  })
})

void test(
  'with --shared-read-buffer=false nsqd runs commands as always, through every layer',
  { timeout: 20_000 },
  async (t) => {
    const { cert, key } = makeCertificates()
    const nsqd = await runNsqd(t, { sharedReadBuffer: false, tlsCert: cert, tlsKey: key })
    for (const fields of [
      {},
      { snappy: true },
      { tls_v1: true },
      { tls_v1: true, deflate: true },
    ]) {
      const { client } = await UpgradingClient.identified(nsqd.tcpAddress, {
        feature_negotiation: true,
        ...fields,
      })
      client.command('PUB t', 'x'.repeat(1_000_000))
      await client.expectOk()
      client.close()
    }
    assert.equal(nsqd.broker.find('t')!.stats().messageBytes, 4_000_000)
  },
)
