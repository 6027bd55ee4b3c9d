// Hot. Finds the packet inside a tunnel's packet.

import { ETHERNET, findIp } from './link.ts'

const IPIP = 4
const UDP = 17
const IPV6_IN_IP = 41
const GRE = 47

/** The assigned port, and the default of Linux, which Flannel and Cilium use. */
const VXLAN_PORTS = [4789, 8472]
const GENEVE_PORT = 6081
const UDP_BYTES = 8
/** The size of a VXLAN header, and of a Geneve header without options. */
const HEADER_BYTES = 8
const GRE_BYTES = 4
/** The protocol type of an Ethernet frame in GRE and Geneve. */
const BRIDGED = 0x6558

/** A capture filter for these tunnels. The last term matches later IPv4 fragments, which have no ports. */
export const TUNNEL_FILTER = [
  ...[...VXLAN_PORTS, GENEVE_PORT].map((port) => `udp dst port ${port}`),
  ...[IPIP, IPV6_IN_IP, GRE].map((protocol) => `proto ${protocol}`),
  '(ip[6:2] & 0x1fff != 0)',
].join(' or ')

/** Where the inner IP packet begins; -1 if there is none. @param protocol of the outer IP packet */
export function findInTunnel(protocol: number, buffer: Buffer, from: number, to: number): number {
  if (protocol === IPIP || protocol === IPV6_IN_IP) return from
  if (protocol === UDP) return findInUdp(buffer, from, to)
  if (protocol !== GRE || to - from < GRE_BYTES) return -1
  // The checksum, key and sequence number take four bytes each, if their flags are set.
  const flags = buffer[from]!
  const words = ((flags >> 7) & 1) + ((flags >> 5) & 1) + ((flags >> 4) & 1)
  return findByType(buffer.readUInt16BE(from + 2), buffer, from + GRE_BYTES + 4 * words, to)
}

function findInUdp(buffer: Buffer, from: number, to: number): number {
  const header = from + UDP_BYTES
  const data = header + HEADER_BYTES
  if (data > to) return -1
  const port = buffer.readUInt16BE(from + 2)
  if (VXLAN_PORTS.includes(port)) return findIp(ETHERNET, buffer, data, to)
  if (port !== GENEVE_PORT) return -1
  const optionBytes = 4 * (buffer[header]! & 0x3f)
  return findByType(buffer.readUInt16BE(header + 2), buffer, data + optionBytes, to)
}

function findByType(type: number, buffer: Buffer, from: number, to: number): number {
  return type === BRIDGED ? findIp(ETHERNET, buffer, from, to) : from
}
