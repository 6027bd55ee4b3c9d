import {
  addressParts,
  type AddressUse,
  isPlainScheme,
  listedAddresses,
  NSQD_TCP,
  readAddress,
} from '@tsq/protocol/values'

import { ArgumentError } from '../errors.ts'
import type { EmbeddedNsqd } from './embedded-nsqd.ts'

/** Where an nsqd is: a host and port, the path of a unix socket, or this process. */
export interface Address {
  /** The canonical text: `host:port`, `[v6]:port` or the socket's path. One per nsqd. */
  readonly key: string
  /** Name or IP address, without brackets; empty for a unix socket. */
  readonly host: string
  readonly port: number
  readonly path: string | undefined
  readonly embedded?: EmbeddedNsqd
}

/**
 * Parses `host:port`, `[::1]:4150`, `/path/of.sock` or `unix:/path/of.sock`. A scheme such as
 * `tcp://` or `http://` and a final slash are ignored.
 *
 * @throws {ArgumentError} `ERR_ADDRESS` for anything else, such as an address without a port.
 */
export function parseAddress(given: string | URL): Address {
  const text = checkedAddress('nsqd', given, NSQD_TCP)
  if (text.startsWith('/')) return { key: text, host: '', port: 0, path: text }
  const colon = text.lastIndexOf(':')
  const host = text.slice(0, colon).replace(/^\[|\]$/g, '')
  const port = Number(text.slice(colon + 1))
  return { key: addressKey(host, port), host, port, path: undefined }
}

/** The standard spelling of one address. @throws {ArgumentError} `ERR_ADDRESS` */
export function checkedAddress(option: string, given: unknown, use: AddressUse): string {
  const refuse = (problem: string): never => {
    throw new ArgumentError('ERR_ADDRESS', `${option} ${problem}`)
  }
  const [text, ...others] = listedAddresses(given)
  if (others.length > 0)
    refuse('takes one address here; several go in the options of a ProducerPool or Consumer')
  if (typeof text !== 'string') {
    const port = typeof text === 'number' ? text : use.usualPort
    return refuse(`must be a string with host:port, such as "127.0.0.1:${port}"`)
  }
  const { address, problem } = readAddress(text, use)
  return problem === undefined ? address : refuse(problem)
}

/** @throws {ArgumentError} as {@link parseAddress}. */
export function addressOf(nsqd: string | URL | EmbeddedNsqd): Address {
  if (typeof nsqd !== 'object' || nsqd === null || !('connect' in nsqd)) return parseAddress(nsqd)
  return { key: nsqd.address, host: '', port: 0, path: undefined, embedded: nsqd }
}

/** Joins a host and a port, with brackets round an IPv6 address. The host may be written as a URL. */
export function addressKey(written: string, port: number): string {
  const { scheme, login, hostPort, rest } = addressParts(written)
  // Anything else stays as it is, for parseAddress to explain.
  if (!isPlainScheme(scheme) || login + rest !== '') return `${written}:${port}`
  const needsBrackets = hostPort.includes(':') && !hostPort.startsWith('[')
  return needsBrackets ? `[${hostPort}]:${port}` : `${hostPort}:${port}`
}
