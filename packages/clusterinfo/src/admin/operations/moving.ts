// Sends a change of a channel's position to the nodes, so that each message is replayed and counted once.

import type { Params } from '../../api.ts'
import { flagIn, type Json, listIn, objectIn, textLike } from '../../shapes.ts'
import type { OnNode, Operation } from '../operation.ts'
import { statsParams } from '../transport.ts'

const ID_RANGE = /^[0-9a-f]{16}-[0-9a-f]{16}$/
/** Keeps the request line short. The messages of further ranges may be replayed twice. */
const MAX_RANGES = 100

export interface NodeState {
  /** `/stats` for the topic. */
  readonly stats: Json
  readonly isPartitioned: boolean
  readonly isReplicated: boolean
  readonly isAdopter: boolean
}

export function readStates(
  operation: Operation,
  addresses: readonly string[],
  topic: string,
): Promise<OnNode<NodeState>[]> {
  return operation.each(addresses, async (node) => {
    const request = { method: 'GET', path: '/stats', params: statsParams(topic) } as const
    const stats = await operation.transport.request(node, request)
    const found = objectIn(listIn(stats, 'topics')[0] ?? {}, 'a topic')
    return {
      stats,
      isPartitioned: listIn(found, 'partitions').length > 0,
      isReplicated: flagIn(found, 'replicated'),
      isAdopter: listIn(objectIn(stats['replication'] ?? {}, 'replication'), 'adopted').length > 0,
    }
  })
}

/**
 * @param post sends the request for one node, with these further parameters.
 * @param parse turns its response into the node's result.
 */
export async function moveOnNodes<T>(
  operation: Operation,
  states: readonly OnNode<NodeState>[],
  dryRun: boolean,
  post: (node: string, params: Params) => Promise<Json>,
  parse: (json: Json, node: string) => T,
): Promise<OnNode<T>[]> {
  if (states.some(({ isPartitioned }) => isPartitioned)) {
    // Only its leader knows a message. The other partitions move to the time of that message.
    operation.absentCodes.add('MESSAGE_NOT_FOUND')
    // The first request moves the channel in every partition, so each leader must count before.
    const counted = await operation.each(addressesOf(states), async (node) =>
      parse(await post(node, { dry_run: 'true' }), node),
    )
    if (dryRun) return counted
    const done = addressesOf(
      await operation.each(addressesOf(counted), (node) => post(node, operation.scope('move'))),
    )
    return counted.filter(({ node }) => done.includes(node))
  }
  // Adopters go last: they skip what the nodes that have returned have just begun to replay.
  const replayed: string[] = []
  const results: OnNode<T>[] = []
  for (const isAdopter of [false, true]) {
    const params = {
      ...(dryRun ? { dry_run: 'true' } : {}),
      ...(replayed.length > 0 ? { except: replayed.slice(0, MAX_RANGES).join(',') } : {}),
    }
    const addresses = addressesOf(states.filter((state) => state.isAdopter === isAdopter))
    const moved = await operation.each(addresses, async (node) => {
      const json = await post(node, params)
      const result = parse(json, node)
      const ranges = listIn(json, 'replayed').map((one) => textLike({ one }, 'one', ID_RANGE))
      replayed.push(...ranges.filter((range) => range !== ''))
      return result
    })
    results.push(...moved)
  }
  return results.toSorted((a, b) => (a.node < b.node ? -1 : 1))
}

function addressesOf(some: readonly { node: string }[]): string[] {
  return some.map(({ node }) => node)
}
