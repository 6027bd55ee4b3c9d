// Two servers have two addresses, and put them into their links. Only what differs between those addresses is set aside.

export interface Address {
  /** `http` or `https`. Undefined for a recording, which is made behind whatever terminates TLS. */
  readonly scheme?: string | undefined
  /** What `--to` puts before each path. */
  readonly prefix: string
}

/** The address of the server whose response is judged, and the names of both servers. */
export interface Site extends Address {
  /** Each with its port, unless that is the default. */
  readonly hosts: readonly string[]
  /** Whether a header tells the server, which is reached without TLS, that its client uses TLS. */
  readonly isBehindTls?: boolean
  /** Set if the response is compared with the baseline's. */
  readonly baseline?: Address
}

const SERVER = '(server)'
const ABSOLUTE_URL = /(https?):\/\/([\w.:[\]-]+)(\/[^\s"'<>?#]*)?/gi
const OWN_SCHEME = /https?(?=:\/\/\(server\))/g

/** Returns the two texts so that they are equal if they differ only as the addresses of their servers do. */
export function withoutAddresses(recorded: string, replayed: string, site: Site): [string, string] {
  const [one, other] = [withoutHosts(recorded, site), withoutHosts(replayed, site)]
  const { scheme, baseline } = site
  if (baseline === undefined || scheme === baseline.scheme) return [one, other]
  // A link may have the scheme of its own server where the baseline's link has that of the baseline.
  const schemes = one.match(OWN_SCHEME) ?? []
  let at = 0
  const adapted = other.replace(OWN_SCHEME, (own) => {
    const expected = schemes[at++] ?? own
    const isExplained = scheme === undefined || (own === scheme && expected === baseline.scheme)
    return isExplained ? expected : own
  })
  return [one, adapted]
}

function withoutHosts(text: string, site: Site): string {
  const { hosts, baseline, isBehindTls } = site
  const rest = text.replace(ABSOLUTE_URL, (all, given: string, host: string, path: string = '') => {
    if (!isOwn(host, hosts)) return all
    const scheme = given.toLowerCase()
    // A recording shows which scheme is right only if its request has a header for that.
    if (baseline === undefined && !(isBehindTls === true && scheme === 'http'))
      return withoutPrefixes(path, site)
    const otherPort = scheme === 'https' ? ':80' : ':443'
    const port = host.endsWith(otherPort) && !hosts.includes(host) ? otherPort : ''
    return `${scheme}://${SERVER}${port}${withoutPrefixes(path, site)}`
  })
  if (baseline === undefined) return rest
  // Two servers also have two addresses in a URL that is escaped, or has another scheme.
  return hosts
    .filter((host) => /:\d+$/.test(host))
    .toSorted((one, other) => other.length - one.length)
    .flatMap((host) => [host, encodeURIComponent(host)])
    .reduce((all, host) => all.replaceAll(host, SERVER), rest)
}

export function withoutPrefixes(path: string, { prefix, baseline }: Site): string {
  if (prefix === baseline?.prefix) return path
  const [longest = ''] = [prefix, baseline?.prefix ?? '']
    .filter((one) => path.startsWith(`${one}/`))
    .toSorted((one, other) => other.length - one.length)
  return path.slice(longest.length)
}

export function isOwn(host: string, hosts: readonly string[]): boolean {
  return hosts.some((own) => own === host || (own !== '' && plain(own) === plain(host)))
}

function plain(host: string): string {
  return host.toLowerCase().replace(/:(?:80|443)$/, '')
}
