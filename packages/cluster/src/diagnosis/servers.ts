// Tests this node's link to every NATS server, and the routes between them.
//
// It opens a connection to each server, publishes through each, and listens on all. NATS does not
// relay through a third server, so a message from one connection to another tests exactly the route
// between their servers. Large messages follow the small ones, because a lost packet blocks
// everything behind it.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

import type { NatsConnection } from '@nats-io/transport-node'
import { type Diagnosis, type LinkOutcome, MAX_TESTED, type ServerLink } from '@tsq/admin/stats'
import { hostPort } from '@tsq/daemon'

import type { NatsAddress } from '../replication/nats/nats-server.ts'
import type { NatsAccess } from '../replication/nats/access.ts'
import { LARGE_BYTES } from './nodes.ts'
import { PORT_MS, testName, testPort } from './port.ts'

/** A login that takes longer gets a test of the bare port beside it. NATS logs an error for that. */
const QUICK_LOGIN_MS = 400
const EXCHANGE_MS = 1_200
/** Small messages are repeated, since a subscription takes a while to reach the other servers. */
const REPEAT_MS = 25
/** The sender's index, and the time of sending. */
const SMALL_BYTES = 9

interface Dialled {
  readonly address: string
  readonly name: string | undefined
  readonly connection: NatsConnection | undefined
  /** Undefined after a login. */
  readonly port: LinkOutcome | undefined
  /** Why the login has failed, unless it has timed out. */
  readonly error: string | undefined
}

export async function testServers(
  access: NatsAccess,
): Promise<Pick<Diagnosis, 'servers' | 'routes'>> {
  const addresses = access.servers.slice(0, MAX_TESTED.servers)
  const names = Promise.all(addresses.map(({ host }) => testName(host)))
  const all = await Promise.all(addresses.map((address) => dial(access, address)))
  const open = all.filter(({ connection }) => connection !== undefined)
  const connections = open.map(({ connection }) => connection!)
  try {
    const subject = access.subjectOf(`diagnosis.${randomBytes(8).toString('hex')}`)
    const outcomeOf = await exchange(connections, subject)
    const lookups = await names
    const servers = all.map((one, i): ServerLink => {
      const at = open.indexOf(one)
      const outcome = at === -1 ? failureOf(one) : outcomeOf(at, at)
      const id = one.connection?.info?.server_id
      return { address: one.address, name: one.name, id, ...outcome, ...lookups[i] }
    })
    const working = [...open.keys()].filter((i) => outcomeOf(i, i).result === 'ok')
    const routes = working.flatMap((i) =>
      working
        .filter((j) => j > i)
        .map((j) => {
          const [there, back] = [outcomeOf(i, j), outcomeOf(j, i)]
          const failed = [there, back].find(({ result }) => result !== 'ok')
          const ownMs = outcomeOf(i, i).ms! + outcomeOf(j, j).ms!
          const outcome = failed ?? { ...there, ms: Math.max(there.ms! + back.ms! - ownMs, 0) }
          return { from: open[i]!.address, to: open[j]!.address, ...outcome }
        }),
    )
    return { servers, routes }
  } finally {
    for (const connection of connections) void connection.close()
  }
}

async function dial(access: NatsAccess, server: NatsAddress): Promise<Dialled> {
  const address = hostPort(server.host, server.port)
  const late = AbortSignal.timeout(PORT_MS)
  const aborted = new Promise((resolve) => late.addEventListener('abort', resolve))
  let connection: NatsConnection | undefined
  let error: string | undefined
  const login = access.dial(server, late).then(
    (opened) => void (late.aborted ? opened.close() : (connection = opened)),
    (cause: Error) =>
      void (/no answer|timeout|abort/i.test(cause.message) || (error = cause.message)),
  )
  await Promise.race([login, sleep(QUICK_LOGIN_MS, undefined, { ref: false })])
  const port =
    connection === undefined ? testPort(server.host, server.port, [Buffer.alloc(0)]) : undefined
  await Promise.race([login, aborted])
  const name = connection?.info?.server_name
  return {
    address,
    name,
    connection,
    error,
    port: connection === undefined ? await port : undefined,
  }
}

function failureOf({ port, error }: Dialled): LinkOutcome {
  // A server that expects the TLS handshake first is silent on the bare port.
  const isOpen = port!.result === 'ok' || port!.result === 'silent'
  if (isOpen && error !== undefined) return { ...port!, result: 'rejected', error }
  // The greeting is small, and a TLS handshake is large.
  return port!.result === 'ok' ? { ...port!, result: 'only small' } : port!
}

/** Returns the outcome from one connection to another. Its `ms` is the shortest time in transit. */
async function exchange(
  connections: readonly NatsConnection[],
  subject: string,
): Promise<(from: number, to: number) => LinkOutcome> {
  const count = connections.length
  const small = new Map<number, number>()
  const large = new Set<number>()
  for (const [to, connection] of connections.entries()) {
    if (connection.isClosed()) continue
    connection.subscribe(subject, {
      callback: (error, message) => {
        if (error !== null || message.data.length < SMALL_BYTES) return
        const body = Buffer.from(message.data)
        const pair = body[0]! * count + to
        const ms = Math.round(performance.now() - body.readDoubleBE(1))
        if (body.length > SMALL_BYTES) large.add(pair)
        else small.set(pair, Math.min(small.get(pair) ?? Infinity, ms))
      },
    })
  }
  const send = (bytes: number): void => {
    for (const [from, connection] of connections.entries()) {
      // Random, in case a route is compressed.
      const body = randomBytes(bytes)
      body[0] = from
      body.writeDoubleBE(performance.now(), 1)
      if (!connection.isClosed()) connection.publish(subject, body)
    }
  }
  await repeatUntil(() => {
    send(SMALL_BYTES)
    return small.size === count ** 2
  })
  send(LARGE_BYTES)
  await repeatUntil(() => large.size >= small.size)
  return (from, to) => {
    const pair = from * count + to
    if (!small.has(pair)) return { result: 'silent' }
    return { result: large.has(pair) ? 'ok' : 'only small', ms: small.get(pair) }
  }
}

/** Counts steps rather than time, so that a pause of this process does not fail a link. */
async function repeatUntil(step: () => boolean): Promise<void> {
  for (let ms = 0; ms < EXCHANGE_MS && !step(); ms += REPEAT_MS) await sleep(REPEAT_MS)
}
