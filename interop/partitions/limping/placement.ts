// Starts a cluster with its leaders and connections in chosen places.
//
// One cluster holds the whole cross of a shard's leader, its NATS leader and the client: workload.ts
// has clients on every machine, and `SPREAD` has every pair of leaders that differs.

import { setTimeout as sleep } from 'node:timers/promises'

import { type Random, until } from '@tsq/testing'

import { TOPIC } from '../topic.ts'
import { JetStream } from './site/jetstream.ts'
import { refuseExcept } from './site/network.ts'
import { type Machine, PORTS, type Site } from './site/site.ts'

/**
 * For each nsqd, the NATS leaders of its two shards. The other three pairs mirror one of these, both
 * if the ends of a link are alike, and if the two healthy machines are.
 */
const SPREAD: Readonly<Record<keyof Roles, readonly (keyof Roles)[]>> = {
  faulty: ['faulty', 'peer'],
  peer: ['faulty', 'third'],
  third: ['faulty', 'third'],
}
const PARTITIONS = 6

const SETTINGS = {
  partitions: PARTITIONS,
  order_by: 'json:/customer',
  dedupe_by: 'json:/id',
  dedupe_for: '1h',
}
const WAIT = { timeoutMs: 120_000, everyMs: 500 }
/** By then the nodes have heard of each other, and so share new shards evenly. */
const ANNOUNCED_MS = 3_000

export type Roles = {
  readonly faulty: Machine
  /** The other end of a faulty link. */
  readonly peer: Machine
  readonly third: Machine
}

export const CHOICES = {
  /** The NATS leaders of tsq's streams: on all servers, or all on one. */
  streams: ['spread', 'faulty', 'peer', 'third'],
  /** The leader of JetStream's metadata. */
  meta: ['faulty', 'peer', 'third'],
  /** The NATS server that each nsqd starts on: its own, the next machine's, or the same for all. */
  connections: ['own', 'next', 'faulty', 'peer', 'third'],
  /** The client library on the faulty machine. */
  library: ['go-nsq', 'pynsq'],
} as const

export type Placement = { readonly [K in keyof typeof CHOICES]: (typeof CHOICES)[K][number] }

export interface Cluster {
  readonly roles: Roles
  readonly jetStream: JetStream
  /** The plain streams, one led by each server. */
  readonly controls: readonly string[]
}

export interface PartitionStats {
  readonly shard: number
  readonly leader: string | null
}

/** In each of these, some nsqd starts on the faulty machine's server. */
export function drawPlacement(random: Random): Placement {
  return {
    streams: 'spread',
    meta: random.pick(['faulty', 'faulty', 'peer', 'third'] as const),
    connections: random.pick(['own', 'next', 'faulty'] as const),
    library: random.pick(CHOICES.library),
  }
}

export async function startCluster(
  site: Site,
  placement: Placement,
  channels: readonly string[],
  random: Random,
): Promise<Cluster> {
  const { machines } = site
  for (const { nats } of machines) nats.start()
  const jetStream = await JetStream.connect(machines)
  const leaders = new Map(machines.map(({ number, nats }) => [`PLAIN_${number}`, nats.name]))
  const controls = [...leaders.keys()]
  for (const stream of controls) await jetStream.create(stream)
  const roles = await assignRoles(site, placement)
  await startNodes(site, roles, placement)
  const partitions = await createTopic(site, channels)

  const { streams } = placement
  const serverFor = (spread: Machine): string =>
    (streams === 'spread' ? spread : roles[streams]).nats.name
  for (const [role, servers] of Object.entries(SPREAD)) {
    const { host } = roles[role as keyof Roles]
    const led = partitions.filter(({ leader }) => leader === `${host}:${PORTS.http}`)
    if (led.length !== servers.length) throw new Error(`${host} leads ${led.length} shards`)
    for (const [i, { shard }] of led.entries()) {
      leaders.set(`TSQSHARD_${shard}`, serverFor(roles[servers[i]!]))
    }
  }
  // The catalogs and the nodes' reserves.
  for (const stream of [...(await jetStream.leaders()).keys()].toSorted()) {
    if (!leaders.has(stream)) leaders.set(stream, serverFor(random.pick(machines)))
  }
  await jetStream.place(leaders)
  return { roles, jetStream, controls }
}

/** Only the system account could move the leader of the metadata, so the roles follow it. */
async function assignRoles(site: Site, { meta }: Placement): Promise<Roles> {
  const { machines } = site
  const page = await site.monitor<{ meta_cluster: { leader: string } }>(machines[0]!, '/jsz')
  const leader = machines.findIndex(({ nats }) => nats.name === page?.meta_cluster.leader)
  if (leader === -1) throw new Error("JetStream's metadata has no leader")
  const at = (role: number): Machine =>
    machines[(leader + role + machines.length - CHOICES.meta.indexOf(meta)) % machines.length]!
  return { faulty: at(0), peer: at(1), third: at(2) }
}

/** While a node starts, a firewall refuses its connections to all but the chosen server. */
async function startNodes(site: Site, roles: Roles, { connections }: Placement): Promise<void> {
  const { machines } = site
  const starting = machines.map(async (machine, i) => {
    const servers = { ...roles, own: machine, next: machines[(i + 1) % machines.length]! }
    const open = await refuseExcept(machine.number, PORTS.nats, servers[connections].address)
    machine.nsqd.start()
    const isReady = async (): Promise<boolean> =>
      (await site.probe(machine, '/ready', 2_000)) === 200
    await until(`${machine.nsqd.name} is ready`, isReady, WAIT)
    await open()
  })
  await Promise.all(starting)
  await sleep(ANNOUNCED_MS)
}

export async function createTopic(
  site: Site,
  channels: readonly string[],
): Promise<PartitionStats[]> {
  const request = async (method: string, path: string, body?: string): Promise<string> => {
    let response = { status: 0, text: '' }
    const isAvailable = async (): Promise<boolean> =>
      (response = await site.request(site.machines[0]!, method, path, body)).status !== 503
    await until(`${method} ${path}`, isAvailable, WAIT)
    if (response.status !== 200) throw new Error(`${path}: ${response.status} ${response.text}`)
    return response.text
  }
  await request('PUT', `/topic/settings?topic=${TOPIC}&cluster=true`, JSON.stringify(SETTINGS))
  for (const channel of channels) {
    await request('POST', `/channel/create?topic=${TOPIC}&channel=${channel}`)
  }
  let partitions: PartitionStats[] = []
  const areLed = async (): Promise<boolean> => {
    const stats = JSON.parse(await request('GET', `/stats?format=json&topic=${TOPIC}`)) as {
      readonly topics: readonly { readonly partitions?: PartitionStats[] }[]
    }
    partitions = stats.topics[0]?.partitions ?? []
    return partitions.filter(({ leader }) => leader !== null).length === PARTITIONS
  }
  await until('every partition has a leader', areLed, WAIT)
  return partitions
}
