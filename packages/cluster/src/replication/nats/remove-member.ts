// Removes a server that is gone from NATS's members. Only a user of NATS's system account may do that.

import { setTimeout as sleep } from 'node:timers/promises'

import type { NatsConnection } from '@nats-io/transport-node'

import { REPLICAS } from '../stream/replica-streams.ts'
import { memberName, membersOf, type MetaCluster } from './health/members.ts'
import { reasonOf } from './api.ts'
import { parseNatsAddress } from './nats-server.ts'
import { dial, type DialOptions } from './servers/dial.ts'

/** Every server that runs responds to this subject. */
const ASK_ALL = '$SYS.REQ.SERVER.PING.JSZ'
const REMOVE = '$JS.API.SERVER.REMOVE'
const CONNECT_MS = 5_000
const COLLECT_MS = 2_000
const REMOVE_MS = 10_000
const CONFIRMATIONS = 5

type Access = Omit<DialOptions, 'name'> & { readonly servers: readonly string[] }

interface Survey {
  readonly running: readonly string[]
  readonly leader: string
  readonly meta: MetaCluster
}

interface ServerResponse {
  readonly server: { readonly name: string }
  readonly data?: { readonly meta_cluster?: MetaCluster }
}

/**
 * @param member a server's name or peer ID.
 * @returns the names of the members that remain.
 * @throws unless the member is gone and enough others run, or if NATS does not confirm the removal.
 */
export async function removeMember(
  options: Access,
  member: string,
  isDryRun: boolean,
): Promise<string[]> {
  const nats = await connect(options)
  try {
    return await remove(nats, member, isDryRun)
  } finally {
    await nats.close()
  }
}

/** Connects to the first server that accepts the login. */
async function connect(options: Access): Promise<NatsConnection> {
  const { servers, ...login } = options
  const failures: string[] = []
  for (const address of servers.flatMap((text) => parseNatsAddress(text) ?? [])) {
    try {
      const given = { ...login, name: 'tsq cluster forget' }
      return (await dial(address, given, 0, AbortSignal.timeout(CONNECT_MS))).connection
    } catch (error) {
      failures.push(`${address.url}: ${reasonOf(error)}`)
    }
  }
  throw new Error(`cannot connect to NATS: ${failures.join('; ')}`)
}

async function remove(nats: NatsConnection, member: string, isDryRun: boolean): Promise<string[]> {
  const before = await survey(nats)
  const names = namesOf(before)
  const peer = before.meta.replicas?.find((one) => one.name === member || one.peer === member)
  if (before.running.includes(peer?.name ?? member))
    throw new Error(`${member} is running; only a server that is gone for good can be removed`)
  if (peer === undefined)
    throw new Error(`${member} is not a member of NATS, whose members are ${names.join(', ')}`)
  const { absent } = membersOf(before.leader, before.meta)
  if (!absent.includes(memberName(peer)))
    throw new Error(
      `NATS has heard from ${member} in the last seconds; repeat this once it is gone`,
    )
  if (names.length - absent.length < REPLICAS) {
    throw new Error(
      `only ${names.length - absent.length} members of NATS run, and tsq needs ${REPLICAS}; replace ${member} with a server of the same name instead`,
    )
  }
  if (isDryRun) return names.filter((name) => name !== memberName(peer))

  const request = JSON.stringify({ peer: peer.name, peer_id: peer.peer })
  const response = await nats.request(REMOVE, request, { timeout: REMOVE_MS })
  const { error } = response.json<{ readonly error?: { readonly description: string } }>()
  if (error !== undefined) throw new Error(`NATS has not removed ${member}: ${error.description}`)
  for (let i = 0; i < CONFIRMATIONS; i++) {
    const after = await survey(nats)
    if (after.meta.replicas?.every((one) => one.peer !== peer.peer) === true) return namesOf(after)
    await sleep(COLLECT_MS)
  }
  throw new Error(`NATS has accepted the request, but still lists ${member}; repeat this command`)
}

function namesOf({ leader, meta }: Survey): string[] {
  return [leader, ...(meta.replicas ?? []).map(memberName)].toSorted()
}

async function survey(nats: NatsConnection): Promise<Survey> {
  const responses: ServerResponse[] = []
  try {
    const messages = await nats.requestMany(ASK_ALL, '', { strategy: 'timer', maxWait: COLLECT_MS })
    for await (const message of messages) responses.push(message.json<ServerResponse>())
  } catch (cause) {
    if (!/no responders|permissions/i.test((cause as Error).message)) throw cause
  }
  if (responses.length === 0)
    throw new Error("NATS does not list its members; log in as a user of NATS's system account")
  const running = responses.map(({ server }) => server.name)
  const leader = responses.find(({ server, data }) => data?.meta_cluster?.leader === server.name)
  if (leader === undefined) {
    throw new Error(
      `NATS has no leader, because only ${running.toSorted().join(', ')} run; start a majority of its members first`,
    )
  }
  return { running, leader: leader.server.name, meta: leader.data!.meta_cluster! }
}
