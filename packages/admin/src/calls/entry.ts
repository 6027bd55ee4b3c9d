// Chooses the node to which the calls about a queue go. See docs/dev/job-clients.md#one-call.

import { emptyLists, nodesAway } from '../api/departed.ts'
import { AdminError } from '../api/error.ts'
import { Operation } from '../api/operation.ts'
import type { Transport } from '../api/transport.ts'
import { severalNodesReason } from '../queue-settings.ts'
import { errorOf, resultOf } from './failures.ts'

/**
 * Any node of the cluster that replicates the topic, or else the only node that has it.
 *
 * @param turn chooses among replicated nodes, so that the next attempt asks another.
 * @throws {AdminError} `NOT_SUPPORTED` if several nodes each have a log of their own.
 */
export async function findEntry(
  transport: Transport,
  topic: string,
  turn: number,
): Promise<string> {
  const operation = new Operation(transport, true)
  const having = (await operation.discover(topic)).filter((one) => !operation.areUnlisted([one]))
  const { fleet, isExempt = false } = operation.discovered!
  const members = isExempt ? [] : (fleet?.replicated ?? [])
  const isInCluster = having.length === 0 || having.some((node) => members.includes(node))
  if (members.length > 0 && isInCluster) return members[turn % members.length]!
  if (having.length > 1)
    throw new AdminError('NOT_SUPPORTED', severalNodesReason(topic), resultOf([]))
  const { failed } = operation
  if (having.length === 1 && failed.every(({ kind }) => kind !== 'nsqd')) return having[0]!
  if (failed.length > 0) throw errorOf(failed)
  const away = [...(await nodesAway(operation, topic)), ...emptyLists(operation)]
  if (away.length > 0) throw errorOf(away)
  throw new AdminError('TOPIC_NOT_FOUND', `no nsqd has topic ${topic}`, resultOf([]))
}
