// What of a filter the system can do by itself while it captures.

import { isIP } from 'node:net'

import { isHostPort, parseListenAddress } from '@tsq/daemon'

import { TUNNEL_FILTER } from '../capture/tunnels.ts'
import type { Filter } from './filter.ts'

const ENDS = ['client', 'nsqd']

/** What tcpdump is told: the ports, and the addresses of which the filter wants only some. */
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

/** Returns undefined where it isn't an address, so that nothing can match but the filter says so better. */
function hostAndPort(text: string): string | undefined {
  const address = isHostPort(text) ? parseListenAddress(text) : undefined
  const isPlain = address?.kind === 'tcp' && isIP(address.host) !== 0
  return isPlain ? `host ${address.host} and port ${address.port}` : undefined
}
