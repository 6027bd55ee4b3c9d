// Pushes the ports, and a filter's address conditions, down into the kernel's capture filter.

import { isIP } from 'node:net'

import { isHostPort, parseListenAddress } from '@tsq/daemon'

import { TUNNEL_FILTER } from '../capture/tunnels.ts'
import type { Filter } from './filter.ts'

const ENDS = ['client', 'nsqd']

/** Returns the pcap-filter expression for tcpdump. */
export function kernelFilter(
  ports: readonly number[],
  filter: Filter | undefined,
  hasTunnels = false,
): string {
  // A filter cannot see into tunnels, so they are captured whole.
  if (hasTunnels) return `(${kernelFilter(ports, filter)}) or ${TUNNEL_FILTER}`
  const nsqds = ports.map((port) => `tcp port ${port}`).join(' or ')
  const ends = ENDS.flatMap((end) => {
    const wanted = filter?.requires.get(end)?.map(hostAndPort) ?? []
    return wanted.length === 0 || wanted.includes(undefined) ? [] : [wanted.join(' or ')]
  })
  if (ends.length === 0) return nsqds
  return [nsqds, ...ends].map((part) => (part.includes(' or ') ? `(${part})` : part)).join(' and ')
}

/** Returns undefined unless the text is an IP address and port. The condition is then left to the event filter. */
function hostAndPort(text: string): string | undefined {
  const address = isHostPort(text) ? parseListenAddress(text) : undefined
  const isPlain = address?.kind === 'tcp' && isIP(address.host) !== 0
  return isPlain ? `host ${address.host} and port ${address.port}` : undefined
}
