// Decides whether a request changes this node or the whole cluster, and carries out the latter.

import { HttpError, type HttpRequest } from '@tsq/daemon'
import { isEphemeralName, parseTopicName } from '@tsq/protocol'

import { type Change, ChangeRefused } from '../cluster/catalog/changes.ts'
import { type AdminHost, flagParam, invalidArg } from './params.ts'

const REQUEST_ID = /^[\w-]{1,64}$/

/**
 * Applies a change through the catalog if the topic is partitioned or the request has `cluster=true`, and otherwise to this node.
 *
 * @param locally makes the same change on this node alone.
 */
export function changeTopic(
  { replication }: AdminHost,
  request: HttpRequest,
  change: Change,
  locally: () => Promise<void> | void,
): Promise<void> | void {
  const coordinator = replication?.coordinator
  const topic = parseTopicName(request.query.get('topic') ?? '')
  const { wantsCluster, requestId } = clusterParams(request)
  if (coordinator === undefined || topic === undefined) return locally()
  const isPartitioned =
    coordinator.catalog.get(topic)?.layout !== undefined ||
    (change.kind === 'set' && Boolean(change.values['partitions']))
  // The positions of an unpartitioned topic's channels belong to each node.
  const isPosition = change.kind === 'empty' || change.kind === 'seek'
  const isShared = wantsCluster && !isPosition && replication!.isReplicated(topic)
  if (!(isPartitioned || isShared) || isEphemeralName(change.channel ?? '')) return locally()
  if (request.query.has('cluster') && !wantsCluster && (isPosition || change.kind === 'delete')) {
    const reason = 'the topic is partitioned, so this would affect all nodes'
    throw new HttpError(
      400,
      'INVALID_ARG_CLUSTER',
      {},
      `${reason}: address the whole cluster (tsq: --whole-cluster)`,
    )
  }
  return coordinator.operations.change(topic, change, requestId).catch(async (error: unknown) => {
    const { message } = error as Error
    if (error instanceof ChangeRefused) throw new HttpError(400, `INVALID_SETTING ${message}`)
    // An operator must be able to pause or reconfigure a node while NATS is down.
    if (!isPartitioned) await locally()
    const effect = isPartitioned ? 'may still take effect' : 'is in effect on this node only'
    throw new HttpError(503, 'NOT_REPLICATED', {}, `the change ${effect}; repeat it - ${message}`)
  })
}

/** Whether another node has carried out this request already, so that what it names may be gone. */
export function isApplied({ replication }: AdminHost, request: HttpRequest): boolean {
  const { requestId } = clusterParams(request)
  const entry = replication?.coordinator?.catalog.get(request.query.get('topic') ?? '')
  return requestId !== undefined && entry?.requests.includes(requestId) === true
}

/** @throws {HttpError} 400 */
function clusterParams(request: HttpRequest): {
  wantsCluster: boolean
  requestId: string | undefined
} {
  const wantsCluster = flagParam(request, 'cluster')
  const requestId = request.query.get('request_id')
  if (requestId === undefined || REQUEST_ID.test(requestId)) return { wantsCluster, requestId }
  throw invalidArg('request_id', '1 to 64 letters, digits, "-" or "_"')
}
