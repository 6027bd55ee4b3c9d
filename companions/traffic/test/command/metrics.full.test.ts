import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Consumer } from '@tsq/client'
import { Client, findFreePort, until } from '@tsq/testing'

import { TestNsqd } from '../nsq/support/nsqd.ts'
import { Command } from '../support/command.ts'

test('--metrics-address serves counts and handler latencies', async () => {
  await using nsqd = await TestNsqd.start()
  const proxy = `127.0.0.1:${await findFreePort()}`
  using sniff = new Command(
    'sniff',
    `--proxy=${proxy}`,
    `--proxy-to=${nsqd.process.tcpAddress}`,
    `--metrics-address=127.0.0.1:${await findFreePort()}`,
  )
  await sniff.waitForStderr('clients may connect to')
  using client = await Client.open(proxy)
  for (let i = 0; i < 3; i++) await client.publish('orders', `order ${i}`)
  const consumer = new Consumer({ topic: 'orders', channel: 'billing', nsqd: proxy })
  consumer.run(() => {})
  const [url] = /http:\S+/.exec(sniff.stderr)!
  const of = '{topic="orders",channel="billing"}'
  await until('three messages are finished', async () => {
    const text = await (await fetch(url)).text()
    return [
      'nsq_sniffed_published_total{topic="orders"} 3',
      `nsq_sniffed_delivered_total${of} 3`,
      `nsq_sniffed_in_flight${of} 0`,
      `nsq_sniffed_finish_seconds_count${of} 3`,
      'nsq_sniffed_finish_seconds_bucket{topic="orders",channel="billing",le="3600"} 3',
    ].every((line) => text.includes(`${line}\n`))
  })
  await consumer.close()
  sniff.signal('SIGINT')
  assert.equal(await sniff.end(), 0, sniff.stderr)
})
