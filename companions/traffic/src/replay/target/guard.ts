// Keeps a replay from publishing to an nsqd that the traffic was recorded from. That would double every message there,
// and a live replay would never end. Only the targets' own machines are contacted.

import { lookup } from 'node:dns/promises'

import { CappedMap, getOnce, hostPort } from '@tsq/daemon'

import type { RecordedConnection } from '../../record/format/recorded.ts'
import { externalAddresses, isOwnHost } from '../../record/this-machine.ts'
import { splitAddress } from '../../tcp/address.ts'
import type { Endpoint } from '../../tcp/stream.ts'

const INFO_TIMEOUT_MS = 2_000
/** The cache is cleared at this size. */
const MAX_VERDICTS = 10_000

/** From nsqd's `/info`. */
export interface NsqdInfo {
  readonly tcp_port?: unknown
  readonly hostname?: unknown
  readonly broadcast_address?: unknown
}

/** Injected so that tests can replace it. */
export interface Network {
  readonly ownAddresses: readonly string[]
  /** The IP addresses of a host; none if it is unknown. */
  readonly resolve: (host: string) => Promise<readonly string[]>
  /** Undefined if no nsqd responds there. */
  readonly info: (endpoint: Endpoint) => Promise<NsqdInfo | undefined>
}

export class Guard {
  readonly #targets: readonly string[]
  readonly #network: Network
  readonly #verdicts = new CappedMap<string, Promise<string | undefined>>(MAX_VERDICTS)

  /** @param targets TCP addresses, host:port */
  constructor(targets: readonly string[], network: Network = realNetwork()) {
    this.#targets = targets
    this.#network = network
  }

  /** Returns the target that this connection was recorded at, if there is one. */
  sourceOf(connection: RecordedConnection): Promise<string | undefined> {
    const key = JSON.stringify([connection.nsqd, connection.server])
    return this.#verdicts.getOrInsertComputed(key, () => this.#find(connection))
  }

  async #find({ nsqd, server }: RecordedConnection): Promise<string | undefined> {
    const endpoints = [nsqd, ...(server?.aliases ?? [])].flatMap((one) => splitAddress(one) ?? [])
    for (const address of this.#targets) {
      const target = splitAddress(address)
      if (target === undefined) continue
      for (const recorded of endpoints) {
        if (await this.#isSame(recorded, server, target)) return address
      }
    }
    return undefined
  }

  async #isSame(
    recorded: Endpoint,
    server: RecordedConnection['server'],
    target: Endpoint,
  ): Promise<boolean> {
    const mayBeHttp = server?.isHttp !== false
    const isUsualPort =
      recorded.port === target.port || (mayBeHttp && recorded.port === target.port + 1)
    if (!isUsualPort && !mayBeHttp) return false
    const hosts = [recorded.host, ...(server?.hosts ?? [])]
    if (await this.#isAmong(target.host, hosts)) {
      if (recorded.port === target.port) return true
      if (isUsualPort) return true
      // The HTTP API says which TCP port belongs to it.
      const info = await this.#network.info({ host: target.host, port: recorded.port })
      return info?.tcp_port === target.port
    }
    if (!isUsualPort) return false
    // The recorded address may be another one of the target's machine.
    const info = await this.#network.info({ host: target.host, port: target.port + 1 })
    const names = [info?.broadcast_address, info?.hostname].filter(
      (name) => typeof name === 'string',
    )
    const addresses = await Promise.all(names.map(this.#network.resolve))
    return addresses.flat().some((address) => !isOwnHost(address, []) && hosts.includes(address))
  }

  /** Whether the target is one of these hosts. All addresses of this machine count as one. */
  async #isAmong(target: string, hosts: readonly string[]): Promise<boolean> {
    const { ownAddresses, resolve } = this.#network
    const addresses = [target, ...(await resolve(target))]
    if (addresses.some((address) => hosts.includes(address))) return true
    const isHere = (host: string): boolean => isOwnHost(host, ownAddresses)
    return addresses.some(isHere) && isHere(hosts[0]!)
  }
}

export async function resolveHost(host: string): Promise<readonly string[]> {
  const found = await lookup(host, { all: true }).catch(() => [])
  return found.map(({ address }) => address)
}

function realNetwork(): Network {
  return {
    ownAddresses: externalAddresses(),
    resolve: resolveHost,
    info: async ({ host, port }) => {
      try {
        const { text } = await getOnce(`http://${hostPort(host, port)}/info`, INFO_TIMEOUT_MS)
        return JSON.parse(text) as NsqdInfo
      } catch {
        return undefined
      }
    },
  }
}
