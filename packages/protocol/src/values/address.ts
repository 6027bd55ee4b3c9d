// Reads the addresses that users give to options, in every ordinary spelling.

/** What an option does with its address. */
export interface AddressUse {
  /** `tcp` stands for any protocol but HTTP. */
  readonly protocol: 'tcp' | 'http'
  /** The port that an error message suggests. */
  readonly usualPort: number
  /** Whether the absolute path of a Unix socket is an address too. */
  readonly takesSocket?: boolean
}

export const NSQD_TCP: AddressUse = { protocol: 'tcp', usualPort: 4150, takesSocket: true }
export const NSQD_HTTP: AddressUse = { protocol: 'http', usualPort: 4151 }
export const LOOKUPD_TCP: AddressUse = { protocol: 'tcp', usualPort: 4160 }
export const LOOKUPD_HTTP: AddressUse = { protocol: 'http', usualPort: 4161 }

export interface ReadAddress {
  /** The standard spelling. An invalid address is unchanged. */
  readonly address: string
  /** What is wrong with it. The text follows the option's name, and contains no secret. */
  readonly problem?: string
}

/** The pieces of `scheme://login@host:port/rest`. A missing one is empty. */
export interface AddressParts {
  /** In lower case. */
  readonly scheme: string
  /** With its `@`. */
  readonly login: string
  /** As written, which need not be valid. */
  readonly hostPort: string
  /** The path and query; empty if there are only slashes. */
  readonly rest: string
}

const MAX_PORT = 65_535
const MAX_SHOWN_LENGTH = 200
const SCHEME = /^([a-z][a-z\d+.-]*):\/\//i
const HOST_AND_PORT = /^(\[[\w:.%-]+\]|[^:[\]\s,]*)(?::(\d{1,5}))?$/
const HOST_PORT_OR_PATH = /^(?:(?:[\w.-]+|\[[^\]]+\]):\d+(?:$|\/)|\/)/

/** The schemes that add nothing to a host and port, and promise no encryption. */
const PLAIN_SCHEMES: ReadonlySet<string> = new Set(
  ' http tcp udp nsq nsqd nsqlookupd lookupd tsq'.split(' '),
)
const TLS_SCHEMES: ReadonlySet<string> = new Set(['https', 'tls', 'ssl'])

export function isPlainScheme(scheme: string): boolean {
  return PLAIN_SCHEMES.has(scheme)
}

