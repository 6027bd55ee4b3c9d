// The kinds of options that hold addresses. Each converts what users write, such as `http://host:4151/`,
// to the one spelling that the programs work with.

import {
  addressParts,
  type AddressUse,
  isPlainScheme,
  LOOKUPD_HTTP,
  LOOKUPD_TCP,
  NSQD_HTTP,
  NSQD_TCP,
  readAddress,
  type ReadAddress,
  shownAddress,
  socketPathIn,
  splitAddresses,
} from '@tsq/protocol/values'

import { text, textList } from './kinds.ts'
import type { Option } from './option.ts'

export { splitAddresses } from '@tsq/protocol/values'

type TextSpec = Parameters<typeof text>[0]
type ListSpec = Parameters<typeof textList>[0]
type Reader = (written: string) => ReadAddress

interface Used {
  /** Needed unless the flag's name ends in one of NSQ's, which says what it is for. */
  readonly use?: AddressUse | Reader
}

const USES: Readonly<Record<string, AddressUse>> = {
  'nsqd-tcp-address': NSQD_TCP,
  'nsqd-http-address': NSQD_HTTP,
  'lookupd-tcp-address': LOOKUPD_TCP,
  'lookupd-http-address': LOOKUPD_HTTP,
}

function readerOf({ flag, use }: Used & { readonly flag: string }): Reader {
  const found = use ?? Object.entries(USES).find(([name]) => flag.endsWith(name))?.[1]
  if (found === undefined) throw new TypeError(`--${flag} does not say what its address is for`)
  return typeof found === 'function' ? found : (written) => readAddress(written, found)
}

/** The address of a server; empty for none. */
export function serverAddress(spec: TextSpec & Used): Option<string> {
  const base = text(spec)
  const read = readerOf(spec)
  const parse = (written: string): string => (written === '' ? '' : read(written).address)
  return {
    ...base,
    parse,
    fromConfig: (value) => parse(base.fromConfig(value)),
    problem: (value) =>
      (typeof value === 'string' && value !== '' ? read(value).problem : undefined) ??
      base.problem(value),
  }
}

/** Several addresses. Like `textList`, but every value may be a comma-separated list. */
export function addressList(spec: ListSpec & Used): Option<readonly string[]> {
  const base = textList(spec)
  const read = readerOf(spec)
  const parse = (list: string): string[] => splitAddresses(list).map((one) => read(one).address)
  const problemIn = (value: unknown): string | undefined =>
    [value]
      .flat()
      .flatMap((one) => (typeof one === 'string' ? splitAddresses(one) : []))
      .map((one) => read(one).problem)
      .find((problem) => problem !== undefined)
  return {
    ...base,
    parse,
    fromConfig: (value) =>
      (typeof value === 'string' && value !== '' ? [value] : base.fromConfig(value)).flatMap(parse),
    problem: (value) => problemIn(value) ?? base.problem(value),
  }
}

/** Like {@link addressList}, for an option whose value is one comma-separated text. */
export function joinedAddresses(spec: TextSpec & Used): Option<string> {
  const read = readerOf(spec)
  const use = (list: string): ReadAddress => {
    const all = splitAddresses(list).map(read)
    const address = all.map((one) => one.address).join(',')
    return { ...all.find(({ problem }) => problem !== undefined), address }
  }
  return serverAddress({ ...spec, use })
}

/** Where a daemon listens. As in NSQ, a text that is no `host:port` is the path of a Unix socket. */
export function listenAddress(spec: TextSpec): Option<string> {
  const isTls = spec.flag.startsWith('https')
  const use = (written: string): ReadAddress => {
    const { scheme, login, hostPort, rest } = addressParts(written)
    if (scheme === 'unix' || hostPort === 'unix:')
      return { address: socketPathIn(written) ?? written }
    const isOrdinary = isPlainScheme(scheme) || (isTls && scheme === 'https')
    const hasPort = /:\d+$/.test(hostPort)
    if (isOrdinary && hasPort && login + rest === '') return { address: hostPort }
    if (scheme === '') return { address: written }
    const example = hasPort && /^https?$/.test(scheme) ? hostPort : spec.default || '127.0.0.1:8080'
    const reason = scheme === 'https' && !isTls ? ': https:// does not turn on TLS' : ''
    const problem = `must be host:port, such as ${example}, not ${shownAddress(written)}${reason}`
    return { address: written, problem }
  }
  return serverAddress({ caution: cautionOfSocket, ...spec, use })
}

function cautionOfSocket(value: string): string | undefined {
  return /^(?:localhost|\d+\.\d+\.\d+\.\d+|\[[\da-f:]+\])$/i.test(value)
    ? `has no port, so it is the name of a Unix socket; to listen on a port, write ${value}:<port>`
    : undefined
}

/** A host name or IP address, whose ports are other options. */
export function hostOption(spec: TextSpec): Option<string> {
  return serverAddress({
    caution: cautionOfPort,
    ...spec,
    use: (written) => ({ address: hostIn(written) }),
  })
}

function cautionOfPort(value: string): string | undefined {
  return /^(?:[^:]+|\[.*\]):\d+$|\//.test(value)
    ? `must be only a host name or IP address, without a port or path, not ${shownAddress(value)}`
    : undefined
}

/** Without a scheme, a final slash or the brackets of an IPv6 address. Any other text is unchanged. */
export function hostIn(written: string): string {
  const { scheme, login, hostPort, rest } = addressParts(written)
  const isOrdinary = isPlainScheme(scheme) || scheme === 'https'
  if (!isOrdinary || hostPort === '' || login + rest !== '') return written
  return hostPort.replace(/^\[(.*)\]$/, '$1')
}

/** The `use` of an option that takes a whole URL: `host:port/path` gets `http://`. Its own check does the rest. */
export function readUrl(written: string): ReadAddress {
  const { scheme, hostPort } = addressParts(written)
  const trimmed = written.trim()
  if (scheme !== '') return { address: scheme + trimmed.slice(scheme.length) }
  // A URL parser would take a number for an IPv4 address.
  if (/^\d+$/.test(trimmed)) return readAddress(written, NSQD_HTTP)
  return { address: /^(?:[\w.-]+|\[.*\]):\d+$/.test(hostPort) ? `http://${trimmed}` : written }
}

/**
 * The `use` of an option for which a URL means something else than `host:port` does. It keeps
 * `http://` and `https://`, and its own check does the rest.
 */
export function readUrlOrAddress(written: string): ReadAddress {
  const { scheme, login, hostPort, rest } = addressParts(written)
  const isBare = scheme !== 'http' && isPlainScheme(scheme) && login + rest === ''
  return isBare && /.:\d+$/.test(hostPort) ? { address: hostPort } : readUrl(written)
}
