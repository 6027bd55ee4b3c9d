// Protection against DNS rebinding. A site whose name comes to resolve to 127.0.0.1 is of the same origin as a daemon
// there, so it passes the check of same-site.ts. Only the Host header shows which name the browser has used.

import { isIP } from 'node:net'
import os from 'node:os'

import { textList } from '../../options/kinds.ts'
import type { Option } from '../../options/option.ts'
import { HttpError } from '../http-error.ts'
import type { RequestHead } from '../request.ts'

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

  errorFor(request: RequestHead): HttpError | undefined {
    const { host } = request.headers
    if (host === this.#lastKnown || host === undefined) return undefined
    if (!mayBeBrowser(request)) return undefined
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
 * `Accept-Language`.
 */
function mayBeBrowser(request: RequestHead): boolean {
  const { headers } = request
  return (
    headers.origin !== undefined ||
    headers.referer !== undefined ||
    headers['sec-fetch-site'] !== undefined ||
    headers['user-agent']?.startsWith('Mozilla/') === true ||
    (headers['accept-language'] !== undefined && !isFetchOfProgram(request))
  )
}

/**
 * Node's fetch sends `Accept-Language: *`, and so can a page. But only the browser writes `Host` and `Accept-Encoding`,
 * and it capitalises them, which Node's fetch does not. Either will do, since a proxy or the program may write the other.
 * Over HTTPS, Node's fetch also sends `Sec-Fetch-Mode` without `Sec-Fetch-Site`, which a page cannot do.
 */
function isFetchOfProgram(request: RequestHead): boolean {
  const { headers } = request
  if (headers['sec-fetch-mode'] !== undefined) return true
  if (headers['accept-language'] !== '*') return false
  return hasSpelling(request, 'host') || hasSpelling(request, 'accept-encoding')
}

function hasSpelling({ headText, rawHeaders = [] }: RequestHead, name: string): boolean {
  if (headText !== undefined) return headText.includes(`\r\n${name}: `)
  return rawHeaders.some((word, i) => i % 2 === 0 && word === name)
}
