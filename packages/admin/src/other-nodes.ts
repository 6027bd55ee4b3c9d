// A node has several addresses, and the operator need not give the one that it registers.

import type { Api } from './http/api.ts'
import { gather } from './http/gather.ts'
import { readAs } from './responses/fields.ts'
import { INFO } from './responses/nodes.ts'

/** The fields of `/info` that together tell processes apart, in NSQ too. */
const IDENTITY = ['hostname', 'broadcast_address', 'tcp_port', 'http_port', 'start_time'] as const

export interface OtherNodes {
  /** The given addresses, except those that lead to a registered node. */
  readonly others: readonly string[]
  /** The addresses in `others` whose node is certainly not registered. */
  readonly unlisted: readonly string[]
}

/** Compares the given nodes with the registered ones. It asks nothing unless some address is new. */
export async function otherNodes(
  api: Api,
  registered: readonly string[],
  given: readonly string[],
): Promise<OtherNodes> {
  const added = [...new Set(given)].filter((address) => !registered.includes(address))
  if (added.length === 0) return { others: [], unlisted: [] }
  const { responses } = await gather([...registered, ...added], (address) =>
    api.get(address, '/info', {}, (json) => {
      const info = readAs(INFO, json)
      return JSON.stringify(IDENTITY.map((name) => info[name]))
    }),
  )
  const identities = new Map(responses.map(({ source, value }) => [source, value]))
  const known = new Set(registered.map((address) => identities.get(address)))
  const others = added.filter((one) => !identities.has(one) || !known.has(identities.get(one)))
  return {
    others,
    unlisted: known.has(undefined) ? [] : others.filter((one) => identities.has(one)),
  }
}
