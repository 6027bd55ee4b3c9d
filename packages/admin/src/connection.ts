// Turns the `connection` of a queue or an outbox relay into the options of Admin, producers and consumers.

import type { ConnectionOptions as TlsOptions } from 'node:tls'

import { nsqdTlsOf, readConnectionFile, readNsqdSecret } from '@tsq/daemon'
import { LOOKUPD_HTTP, NSQD_TCP } from '@tsq/protocol/values'

import { type Addresses, checkedAddress, httpAddressesOf, isAddresses } from './api/addresses.ts'
import type { AdminOptions } from './api/types.ts'
import { locate, type SingleNsqd, tcpAddressOf } from './locate.ts'

interface Login {
  readonly authSecret?: string | undefined
  readonly tls?: TlsOptions | undefined
}

interface ConnectionFields extends Login {
  readonly address: Addresses
  readonly tcpAddress?: string | URL | undefined
}

export type RemoteConnection = Addresses | ConnectionFields | { readonly file: string }

export interface ConnectedServers {
  readonly admin: AdminOptions
  readonly client: Login & {
    readonly nsqd?: string
    readonly lookupd?: readonly string[]
    readonly lookupdTls?: TlsOptions | undefined
  }
  readonly warnings: readonly string[]
  /**
   * Set if the TCP address comes from nsqd's `/info`. Call it when a client fails to connect, since
   * nsqd may have restarted on another port. It asks again, and calls `onMoved` if that is so.
   */
  readonly recheck?: (onMoved: (tcpAddress: string) => void) => void
}

/**
 * @param login applies where the connection has none.
 * @param needsAllNodes true for events. Without it, `tcpAddress` names one nsqd even if that gossips with others.
 * @throws {AdminError} as {@link locate}.
 * @throws {StartupError} if a file cannot be used.
 */
export async function serversAt(
  connection: RemoteConnection,
  login: Login = {},
  needsAllNodes = false,
): Promise<ConnectedServers> {
  const fields = fieldsOf(connection)
  const addresses = httpAddressesOf(fields.address, LOOKUPD_HTTP)
  const tcpAddress =
    fields.tcpAddress === undefined
      ? undefined
      : checkedAddress(String(fields.tcpAddress), NSQD_TCP, 'tcpAddress')
  const isHttps = addresses.some((one) => one.startsWith('https://'))
  const tls = fields.tls ?? login.tls ?? (isHttps ? {} : undefined)
  const authSecret = (fields.authSecret || (login.authSecret ?? '')).replace(/\r?\n$/, '')
  const options = { nsqdSecret: authSecret, ...(tls && { tls }) }
  const isEnough = ({ isNsqd, isReplicated, isLone }: SingleNsqd): boolean =>
    needsAllNodes ? isReplicated || isLone : isNsqd
  const located = await locate(addresses, options, tcpAddress === undefined ? undefined : isEnough)
  if ('lookupd' in located) {
    return {
      admin: { authSecret, tls, ...located },
      client: { authSecret, tls, ...located, lookupdTls: tls },
      warnings:
        tcpAddress === undefined
          ? []
          : [
              'tcpAddress is not used: it is for a single nsqd, or a load balancer before replicated nodes',
            ],
    }
  }
  const { nsqdHttp, nsqdTcp, isReplicated } = located
  const askAgain = (): Promise<string> => tcpAddressOf(nsqdHttp, options)
  return {
    admin: { authSecret, tls, nsqd: nsqdHttp, wholeCluster: isReplicated },
    client: { authSecret, tls, nsqd: tcpAddress ?? nsqdTcp },
    warnings: [],
    ...(tcpAddress === undefined && { recheck: rechecking(nsqdTcp, askAgain) }),
  }
}

function rechecking(
  first: string,
  ask: () => Promise<string>,
): NonNullable<ConnectedServers['recheck']> {
  let current = first
  let isAsking = false
  const check = async (onMoved: (tcpAddress: string) => void): Promise<void> => {
    const former = current
    isAsking = true
    // The client reports the outage, and its next failure asks again.
    current = await ask().catch(() => former)
    isAsking = false
    if (current !== former) onMoved(current)
  }
  return (onMoved) => {
    if (!isAsking) void check(onMoved)
  }
}

/** @throws {StartupError} if a file cannot be used. */
export function fieldsOf(connection: RemoteConnection): ConnectionFields {
  if (isAddresses(connection)) return { address: connection }
  if (!('file' in connection)) return connection
  const { lookupds, secretFile, caFile } = readConnectionFile(connection.file)
  return { address: lookupds, authSecret: readNsqdSecret(secretFile), ...nsqdTlsOf(caFile) }
}
