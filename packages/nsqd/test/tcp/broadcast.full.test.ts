import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'

import { Client, makeCertificates, seededBytes, until } from '@tsq/testing'

import { runNsqd, temporaryFolder } from '../support/nsqd.ts'
import { UpgradingClient } from '../support/upgrading-client.ts'

const MIB = 1024 * 1024
/** Incompressible, and more than the kernel buffers for a Unix socket that is not read. */
const BODY = seededBytes(MIB)
const CONSUMERS = 24
const { cert, key } = makeCertificates()
const OPTIONS = { connectionBytes: 16 * MIB, maxBodySize: 2 * MIB, tlsCert: cert, tlsKey: key }

for (const feature of ['plain', 'extend_support', 'tls_v1', 'snappy', 'deflate']) {
  test(`a message that exceeds --connection-bytes only if it is copied reaches every channel: ${feature}`, async (t) => {
    const nsqd = await runNsqd(t, { ...OPTIONS, tcpAddress: join(await temporaryFolder(t), 's') })
    const consumers: UpgradingClient[] = []
    for (let i = 0; i < CONSUMERS; i++) {
      const fields = { [feature]: true, deflate_level: 1 }
      const { client } = await UpgradingClient.identified(nsqd.tcpAddress, fields)
      t.after(() => client.close())
      client.command(`SUB t c${i}\nRDY 1`)
      await client.expectOk()
      client.socket.pause()
      consumers.push(client)
    }
    const producer = await Client.open(nsqd.tcpAddress)
    t.after(() => producer.close())
    producer.command('PUB t', BODY)
    assert.equal((await producer.next()).text, 'OK')
    const channels = [...nsqd.broker.find('t')!.channels.values()]
    await until('it is sent', () => channels.every((one) => one.stats().depth === 0))
    assert.deepEqual(
      channels.map((one) => one.subscribers.length),
      consumers.map(() => 1),
    )

    // Memory is short by the time of the last.
    for (const client of [consumers[0]!, consumers.at(-1)!]) {
      client.socket.resume()
      const body = Buffer.from((await client.next()).text, 'latin1')
      assert.ok(body.subarray(feature === 'extend_support' ? 1 : 0).equals(BODY))
    }
  })
}
