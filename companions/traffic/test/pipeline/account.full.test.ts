import assert from 'node:assert/strict'
import { test } from 'node:test'

import { batch, Random, sized } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { Sniffer } from '../../src/sniffer.ts'
import { compressed } from '../nsq/support/compressed.ts'
import type { Step } from '../nsq/support/conversation.ts'
import { START } from '../support/conversation.ts'
import { recut } from '../support/damage.ts'
import { decode, OK, orders, producer, pub } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { PORTS } from '../support/collected.ts'
import { ethernet, ip, ipv4, onEthernet, V4 } from '../support/packets.ts'
import { segmentsOf } from '../support/traffic-segments.ts'

/** A producer with distinct bodies, which sends bursts of PUB and MPUB. */
function traffic(seed: number): { steps: Step[]; commands: Set<string> } {
  const random = new Random(seed)
  const steps: Step[] = []
  const commands = new Set<string>()
  const say = (side: Step['side'], what: Buffer): void => {
    steps.push({ connection: 1, side, at: START + 100 * steps.length, what })
  }
  say('client', Buffer.from('  V2'))
  for (let round = 0; round < 12; round++) {
    const burst = Array.from({ length: random.between(1, 4) }, () => {
      const body = random.bytes(random.between(8, 300))
      const whole = random.chance(0.7) ? body : batch([body, 'x'])
      commands.add(`${whole === body ? 'PUB' : 'MPUB'} ${whole.toString('hex')}`)
      return whole === body
        ? pub(body)
        : Buffer.concat([Buffer.from('MPUB orders\n'), sized(whole)])
    })
    say('client', Buffer.concat(burst))
    say('nsqd', Buffer.concat(burst.map(() => OK)))
  }
  return { steps, commands }
}

test('every payload byte is accounted for, and a complete account means that no publish is missing', async () => {
  const encodings = fc.constantFrom('plain', 'snappy', 'deflate')
  const share = fc.constantFrom(0, 0, 0.05, 0.3)
  let complete = 0
  await fc.assert(
    fc.property(fc.nat(), encodings, share, share, (seed, encoding, skipped, lost) => {
      const random = new Random(seed)
      const { steps, commands } = traffic(seed)
      const all = recut(
        segmentsOf(encoding === 'plain' ? steps : compressed(steps, encoding)),
        seed,
      )
      const from = Math.floor(skipped * all.length)
      // Losses at either end of a capture leave no trace.
      const kept = all
        .slice(from)
        .filter((_, i, { length }) => i < 3 || i >= length - 3 || !random.chance(lost))
      const found: string[] = []
      const options = { ports: PORTS, keptBytes: 1 << 20, decapsulate: false }
      const sniffer = new Sniffer(options, ({ kind, command, isWhole, source, start, end }) => {
        const body = Buffer.from(source.subarray(start, end))
        if (kind === 'pub' && isWhole) found.push(`${command} ${body.toString('hex')}`)
      })
      sniffer.newReader().write(pcap(onEthernet(kept)))
      sniffer.end()
      const { account } = sniffer
      const captured = kept.reduce((sum, { bytes }) => sum + bytes.length, 0)
      const counted = account.payloadBytes - account.undecodedBytes.missing + account.duplicateBytes
      assert.equal(counted, captured)
      assert.ok(Object.values(account.undecodedBytes).every((bytes) => bytes >= 0))
      assert.ok(found.every((one) => commands.has(one)))
      if (from === 0 && lost === 0) assert.ok(account.isComplete)
      if (!account.isComplete) return
      complete += 1
      assert.deepEqual(found, [...commands].slice(from === 0 ? 0 : -found.length))
    }),
    { numRuns: 150 },
  )
  assert.ok(complete > 10)
})

const { segments } = producer(orders(3))
const TUNNEL_ENDS = Buffer.from([192, 168, 0, 1, 192, 168, 0, 2])
const tunnelled = segments.map((one) => ({
  at: one.at,
  bytes: ethernet(ipv4(TUNNEL_ENDS, ip(one), 4)),
}))
const EMPTY: readonly (readonly [string, Buffer, RegExp])[] = [
  ['no packets', pcap([]), /the capture has no packets; check tcpdump's -i/],
  [
    'another port',
    pcap(onEthernet(segments.slice(4), { ...V4, nsqdPort: 5150 })),
    /try --port=5150/,
  ],
  ['a tunnel', pcap(tunnelled), /inside tunnels; add --decapsulate/],
  [
    'a short snapshot length',
    pcap(
      onEthernet(segments).map(({ at, bytes }) => ({
        at,
        bytes: bytes.subarray(0, 72),
        original: bytes.length,
      })),
    ),
    /capture with tcpdump -s 0/,
  ],
  ['no publishes', pcap(onEthernet(segments.slice(0, 4))), /carried none; check that --port/],
]
for (const [name, capture, cause] of EMPTY) {
  test(`no messages because of ${name}: the report names the cause and a flag`, async () => {
    const { bodies, report } = await decode([capture])
    assert.deepEqual(bodies, [])
    assert.match(report.split('\n')[0]!, cause)
  })
}

test('the flags that the report suggests recover the messages', async () => {
  assert.deepEqual((await decode([pcap(tunnelled)], { decapsulate: true })).bodies, orders(3))
  assert.deepEqual((await decode([EMPTY[1]![1]], { ports: [5150] })).bodies, orders(3))
})

test('an nsqd that is detected on another port, but has earlier connections too, is reported', async () => {
  const hosts = { ...V4, nsqdPort: 5150 }
  const earlier = producer(orders(2), { client: 1 << 30 }).segments.slice(4)
  const packets = [
    ...onEthernet(segments, hosts),
    ...onEthernet(earlier, { ...hosts, clientPort: 40_002 }),
  ]
  const { bodies, report, isComplete } = await decode([pcap(packets)])
  assert.deepEqual([bodies, isComplete], [orders(3), false])
  assert.match(report, /use --port=4150,4151,5150/)
})
