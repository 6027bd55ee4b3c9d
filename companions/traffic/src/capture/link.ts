// Hot. Skips the link-layer header.

const NULL = 0
export const ETHERNET = 1
const RAW = [12, 14, 101, 228, 229]
const LOOP = 108
const LINUX_SLL = 113
const LINUX_SLL2 = 276

const ETHERTYPE_IPV4 = 0x0800
const ETHERTYPE_IPV6 = 0x86dd
const ETHERTYPE_VLAN = 0x8100
const ETHERTYPE_PROVIDER_VLAN = 0x88a8

export const UNKNOWN_LINK = -2

/** Where the IP packet begins; -1 for other packets, such as ARP, and `UNKNOWN_LINK` for an unsupported link type. */
export function findIp(linkType: number, buffer: Buffer, from: number, to: number): number {
  switch (linkType) {
    case ETHERNET:
      return afterEthertype(buffer, from + 12, from + 14, to)
    case LINUX_SLL:
      return afterEthertype(buffer, from + 14, from + 16, to)
    case LINUX_SLL2:
      return afterEthertype(buffer, from, from + 20, to)
    case NULL:
    case LOOP:
      // The value and byte order of the address family differ between systems. The IP version field is enough.
      return from + 4
    default:
      return RAW.includes(linkType) ? from : UNKNOWN_LINK
  }
}

function afterEthertype(buffer: Buffer, typeAt: number, dataAt: number, to: number): number {
  let at = typeAt
  let data = dataAt
  while (data <= to) {
    const type = buffer.readUInt16BE(at)
    if (type === ETHERTYPE_IPV4 || type === ETHERTYPE_IPV6) return data
    if (type !== ETHERTYPE_VLAN && type !== ETHERTYPE_PROVIDER_VLAN) return -1
    // A VLAN tag has two bytes, followed by the next EtherType.
    at = data + 2
    data += 4
  }
  return -1
}
