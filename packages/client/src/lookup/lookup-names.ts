// Resolves the names of nsqlookupd by DNS. One name may stand for several of them.

import { ADDRCONFIG } from 'node:dns'
import { lookup } from 'node:dns/promises'
import { isIP, isIPv4 } from 'node:net'
import { onAbort } from '../abort.ts'
import { startTimeout } from '../timers.ts'
import type { LookupTarget } from './lookup.ts'

const LIMIT_MS = 5_000
/** More addresses than this are not a list of nsqlookupd. */
const MAX_RECORDS = 64

/** Finds the IP addresses behind a name. */
export type Resolve = (host: string) => Promise<readonly string[]>

/** Asks the operating system. Returns IPv6 addresses only if this machine has one itself. */
const systemResolve: Resolve = async (host) => {
  const records = await lookup(host, { all: true, hints: ADDRCONFIG })
  return records.map(({ address }) => address)
}

/** Keeps the last addresses of each name, for when resolving fails. */
export class LookupNames {
  readonly #resolve: Resolve
  readonly #records = new Map<string, readonly string[]>()

  constructor(resolve: Resolve = systemResolve) {
    this.#resolve = resolve
  }

  /** Every nsqlookupd that the URL stands for. Never rejects. */
  async targetsOf(url: URL, signal: AbortSignal): Promise<LookupTarget[]> {
    const host = url.hostname
    // `localhost` is this machine, so only one nsqlookupd, even with IPv4 and IPv6.
    if (isIP(host.replace(/^\[|\]$/g, '')) !== 0 || host === 'localhost') return [{ url }]
    await new Promise<void>((resolve) => {
      const stopWaiting = (): void => {
        timeout.stop()
        stopListening()
        resolve()
      }
      const timeout = startTimeout(LIMIT_MS, stopWaiting)
      const stopListening = onAbort(signal, stopWaiting)
      void this.#refresh(host).then(stopWaiting)
    })
    const known = this.#records.get(host) ?? []
    return known.length === 0 ? [{ url }] : known.map((ip) => ({ url, ip }))
  }

  /** A response that arrives too late for this poll serves the next. */
  async #refresh(host: string): Promise<void> {
    try {
      const records = oneFamily(await this.#resolve(host))
      if (records.length > 0) this.#records.set(host, records.slice(0, MAX_RECORDS))
    } catch {
      // Keep the known addresses. If there are none, the request itself will fail with the reason.
    }
  }
}

/** A machine may have both A and AAAA records, so only one kind counts: IPv4 addresses or, if there are none, IPv6. */
function oneFamily(ips: readonly string[]): readonly string[] {
  const ipv4 = ips.filter((ip) => isIPv4(ip))
  return ipv4.length > 0 ? ipv4 : ips
}
