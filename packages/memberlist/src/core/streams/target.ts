import { parseAddress } from '../address.ts'

export interface Target {
  readonly host: string
  readonly port: number
}

/**
 * Parses `[name/]host[:port]`. The host is a DNS name or an IP address, with IPv6 in brackets if a
 * port follows. Go uses the name for the expected member; it is ignored here.
 */
export function parseTarget(text: string, defaultPort: number): Target | undefined {
  const slash = text.indexOf('/')
  if (slash === 0) return undefined
  const hostPort = text.slice(slash + 1)
  if (hostPort.includes(':') && parseAddress(hostPort) !== undefined) {
    return { host: hostPort, port: defaultPort }
  }
  const [, bracketed, plain, digits] =
    /^(?:\[([^\]]+)\]|([^:[\]\s]+))(?::(\d{1,5}))?$/.exec(hostPort) ?? []
  const host = bracketed ?? plain
  const port = digits === undefined ? defaultPort : Number(digits)
  return host === undefined || port === 0 || port > 0xffff ? undefined : { host, port }
}
