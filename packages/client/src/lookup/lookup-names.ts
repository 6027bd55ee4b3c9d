// Resolves the names of nsqlookupd by DNS. One name may stand for several of them.

import { ADDRCONFIG } from 'node:dns'
import { lookup } from 'node:dns/promises'
import { isIP, isIPv4 } from 'node:net'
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
  async targetsOf(url: URL): Promise<LookupTarget[]> {
    const host = url.hostname
    // `localhost` is this machine, so only one nsqlookupd, even with IPv4 and IPv6.
    if (isIP(host.replace(/^\[|\]$/g, '')) !== 0 || host === 'localhost') return [{ url }]
    try {
      const records = oneFamily(await withinLimit(this.#resolve(host)))
      if (records.length > 0) this.#records.set(host, records.slice(0, MAX_RECORDS))
    } catch {
      // Keep the known addresses. If there are none, the request itself will fail with the reason.
    }
    const known = this.#records.get(host) ?? []
    return known.length === 0 ? [{ url }] : known.map((ip) => ({ url, ip }))
  }
}

/** A machine may have both A and AAAA records, so only one kind counts: IPv4 addresses or, if there are none, IPv6. */
function oneFamily(ips: readonly string[]): readonly string[] {
  const ipv4 = ips.filter((ip) => isIPv4(ip))
  return ipv4.length > 0 ? ipv4 : ips
}

function withinLimit<T>(work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no response within ${LIMIT_MS} ms`)), LIMIT_MS)
    timer.unref()
    work.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}
