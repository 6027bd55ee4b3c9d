// Turns a queue's `connection` into the options of Admin, producers and consumers. This file is
// loaded only when a queue connects over the network.

import type { ProducerPoolOptions } from '@tsq/client'
import { locate } from '@tsq/admin'
import type { AdminOptions } from '@tsq/admin/api'
import { nsqdTlsOf, readConnectionFile, readNsqdSecret } from '@tsq/daemon'

import type { EmbeddedBroker } from './embedded-broker.ts'
import type { QueueConnection } from './types.ts'

/** Shorter intervals than the client's, so that a new or restarted node is used within seconds. */
const PROMPT = { reconnectMaxMs: 2_000, lookupdPollIntervalMs: 5_000 }

export type Remote = Exclude<QueueConnection, EmbeddedBroker>
type Addressed = Extract<
  QueueConnection,
  { readonly address: unknown; readonly authSecret?: unknown }
>

export interface Servers {
  readonly admin: AdminOptions
  readonly client: Pick<
    ProducerPoolOptions,
    'nsqd' | 'lookupd' | 'authSecret' | 'tls' | 'lookupdTls' | keyof typeof PROMPT
  >
  readonly warnings: readonly string[]
}

export async function serversOf(connection: Remote): Promise<Servers> {
  const { address, authSecret = '', tls: given, tcpAddress } = fieldsOf(connection)
  const addresses = [address].flat()
  const tls = given ?? (addresses.some((one) => one.startsWith('https://')) ? {} : undefined)
  const secret = authSecret.replace(/\r?\n$/, '')
  const located = await locate(
    addresses,
    { nsqdSecret: secret, ...(tls && { tls }) },
    tcpAddress !== undefined,
  )
  const login = { authSecret: secret, tls }
  if ('lookupd' in located) {
    return {
      admin: { ...login, ...located },
      client: { ...login, ...located, ...PROMPT, lookupdTls: tls },
      warnings:
        tcpAddress === undefined
          ? []
          : [
              'tcpAddress is not used: it is for a single nsqd, or a load balancer before replicated nodes. Otherwise a queue must reach every node',
            ],
    }
  }
  const { nsqdHttp, nsqdTcp, hasPeers, isReplicated, answersForCluster } = located
  const alone = `${nsqdHttp} is one node of a cluster, and the queue uses no other; give the address of nsqlookupd`
  return {
    admin: { ...login, nsqd: nsqdHttp, wholeCluster: isReplicated },
    client: { ...login, ...PROMPT, nsqd: tcpAddress ?? nsqdTcp },
    warnings: hasPeers && !answersForCluster ? [alone] : [],
  }
}

function fieldsOf(connection: Remote): Exclude<Addressed, EmbeddedBroker> {
  if (typeof connection === 'string' || Array.isArray(connection)) return { address: connection }
  if (!('file' in connection)) return connection as Exclude<Addressed, EmbeddedBroker>
  const { lookupds, secretFile, caFile } = readConnectionFile(connection.file)
  return { address: lookupds, authSecret: readNsqdSecret(secretFile), ...nsqdTlsOf(caFile) }
}
