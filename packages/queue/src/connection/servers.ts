// Turns a queue's `connection` into the options of Admin, producers and consumers. This file is
// loaded only when a queue connects over the network.

import { type ConnectedServers, type RemoteConnection, serversAt } from '@tsq/admin'

import { checkRelease } from './release-check.ts'

export { fieldsOf } from '@tsq/admin'

/** Shorter intervals than the client's, so that a new or restarted node is used within seconds. */
const PROMPT = { reconnectMaxMs: 2_000, lookupdPollIntervalMs: 5_000 }

export interface Servers extends ConnectedServers {
  /** Rejects if an nsqd is too old for this library. */
  checkRelease(): Promise<void>
}

export async function serversOf(connection: RemoteConnection): Promise<Servers> {
  const servers = await serversAt(connection)
  return {
    ...servers,
    client: { ...servers.client, ...PROMPT },
    checkRelease: () => checkRelease(servers.admin),
  }
}
