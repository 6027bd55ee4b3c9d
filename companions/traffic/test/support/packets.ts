// Wraps segments in TCP, IP and Ethernet headers.

import type { Segment, Sender } from './conversation.ts'

export interface Hosts {
  readonly client: readonly number[]
  readonly nsqd: readonly number[]
  readonly clientPort: number
  readonly nsqdPort: number
}

export const V4: Hosts = {
  client: [10, 0, 0, 7],
  nsqd: [10, 0, 0, 1],
  clientPort: 40_001,
  nsqdPort: 4150,
}
export const V6: Hosts = {
  client: [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7],
  nsqd: [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1],
  clientPort: 40_001,
  nsqdPort: 4150,
}

export interface Packet {
  readonly at: number
  readonly bytes: Buffer
  /** Its length before the capture cut it. */
  readonly original?: number
}

const TCP = 6
const WINDOW = 512

export function tcp({ by, flags, sequence, acknowledged, bytes }: Segment, hosts: Hosts) {
  const header = Buffer.alloc(20)
  const [from, to] = portsOf(by, hosts)
  header.writeUInt16BE(from, 0)
  header.writeUInt16BE(to, 2)
  header.writeUInt32BE(sequence, 4)
  header.writeUInt32BE(acknowledged, 8)
  header[12] = 5 << 4
  header[13] = flags
  header.writeUInt16BE(WINDOW, 14)
  return Buffer.concat([header, bytes])
}

function portsOf(by: Sender, { clientPort, nsqdPort }: Hosts): [number, number] {
  return by === 'client' ? [clientPort, nsqdPort] : [nsqdPort, clientPort]
}

export function addressesOf(by: Sender, { client, nsqd }: Hosts): Buffer {
  return Buffer.from(by === 'client' ? [...client, ...nsqd] : [...nsqd, ...client])
}

export function ipv4(addresses: Buffer, data: Buffer, protocol = TCP, id = 0, fragment = 0x4000) {
  const header = Buffer.alloc(12)
  header[0] = 0x45
  header.writeUInt16BE(20 + data.length, 2)
  header.writeUInt16BE(id, 4)
  header.writeUInt16BE(fragment, 6)
  header[8] = 64
  header[9] = protocol
  const whole = Buffer.concat([header, addresses])
  let sum = 0
  for (let at = 0; at < 20; at += 2) sum += whole.readUInt16BE(at)
  whole.writeUInt16BE(~((sum & 0xffff) + (sum >>> 16)) & 0xffff, 10)
  return Buffer.concat([whole, data])
}

export function ipv6(addresses: Buffer, data: Buffer, next = TCP) {
  const header = Buffer.alloc(8)
  header[0] = 0x60
  header.writeUInt16BE(data.length, 4)
  header[6] = next
  header[7] = 64
  return Buffer.concat([header, addresses, data])
}

export function ip(segment: Segment, hosts: Hosts = V4): Buffer {
  const wrap = hosts.client.length === 4 ? ipv4 : ipv6
  return wrap(addressesOf(segment.by, hosts), tcp(segment, hosts))
}

export function ethernet(packet: Buffer): Buffer {
  const header = Buffer.alloc(14)
  header.writeUInt16BE(packet[0]! >> 4 === 4 ? 0x0800 : 0x86dd, 12)
  return Buffer.concat([header, packet])
}

/** The segments as they are on Ethernet. */
export function onEthernet(segments: readonly Segment[], hosts: Hosts = V4): Packet[] {
  return segments.map((segment) => ({ at: segment.at, bytes: ethernet(ip(segment, hosts)) }))
}

const TCP_AT = 34

/** A copy with a correct TCP checksum, for IPv4 on Ethernet. */
export function withChecksum(packet: Buffer): Buffer {
  const copy = Buffer.from(packet)
  copy.writeUInt16BE(0, TCP_AT + 16)
  const length = copy.length - TCP_AT
  const summed = Buffer.concat([copy.subarray(26), Buffer.alloc(length % 2)])
  let sum = TCP + length
  for (let at = 0; at < summed.length; at += 2) sum += summed.readUInt16BE(at)
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16)
  copy.writeUInt16BE(~sum & 0xffff, TCP_AT + 16)
  return copy
}
