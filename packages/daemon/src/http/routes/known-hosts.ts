// Protection against DNS rebinding. A site whose name comes to resolve to 127.0.0.1 is of the same origin as a daemon
// there, so it passes the check of same-site.ts. Only the Host header shows which name the browser has used.

import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import os from 'node:os'

import { textList } from '../../options/kinds.ts'
import type { Option } from '../../options/option.ts'
import { HttpError } from '../http-error.ts'

const NAME = /^[\w-]+(?:\.[\w-]+)*\.?$/

export function allowedHostsOption(group: string): Option<readonly string[]> {
  return textList({
    flag: 'allowed-host',
    key: 'allowed_hosts',
    group,
    check: (names) => {
      const bad = names.find((name) => !NAME.test(name) && isIP(name) === 0)
      return bad === undefined
        ? undefined
        : `must be a host name without a scheme, port or wildcard, not ${JSON.stringify(bad)}`
    },
    doc: "host name under which browsers may use plain HTTP, besides IP addresses, localhost and this machine's name. Without this flag, names are checked only on a loopback address without logins",
  })
}

/** The names under which a browser may reach a server. Other programs may use any name. */
export class KnownHosts {
  readonly #names: ReadonlySet<string>
  /** Clients repeat one header, so that most requests cost one comparison. */
  #lastKnown: string | undefined

  constructor(names: readonly string[] = []) {
    this.#names = new Set(['localhost', os.hostname(), ...names].map(normalName))
  }

  errorFor(headers: IncomingHttpHeaders): HttpError | undefined {
    const { host } = headers
    if (host === this.#lastKnown || host === undefined) return undefined
    if (!mayBeBrowser(headers)) return undefined
    const name = normalName(host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1'))
    // Browsers resolve the names below localhost themselves.
    if (isIP(name) !== 0 || this.#names.has(name) || name.endsWith('.localhost')) {
      this.#lastKnown = host
      return undefined
    }
    const detail = `a browser may not use this server under the name ${name}. If that name is yours, start the server with --allowed-host=${name}`
    return new HttpError(403, 'UNKNOWN_HOST', {}, detail)
  }
}

function normalName(name: string): string {
  return name.toLowerCase().replace(/\.$/, '')
}

/**
 * A page can omit `Origin` and `Referer` from a GET, and in some browsers replace `User-Agent`, but it cannot remove
 * `Accept-Language`. Node's fetch sends that too, but with `Sec-Fetch-Mode` alone, which a page cannot do.
 */
function mayBeBrowser(headers: IncomingHttpHeaders): boolean {
  return (
    headers.origin !== undefined ||
    headers.referer !== undefined ||
    headers['sec-fetch-site'] !== undefined ||
    headers['user-agent']?.startsWith('Mozilla/') === true ||
    (headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined)
  )
}
