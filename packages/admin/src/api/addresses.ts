// Checks the addresses in the options of Admin, Queue and the outbox relay.

import { isObject } from '@tsq/protocol'
import { unknownOption } from '@tsq/protocol/calls'
import {
  addressParts,
  type AddressUse,
  listedAddresses,
  NSQD_HTTP,
  readAddress,
  shownAddress,
} from '@tsq/protocol/values'

import { AdminError } from './error.ts'

/** One address, a comma-separated list, or an array. */
export type Addresses = string | URL | readonly (string | URL)[]

export function isAddresses(value: unknown): value is Addresses {
  return Array.isArray(value) ? value.length > 0 && value.every(isAddress) : isAddress(value)
}

function isAddress(value: unknown): boolean {
  return value instanceof URL || (typeof value === 'string' && value.trim() !== '')
}

/** The standard spelling of an address. @throws {AdminError} `INVALID_ARGUMENT` */
export function checkedAddress(text: string, use: AddressUse, option = 'it'): string {
  const { address, problem } = readAddress(text, use)
  if (problem === undefined) return address
  throw new AdminError('INVALID_ARGUMENT', `invalid address: ${option} ${problem}`)
}

/** Each as `host:port` or `https://host:port`, without duplicates. @throws {AdminError} `INVALID_ARGUMENT` */
export function httpAddressesOf(given: Addresses = [], use = NSQD_HTTP): string[] {
  const addresses = listedAddresses<string>(given).map((text) => {
    const { scheme, login, hostPort, rest } = addressParts(checkedAddress(text, use))
    const prefix = scheme === 'https' ? 'https://' : ''
    if (login + rest !== '' || !URL.canParse(`http://${hostPort}`)) {
      const problem = `invalid address ${shownAddress(text)}: must be the host:port of an HTTP listener`
      const parts = login === '' ? 'a path' : 'a login; give the secret in its own option'
      const advice = login + rest === '' ? '' : `, such as ${prefix}${hostPort}, without ${parts}`
      throw new AdminError('INVALID_ARGUMENT', problem + advice)
    }
    // Results name a node as it was given, so no port is added.
    return prefix + addressParts(text).hostPort
  })
  return [...new Set(addresses)]
}

/** The one of `nodes` that a user means by `text`. If there is none, it is how discovery would name that node. */
export function nodeNamed(text: string, nodes: readonly string[] = []): string {
  if (nodes.includes(text) || readAddress(text, NSQD_HTTP).problem !== undefined) return text
  const { hostPort } = addressParts(text)
  const isSame = (node: string): boolean =>
    addressParts(node).hostPort.toLowerCase() === hostPort.toLowerCase()
  return nodes.find(isSame) ?? hostPort
}

const CONNECTION =
  'connection must be an HTTP address such as 127.0.0.1:4161, { address, authSecret, tls }, { file }, or a broker from openBroker()'

/** What is wrong with the form of an option `connection`. Its addresses are checked on connecting. */
export function connectionProblems(connection: unknown): string[] {
  if (isAddresses(connection)) return []
  if (!isObject(connection)) return [CONNECTION]
  if ('request' in connection) return []
  // A client of this or another library may have an `address` too.
  if ('emit' in connection) return [`${CONNECTION}; a client's connection cannot be shared`]
  const isFile = typeof connection['file'] === 'string'
  if (!isFile && !isAddresses(connection['address'])) {
    const isForeign = ['host', 'port', 'url'].some((name) => name in connection)
    return [isForeign ? `${CONNECTION}; write host and port as one string` : CONNECTION]
  }
  const known = isFile ? ['file'] : ['address', 'authSecret', 'tls', 'tcpAddress']
  return Object.keys(connection)
    .filter((name) => !known.includes(name))
    .map((name) => `unknown option "${name}": ${unknownOption(name, known)}`)
}