export function addressParts(text: string): AddressParts {
  const trimmed = text.trim()
  const [prefix = '', scheme = ''] = SCHEME.exec(trimmed) ?? []
  const [authority = ''] = trimmed.slice(prefix.length).split(/[/?#]/, 1)
  const rest = trimmed.slice(prefix.length + authority.length)
  const login = authority.slice(0, authority.lastIndexOf('@') + 1)
  return {
    scheme: scheme.toLowerCase(),
    login,
    hostPort: authority.slice(login.length),
    rest: /^\/*$/.test(rest) ? '' : rest,
  }
}

/**
 * Reads the address of a server. The standard spelling is `host:port`, the path of a socket, or a
 * URL if an HTTP address has `https://`, a login or a path. The host keeps its case, since a pool
 * assigns keys to nodes by the text of their addresses.
 *
 * An HTTP address may lack its port, which then is that of any URL. No other port is guessed.
 */
export function readAddress(text: string, use: AddressUse): ReadAddress {
  if (/^[\s,]*$/.test(text)) return { address: text, problem: 'needs a value' }
  const socket = use.takesSocket ? socketPathIn(text) : undefined
  if (socket !== undefined) return { address: socket }
  const { scheme, login, hostPort, rest } = addressParts(text)
  const [, host, port] = HOST_AND_PORT.exec(hostPort) ?? []
  const refuse = (example: string, reason = ''): ReadAddress => ({
    address: text,
    problem: `must be host:port, such as ${example}, not ${shownAddress(text)}${reason && `: ${reason}`}`,
  })
  const usual = `127.0.0.1:${use.usualPort}`
  const wantsTls = TLS_SCHEMES.has(scheme)
  if (!wantsTls && !isPlainScheme(scheme))
    return refuse(usual, `a ${scheme}:// URL belongs to another system`)
  // A URL parser would take a number for an IPv4 address.
  if (/^:?\d{1,5}$/.test(hostPort)) return refuse(`127.0.0.1:${hostPort.replace(':', '')}`)
  if (/^[\da-f]*:[\da-f]*:[\da-f:.]*$/i.test(hostPort))
    return refuse(`[::1]:${use.usualPort}`, 'an IPv6 address needs brackets')
  if (!host) return refuse(usual)
  if (port !== undefined && !(Number(port) >= 1 && Number(port) <= MAX_PORT))
    return refuse(`${host}:${use.usualPort}`, `a port is a number from 1 to ${MAX_PORT}`)

  const isHttp = use.protocol === 'http'
  const impliesPort = isHttp && (scheme === '' || scheme.startsWith('http'))
  if (port === undefined && !impliesPort) return refuse(`${host}:${use.usualPort}`, 'missing port')
  if (isHttp) {
    if (wantsTls) return { address: `https://${login}${hostPort}${rest}` }
    if (login + rest !== '') return { address: `http://${login}${hostPort}${rest}` }
    return { address: port === undefined && scheme === 'http' ? `${host}:80` : hostPort }
  }
  // To drop one of these would connect without the encryption or login that was asked for.
  if (wantsTls) return refuse(hostPort, `TLS is turned on by its own option, not by ${scheme}://`)
  if (login !== '') return refuse(hostPort, 'a secret is given in its own option')
  return rest === '' ? { address: hostPort } : refuse(hostPort, 'it cannot have a path')
}

/** The path in `/path`, `unix:/path` or `unix:///path`. */
export function socketPathIn(text: string): string | undefined {
  const trimmed = text.trim()
  if (/^unix:\//i.test(trimmed)) return trimmed.slice('unix:'.length).replace(/^\/+/, '/')
  return trimmed.startsWith('/') ? trimmed : undefined
}

/** An address in quotes, without its login and query. */
export function shownAddress(text: string): string {
  const [scheme = ''] = SCHEME.exec(text.trim()) ?? []
  // A password may contain any character.
  const at = text.lastIndexOf('@')
  const masked = at === -1 ? text : `${scheme}xxx:xxx@${text.slice(at + 1)}`
  return JSON.stringify(masked.replace(/\?.*/s, '?xxx').slice(0, MAX_SHOWN_LENGTH))
}

/**
 * The items of an option that takes an address, a `URL`, a comma-separated list or an array of
 * those. Any other value is returned as it is.
 */
export function listedAddresses<T>(
  given: string | URL | T | readonly (string | URL | T)[],
): (string | Exclude<T, URL>)[] {
  return [given].flat().flatMap((one: unknown): (string | Exclude<T, URL>)[] => {
    if (one instanceof URL) return [one.href]
    return typeof one === 'string' ? splitAddresses(one) : [one as Exclude<T, URL>]
  })
}

/** Splits a comma-separated list of addresses. A comma inside a password, path or query does not separate. */
export function splitAddresses(list: string): string[] {
  const addresses: string[] = []
  for (const part of list.split(',')) {
    const previous = addresses.at(-1)
    if (previous === undefined || startsAddress(part.trim(), previous)) addresses.push(part)
    else addresses[addresses.length - 1] = `${previous},${part}`
  }
  const found = addresses.map((address) => address.trim()).filter((address) => address !== '')
  // An empty value stays for the option's check to refuse: dropping it could switch authorization off.
  return found.length === 0 ? [list] : found
}

function startsAddress(part: string, previous: string): boolean {
  if (SCHEME.test(part)) return true
  if (previous.includes('?')) return false
  if (part.includes('@')) return previous.includes('@')
  return part === '' || HOST_PORT_OR_PATH.test(part) || !previous.includes('/')
}
