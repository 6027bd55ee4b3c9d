import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Conversation, type Segment } from '../support/conversation.ts'
import { pcap } from '../support/files.ts'
import { reassemble, listen } from '../support/collected.ts'
import { CapturedPackets } from '../../src/capture/captured-packets.ts'
import {
  addressesOf,
  ethernet,
  type Hosts,
  ip,
  ipv4,
  ipv6,
  onEthernet,
  tcp,
  V4,
  V6,
} from '../support/packets.ts'

const { segments } = new Conversation()
  .open()
  .say('client', `  V2${'x'.repeat(3_000)}`)
  .say('nsqd', 'hello')
  .close()

/** Reads the conversation from packets that `wrap` made. */
function assertReassembled(
  linkType: number,
  wrap: (segment: Segment, hosts: Hosts) => Buffer[],
): void {
  for (const hosts of [V4, V6]) {
    const packets = segments.flatMap((one) =>
      wrap(one, hosts).map((bytes) => ({ at: one.at, bytes })),
    )
    const { connections } = reassemble(pcap(packets, { linkType }))
    assert.equal(connections.length, 1)
    const { client, nsqd, connection } = connections[0]!
    assert.equal(client.text.length, 3_004)
    assert.equal(nsqd.text, 'hello')
    assert.deepEqual([client.missing, nsqd.missing], [0, 0])
    assert.deepEqual(connection.client, {
      host: hosts === V4 ? '10.0.0.7' : 'fd00::7',
      port: 40_001,
    })
    assert.deepEqual(connection.nsqd, { host: hosts === V4 ? '10.0.0.1' : 'fd00::1', port: 4150 })
  }
}

function etherType(packet: Buffer): number {
  return packet[0]! >> 4 === 4 ? 0x0800 : 0x86dd
}

function int16(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value >> 8, value & 255]))
}

const PADDING = Buffer.alloc(20)

test('Ethernet, with short frames padded', () => {
  assertReassembled(1, (one, hosts) => [Buffer.concat([ethernet(ip(one, hosts)), PADDING])])
})

test('Ethernet with one VLAN tag, and with two', () => {
  const macs = Buffer.alloc(12)
  assertReassembled(1, (one, hosts) => {
    const packet = ip(one, hosts)
    return [Buffer.concat([macs, int16(0x8100, 7, etherType(packet)), packet])]
  })
  assertReassembled(1, (one, hosts) => {
    const packet = ip(one, hosts)
    return [Buffer.concat([macs, int16(0x88a8, 7, 0x8100, 9, etherType(packet)), packet])]
  })
})

test('Linux cooked captures, versions 1 and 2', () => {
  assertReassembled(113, (one, hosts) => {
    const packet = ip(one, hosts)
    return [Buffer.concat([Buffer.alloc(14), int16(etherType(packet)), packet])]
  })
  assertReassembled(276, (one, hosts) => {
    const packet = ip(one, hosts)
    return [Buffer.concat([int16(etherType(packet)), Buffer.alloc(18), packet])]
  })
})

test('BSD loopback and raw IP', () => {
  const family = Buffer.from([30, 0, 0, 0])
  for (const linkType of [0, 108]) {
    assertReassembled(linkType, (one, hosts) => [Buffer.concat([family, ip(one, hosts)])])
  }
  for (const linkType of [12, 14, 101, 228, 229]) {
    assertReassembled(linkType, (one, hosts) => [ip(one, hosts)])
  }
})

test('offloaded packets with a length field of 0', () => {
  assertReassembled(101, (one, hosts) => {
    const packet = ip(one, hosts)
    packet.writeUInt16BE(0, hosts === V4 ? 2 : 4)
    return [packet]
  })
})

