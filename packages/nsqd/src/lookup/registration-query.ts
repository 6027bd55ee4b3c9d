import type { HttpClient } from '@tsq/daemon'

import { lookupdUrl } from './channel-query.ts'
import type { LookupdInfo } from './lookupd-info.ts'

/** How an nsqlookupd lists a topic for a node. `deleted`: it has the node, but not with this topic. */
export type Registration = 'tombstoned' | 'listed' | 'deleted'

/** As in IDENTIFY. */
export interface Registrant {
  readonly broadcast_address: string
  readonly tcp_port: number
}

interface ListedNode extends Registrant {
  readonly topics: readonly string[]
  readonly tombstones: readonly boolean[]
}

/**
 * One result for each connection that the nsqlookupd has from the node.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function queryRegistrations(
  client: HttpClient,
  info: LookupdInfo,
  wantsTls: boolean,
  { broadcast_address: host, tcp_port: port }: Registrant,
  topic: string,
  signal: AbortSignal,
): Promise<Registration[]> {
  const url = lookupdUrl(info, wantsTls, '/nodes')
  const { status, text } = await client.ask(url, { method: 'GET', signal })
  if (status !== 200) throw new Error(`${url.href} returned ${status} ${text.slice(0, 200)}`)
  const { producers } = JSON.parse(text) as { readonly producers: readonly ListedNode[] }
  return producers
    .filter((node) => node.broadcast_address === host && node.tcp_port === port)
    .map(({ topics, tombstones }) => {
      if (!topics.includes(topic)) return 'deleted'
      return tombstones[topics.indexOf(topic)] === true ? 'tombstoned' : 'listed'
    })
}
