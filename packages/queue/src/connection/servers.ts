// Turns a queue's `connection` into the options of Admin, producers and consumers. This file is
// loaded only when a queue connects over the network.

import {
  ClusterInfo,
  type ConnectedServers,
  httpAddressOf,
  refuseOlderNodes,
  type RemoteConnection,
  serversAt,
  UpstreamError,
} from '@tsq/admin'
import type { AdminOptions } from '@tsq/admin/api'

export { fieldsOf } from '@tsq/admin'

/** Shorter intervals than the client's, so that a new or restarted node is used within seconds. */
const PROMPT = { reconnectMaxMs: 2_000, lookupdPollIntervalMs: 5_000 }
/** Shorter than Admin's timeout, because the declaration that follows waits for a silent node again. */
const CHECK_TIMEOUT_MS = 2_000

export interface Servers extends ConnectedServers {
  /** Rejects if an nsqd is too old for this library. */
  checkRelease(): Promise<void>
}

export async function serversOf(
  connection: RemoteConnection,
  needsAllNodes: boolean,
): Promise<Servers> {
  const servers = await serversAt(connection, {}, needsAllNodes)
  return {
    ...servers,
    client: { ...servers.client, ...PROMPT },
    checkRelease: () => checkRelease(servers.admin),
  }
}

/** A node that does not respond is asked again with the next declaration, which follows when a client connects to it. */
async function checkRelease({ lookupd, nsqd, authSecret, tls }: AdminOptions): Promise<void> {
  const cluster = new ClusterInfo({
    lookupds: (lookupd ?? []) as readonly string[],
    requestTimeoutMs: CHECK_TIMEOUT_MS,
    nsqdSecret: authSecret ?? '',
    ...(tls && { tls }),
  })
  try {
    const nodes =
      typeof nsqd === 'string' ? [nsqd] : (await cluster.nodes()).value.map(httpAddressOf)
    await refuseOlderNodes(cluster.api, nodes, { refusesNsq: true })
  } catch (error) {
    // The declaration or the producer reports that discovery has failed.
    if (!(error instanceof UpstreamError)) throw error
  } finally {
    cluster.close()
  }
}
