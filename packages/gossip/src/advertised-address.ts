// The address at which the other nodes gossip with this one.

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'

import { systemTimers, withTimeout } from '@tsq/daemon'

/** Limits how long an unresponsive name server delays the start. */
const RESOLVE_TIMEOUT_MS = 2_000

/**
 * For a node that listens on all interfaces: its broadcast address if that is an IP address, and else the IPv4 address
 * from which it reaches the seeds. A host name is not resolved, because a machine's own often yields a loopback address.
 *
 * @returns undefined to leave the choice to memberlist, which takes the bound address or the first private one.
 */
export async function advertisedAddress(
  bound: string,
  broadcast: string,
  seeds: readonly string[],
): Promise<string | undefined> {
  if (bound !== '0.0.0.0' && bound !== '::') return undefined
  if (isIP(broadcast) !== 0) return broadcast
  if (bound === '::' || seeds.length === 0) return undefined
  const candidates = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, family }) => !internal && family === 'IPv4')
    .map(({ address }) => address)
  if (candidates.length <= 1) return candidates[0]
  const sources = await Promise.all(seeds.map(sourceAddressTo))
  return sources.find((address) => address !== undefined && candidates.includes(address))
}

/** Asks the routing table; connecting a UDP socket sends nothing. Undefined without an IPv4 route. */
async function sourceAddressTo(seed: string): Promise<string | undefined> {
  const socket = createSocket('udp4')
  try {
    // The port does not affect the route.
    socket.connect(1, seed.replace(/:\d+$/, ''))
    const source = once(socket, 'connect').then(
      () => socket.address().address,
      () => undefined,
    )
    return await withTimeout(systemTimers, RESOLVE_TIMEOUT_MS, source, () => undefined)
  } finally {
    socket.close()
  }
}
