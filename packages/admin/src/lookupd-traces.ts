// What nsqlookupd still knows of nodes that `/nodes` no longer lists, and what it has logged.

import type { DaemonLine } from './findings/flow/logged.ts'
import type { Api } from './http/api.ts'
import { gather } from './http/gather.ts'
import { httpAddressOf, registeredNodesOf } from './node-info.ts'
import { readAs } from './responses/fields.ts'
import { DEPARTED, LOOKUPD_DEBUG, TOPICS } from './responses/nodes.ts'
import { WARNINGS } from './responses/stats/logged.ts'

export interface Traces {
  /** The HTTP addresses of all connected nodes, including those that are hidden because they have stopped pinging. */
  readonly connected: readonly string[]
  /** Topics outlive their nodes. */
  readonly topics: readonly string[]
  /** How long ago each node has left. NSQ's nsqlookupd does not know. */
  readonly departed: ReadonlyMap<string, number>
  readonly logged: readonly DaemonLine[]
}

/** A server that does not respond is reported by the query of its `/nodes`. A gossiping nsqd has no `/debug`. */
export async function lookupdTraces(api: Api, lookupds: readonly string[]): Promise<Traces> {
  const [debug, topics, departed, logged] = await Promise.all([
    gather(lookupds, (address) =>
      api.get(address, '/debug', {}, (json) => {
        const producers = readAs(LOOKUPD_DEBUG, json)['client::']
        return registeredNodesOf(producers, address).nodes.map(httpAddressOf)
      }),
    ),
    gather(lookupds, (address) =>
      api.get(address, '/topics', {}, (json) => readAs(TOPICS, json).topics),
    ),
    gather(lookupds, (address) =>
      api.get(address, '/departed', {}, (json) => readAs(DEPARTED, json).departed),
    ),
    gather(lookupds, (address) =>
      api.get(address, '/warnings', {}, (json) => readAs(WARNINGS, json).logged),
    ),
  ])
  return {
    logged: logged.responses.flatMap(({ source, value }) =>
      value.map((line) => ({ ...line, daemon: `nsqlookupd ${source}` })),
    ),
    connected: debug.responses.flatMap(({ value }) => value),
    topics: [...new Set(topics.responses.flatMap(({ value }) => value))],
    departed: new Map(
      departed.responses.flatMap(({ value }) =>
        value.flatMap((one) => (one ? [[one.node, one.age_ms] as const] : [])),
      ),
    ),
  }
}