test('IP fragments, in any order', () => {
  assertReassembled(101, (one, hosts) => {
    const data = tcp(one, hosts)
    const addresses = addressesOf(one.by, hosts)
    const id = one.at % 65_536
    const parts: Buffer[] = []
    for (let at = 0; at < data.length; at += 1_000) {
      const part = data.subarray(at, at + 1_000)
      const hasMore = at + 1_000 < data.length
      if (hosts === V4) {
        parts.unshift(ipv4(addresses, part, 6, id, (at >> 3) | (hasMore ? 0x2000 : 0)))
      } else {
        const header = Buffer.concat([int16(6 << 8, at | (hasMore ? 1 : 0)), int16(0, id)])
        parts.unshift(ipv6(addresses, Buffer.concat([header, part]), 44))
      }
    }
    return parts
  })
})

test('IPv6 extension headers are skipped', () => {
  const { connections } = reassemble(
    pcap(
      segments.map((one) => {
        const hopByHop = Buffer.from([43, 1, ...Array.from({ length: 14 }, () => 0)])
        const routing = Buffer.from([51, 0, 0, 0, 0, 0, 0, 0])
        const authentication = Buffer.from([60, 4, ...Array.from({ length: 22 }, () => 0)])
        const options = Buffer.from([6, 0, 0, 0, 0, 0, 0, 0])
        const data = Buffer.concat([hopByHop, routing, authentication, options, tcp(one, V6)])
        return { at: one.at, bytes: ipv6(addressesOf(one.by, V6), data, 0) }
      }),
      { linkType: 101 },
    ),
  )
  assert.equal(connections[0]!.nsqd.text, 'hello')
})

/** UDP and Geneve headers, with options of that many words. */
function geneve(words: number, type: number): Buffer {
  return Buffer.concat([int16(50_000, 6081, 0, 0, words << 8, type), Buffer.alloc(4 + 4 * words)])
}

test('tunnels are decapsulated only on request', () => {
  const outer = Buffer.from([192, 168, 0, 1, 192, 168, 0, 2])
  const vxlan = Buffer.concat([int16(50_000, 4789, 0, 0), Buffer.alloc(8)])
  const linuxVxlan = Buffer.concat([int16(50_000, 8472, 0, 0), Buffer.alloc(8)])
  const wraps: readonly ((packet: Buffer) => Buffer)[] = [
    (packet) => ipv4(outer, packet, 4),
    (packet) => ipv4(outer, Buffer.concat([vxlan, ethernet(packet)]), 17),
    (packet) => ipv4(outer, Buffer.concat([linuxVxlan, ethernet(packet)]), 17),
    (packet) => ipv4(outer, Buffer.concat([geneve(0, 0x6558), ethernet(packet)]), 17),
    (packet) => ipv4(outer, Buffer.concat([geneve(3, 0x6558), ethernet(packet)]), 17),
    (packet) => ipv4(outer, Buffer.concat([geneve(1, 0x0800), packet]), 17),
    (packet) => ipv4(outer, Buffer.concat([int16(0, 0x0800), packet]), 47),
    (packet) => ipv4(outer, Buffer.concat([int16(0x2000, 0x6558, 0, 1), ethernet(packet)]), 47),
  ]
  for (const wrap of wraps) {
    for (const decapsulates of [true, false]) {
      const { connections, reassembly } = listen()
      const packets = new CapturedPackets(reassembly, decapsulates ? reassembly : undefined)
      for (const one of segments) {
        const packet = wrap(ip(one))
        packets.packet(packet, 0, packet.length, 0, one.at, 101)
      }
      assert.equal(connections.length, decapsulates ? 1 : 0)
    }
  }
})

test('packets other than TCP are counted and ignored', () => {
  const arp = Buffer.concat([Buffer.alloc(12), int16(0x0806), Buffer.alloc(28)])
  const udp = ethernet(ipv4(addressesOf('client', V4), Buffer.alloc(30), 17))
  const noise = [arp, udp, Buffer.alloc(3), Buffer.alloc(14)].map((bytes) => ({ at: 0, bytes }))
  const { connections, packets } = reassemble(pcap([...noise, ...onEthernet(segments)]))
  assert.equal(packets.packets, noise.length + segments.length)
  assert.equal(connections.length, 1)
})
