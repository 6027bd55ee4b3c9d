// Resolves nsqlookupd host names by DNS. One name may resolve to several instances.

import { ADDRCONFIG } from 'node:dns'
import { lookup } from 'node:dns/promises'
import { isIP, isIPv4 } from 'node:net'
import { onAbort } from '../abort.ts'
import { startTimeout } from '../timers.ts'
import type { LookupTarget } from './lookup.ts'

const LIMIT_MS = 5_000
/** Records beyond this limit are ignored. */
const MAX_RECORDS = 64

/** Resolves a host name to its IP addresses. */
export type Resolve = (host: string) => Promise<readonly string[]>

/** Uses the system resolver. Returns IPv6 addresses only if this machine has one itself. */
const systemResolve: Resolve = async (host) => {
  const records = await lookup(host, { all: true, hints: ADDRCONFIG })
  return records.map(({ address }) => address)
}

/** Caches the last addresses of each name, as a fallback when resolution fails. */
export class LookupNames {
  readonly #resolve: Resolve
  readonly #records = new Map<string, readonly string[]>()

  constructor(resolve: Resolve = systemResolve) {
    this.#resolve = resolve
  }

  /** Every nsqlookupd that the URL resolves to. Never rejects. */
  async targetsOf(url: URL, signal: AbortSignal): Promise<LookupTarget[]> {
    const host = url.hostname
    // `localhost` is a single nsqlookupd, even if it has both an IPv4 and an IPv6 address.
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

  /** A result that arrives too late for this poll is used by the next. */
  async #refresh(host: string): Promise<void> {
    try {
      const records = oneFamily(await this.#resolve(host))
      if (records.length > 0) this.#records.set(host, records.slice(0, MAX_RECORDS))
    } catch {
      // Keep the known addresses. If there are none, the request itself will fail with the reason.
    }
  }
}

/**
 * A machine may have both A and AAAA records, so only one family is used: IPv4 if there is any,
 * otherwise IPv6.
 */
function oneFamily(ips: readonly string[]): readonly string[] {
  const ipv4 = ips.filter((ip) => isIPv4(ip))
  return ipv4.length > 0 ? ipv4 : ips
}
