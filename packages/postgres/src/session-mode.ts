// Finds out whether a pooler keeps a server connection for its client between transactions. No pooler says so.
//
// The proof is a notification: a client that is outside a transaction receives one only while it has its server
// connection. In transaction mode the LISTEN would pass to other clients, so it is sent only once two clients have kept
// separate backends for several transactions. That alone is no proof, since they may have reached two idle poolers
// behind a load balancer.

import { randomBytes } from 'node:crypto'

import type * as Postgres from 'pg'

/** Whether each transaction is the second client's. Neither reuse of the newest connection nor rotation keeps them apart. */
const TURNS = [false, true, false, false, true, true, false, true, false]
/** A pool with one server connection has none for the second client. */
const TIMEOUT_MS = 3_000
const NOTIFICATION_TIMEOUT_MS = 500
const MAX_UNLISTENS = 20
const BACKEND = 'SELECT pg_backend_pid() AS pid'

/**
 * False if it could not be proved, because what is safe in transaction mode also works in session mode.
 *
 * @param second another client for the same address, not connected yet. It is closed afterwards.
 * @throws if `client` fails.
 */
export async function isInSessionMode(
  client: Postgres.Client,
  second: Postgres.Client,
): Promise<boolean> {
  second.on('error', () => {})
  const deadline = setTimeout(() => second.connection.stream.destroy(), TIMEOUT_MS)
  try {
    // Only the form with a callback applies the URL's protection.
    const error = await new Promise((resolve) => second.connect(resolve))
    if (error) return false
    const backend = await separateBackend(client, second)
    return backend !== undefined && (await isNotified(client, second, backend))
  } finally {
    await second.end()
    clearTimeout(deadline)
  }
}

/** The client's backend, if neither client ever changes its own or gets the other's. */
async function separateBackend(
  client: Postgres.Client,
  second: Postgres.Client,
): Promise<number | undefined> {
  const ofSecond = `${BACKEND}, set_config('application_name', NULL, false)`
  const backends = new Map<boolean, number>()
  for (const isSecond of TURNS) {
    const pid = isSecond
      ? await backendOf(second, ofSecond).catch(() => undefined)
      : await backendOf(client)
    if (pid === undefined || pid === backends.get(!isSecond)) return undefined
    if (pid !== (backends.get(isSecond) ?? pid)) return undefined
    backends.set(isSecond, pid)
  }
  return backends.get(false)
}

async function isNotified(
  client: Postgres.Client,
  second: Postgres.Client,
  backend: number,
): Promise<boolean> {
  const channel = `tsq_${randomBytes(8).toString('hex')}`
  const listener = await backendOf(client, `LISTEN ${channel}; ${BACKEND}`)
  // After a success it keeps listening, because some poolers keep the connection for just that reason.
  if (listener === backend && (await receives(client, second, channel))) return true
  for (let i = 0; i < MAX_UNLISTENS; i++) {
    if ((await backendOf(client, `UNLISTEN ${channel}; ${BACKEND}`)) === listener) break
  }
  return false
}

function receives(
  client: Postgres.Client,
  second: Postgres.Client,
  channel: string,
): Promise<boolean> {
  return new Promise((resolve) => {
    const onNotification = (one: Postgres.Notification): void => {
      if (one.channel === channel) end(true)
    }
    const end = (isReceived: boolean): void => {
      client.off('notification', onNotification)
      resolve(isReceived)
    }
    client.on('notification', onNotification)
    second.query(`NOTIFY ${channel}`).then(
      () => setTimeout(end, NOTIFICATION_TIMEOUT_MS, false).unref(),
      () => end(false),
    )
  })
}

/** @param text ends with {@link BACKEND}. */
export async function backendOf(client: Postgres.ClientBase, text = BACKEND): Promise<number> {
  const results = [await client.query<{ pid: number }>(text)].flat()
  return results.at(-1)!.rows[0]!.pid
}
