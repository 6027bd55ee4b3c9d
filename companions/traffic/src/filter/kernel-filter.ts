// Pushes the ports, and a filter's address conditions, down into the kernel's capture filter.

import { isIP } from 'node:net'

import { isHostPort, parseListenAddress } from '@tsq/daemon'

import { TUNNEL_FILTER } from '../capture/tunnels.ts'

const ENDS = ['client', 'nsqd', 'server']
/** IPv6's hop-by-hop, routing, fragment, authentication and destination headers. */
const EXTENSIONS = [0, 43, 44, 51, 60]
const TCP = 6

/**
 * The packets that may be TCP but whose ports a filter cannot find: IPv6 with extension headers, as with BIG TCP, and
 * later IPv4 fragments. `protochain` would need a loop, which the kernel does not run.
 */
const HIDDEN_PORTS = [
  `(ip proto ${TCP} and ip[6:2] & 0x1fff != 0)`,
  `((${anyOf('ip6[6]', EXTENSIONS)}) and (${anyOf('ip6[40]', [TCP, ...EXTENSIONS])}))`,
].join(' or ')

/** The part of an event or exchange filter that the kernel can apply. */
export interface Narrowing {
  /** For each name that the filter restricts to a set of strings, that set. */
  readonly requires: ReadonlyMap<string, readonly string[]>
}

/** Returns the pcap-filter expression for tcpdump. */
export function kernelFilter(
  ports: readonly number[],
  filter: Narrowing | undefined,
  hasTunnels = false,
): string {
  return `(${portFilter(ports, filter, hasTunnels)}) or ${HIDDEN_PORTS}`
}

/** The part of {@link kernelFilter} that depends on the command line. */
export function portFilter(
  ports: readonly number[],
  filter: Narrowing | undefined,
  hasTunnels = false,
): string {
  // A filter cannot see into tunnels, so they are captured whole.
  if (hasTunnels) return `(${portFilter(ports, filter)}) or ${TUNNEL_FILTER}`
  const nsqds = ports.map((port) => `tcp port ${port}`).join(' or ')
  const ends = ENDS.flatMap((end) => {
    const wanted = filter?.requires.get(end)?.map(hostAndPort) ?? []
    if (wanted.length === 0 || wanted.includes(undefined)) return []
    // `and` and `or` have the same precedence.
    return [wanted.length === 1 ? wanted[0]! : wanted.map((one) => `(${one})`).join(' or ')]
  })
  if (ends.length === 0) return nsqds
  return [nsqds, ...ends].map((part) => (part.includes(' or ') ? `(${part})` : part)).join(' and ')
}

function anyOf(field: string, values: readonly number[]): string {
  return values.map((value) => `${field} = ${value}`).join(' or ')
}

/** Returns undefined unless the text is an IP address and port. The condition is then left to the event filter. */
function hostAndPort(text: string): string | undefined {
  const address = isHostPort(text) ? parseListenAddress(text) : undefined
  const isPlain = address?.kind === 'tcp' && isIP(address.host) !== 0
  return isPlain ? `host ${address.host} and port ${address.port}` : undefined
}
