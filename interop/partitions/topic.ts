// Administers the topic under test over HTTP. The checker uses none of this.

import assert from 'node:assert/strict'
import type { Cluster } from './cluster/cluster.ts'
import type { HttpResponse } from './cluster/http-relay.ts'
import type { Machine } from './cluster/machine.ts'

export const TOPIC = 'invoices'

const PARTITIONS = 6
const SETTINGS = { order_by: 'json:/customer', dedupe_by: 'json:/id' }
const SETTINGS_ROUTE = `/topic/settings?topic=${TOPIC}`

interface Stats {
  readonly topics: readonly {
    readonly partitions?: readonly { readonly leader: string | null }[]
  }[]
}

/** Sets the same order and deduplication as for a partitioned topic, but on each node. */
export async function createUnpartitioned(
  cluster: Cluster,
  channels: readonly string[],
): Promise<void> {
  for (const machine of cluster.members) {
    assertOk(await cluster.request(machine, 'POST', `/topic/create?topic=${TOPIC}`))
    assertOk(await cluster.request(machine, 'PUT', SETTINGS_ROUTE, JSON.stringify(SETTINGS)))
    await createChannels(cluster, machine, channels)
  }
}

/** Configures the topic through one node only. */
export async function createPartitioned(
  cluster: Cluster,
  channels: readonly string[],
): Promise<void> {
  const [machine] = cluster.members
  assertOk(await setPartitions(cluster, machine!))
  await createChannels(cluster, machine!, channels)
}

/** Returns the first response other than 503, which means that the cluster is not ready. */
export async function setPartitions(cluster: Cluster, machine: Machine): Promise<HttpResponse> {
  const body = JSON.stringify({ partitions: PARTITIONS, ...SETTINGS })
  let response: HttpResponse | undefined
  try {
    await cluster.until('the cluster is ready for settings', async () => {
      response = await cluster.request(machine, 'PUT', `${SETTINGS_ROUTE}&cluster=true`, body)
      return response.status !== 503
    })
  } catch (cause) {
    throw new Error(`${(cause as Error).message}; last response: ${response?.text}`, { cause })
  }
  return response!
}

/** Waits until every partition has a leader among the members, and returns one leader per partition. */
export async function leaders(cluster: Cluster): Promise<Machine[]> {
  let found: Machine[] = []
  await cluster.until('every partition has a leader', async () => {
    const members = [...cluster.members]
    const target = `/stats?format=json&include_clients=false&topic=${TOPIC}`
    const { status, text } = await cluster.request(members[0]!, 'GET', target)
    if (status !== 200) return false
    const partitions = (JSON.parse(text) as Stats).topics[0]?.partitions ?? []
    found = partitions.flatMap(({ leader }) => members.filter((one) => one.httpAddress === leader))
    return found.length === PARTITIONS
  })
  return found
}

export function assertOk({ status, text }: HttpResponse): void {
  assert.equal(status, 200, `HTTP ${status}: ${text}`)
}

async function createChannels(
  cluster: Cluster,
  machine: Machine,
  channels: readonly string[],
): Promise<void> {
  for (const channel of channels) {
    const target = `/channel/create?topic=${TOPIC}&channel=${channel}`
    assertOk(await cluster.request(machine, 'POST', target))
  }
}
