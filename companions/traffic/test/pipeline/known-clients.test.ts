import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'

import { Traffic } from '../../src/measure/traffic.ts'
import { KnownClients } from '../../src/pipeline/known-clients.ts'
import { Sniffer } from '../../src/sniffer.ts'
import { Conversation, START } from '../support/conversation.ts'
import { pcap } from '../support/files.ts'
import { PORTS } from '../support/collected.ts'
import { onEthernet } from '../support/packets.ts'
import { IDS, message } from '../support/sample-capture.ts'

test('names are looked up again, and apply to connections that are already being decoded', async (t) => {
  const channels = [{ channel_name: 'billing', clients: [{ remote_address: '10.0.0.7:40001' }] }]
  const statuses = [503, 200]
  await using nsqd = createServer((_, response) => {
    response.statusCode = statuses.shift()!
    response.end(JSON.stringify({ topics: [{ topic_name: 'orders', channels }] }))
  })
  await once(nsqd.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(nsqd.address() as AddressInfo).port}`
  t.mock.timers.enable({ apis: ['setTimeout'] })
  using known = new KnownClients()
  const traffic = new Traffic()
  const options = { ports: PORTS, keptBytes: 0, decapsulate: false }
  const sniffer = new Sniffer({ ...options, findClient: (one) => known.find(one) }, (event) =>
    traffic.event(event),
  )
  const conversation = new Conversation()
  for (const id of IDS)
    conversation.say('nsqd', message(id, 'x', 1, START)).say('client', `FIN ${id}\n`)
  const packets = onEthernet(conversation.segments)
  const warnings: string[] = []
  let onUpdate: (() => void) | undefined

  await known.start({
    addresses: [address],
    isGuessed: false,
    onUpdate: () => onUpdate?.(),
    warn: (text) => void warnings.push(text),
  })
  sniffer.newReader().write(pcap(packets.slice(0, 2)))
  await new Promise<void>((resolve) => {
    onUpdate = resolve
    t.mock.timers.tick(10_000)
  })
  sniffer.refreshNames()
  sniffer.newReader().write(pcap(packets.slice(2)))

  assert.deepEqual(warnings, [`cannot look up client names at ${address}: HTTP status 503`])
  assert.deepEqual(
    [...traffic.channels].map(([name, { finished, consumers }]) => [name, finished, consumers]),
    [
      ['?/?', 1, 0],
      ['orders/billing', 1, 1],
    ],
  )
})
