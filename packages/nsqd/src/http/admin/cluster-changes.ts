// Decides whether a request changes this node or the whole cluster, and carries out the latter.

import { createHash } from 'node:crypto'

import { isKeptTopic, TopicFull } from '@tsq/broker'
import { type Change, ChangeRefused, hasApplied, ResizeFailed, TopicProtected } from '@tsq/cluster'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import { type ChannelName, isEphemeralName, parseTopicName, type TopicName } from '@tsq/protocol'

import type { AdminHost } from '../params.ts'
import { changeLogs } from './confirmation.ts'
import { protectedError } from './protection.ts'
import { readersOf } from '../spec/parameter.ts'
import { inCluster, maxPause } from '../spec/parameters.ts'

const params = readersOf({ optional: { ...inCluster, max_pause: maxPause } })
const warnings = new WeakMap<HttpRequest, string[]>()

/**
 * Applies a change through the catalog if the topic is partitioned or the request has `cluster=true`, and otherwise to this node.
 * Resolves once the change is durable.
 *
 * @param locally makes the same change on this node alone.
 * @param isSideEffect whether it follows the change that was asked for, which has used the request's id.
 */
export function changeTopic(
  nsqd: AdminHost,
  request: HttpRequest,
  change: Change,
  locally: () => Promise<void> | void,
  isSideEffect = false,
): Promise<void> {
  const { broker, replication } = nsqd
  const coordinator = replication?.coordinator
  const topic = parseTopicName(request.query.get('topic') ?? '')
  const wantsCluster = params.cluster(request)
  const requestId = isSideEffect ? undefined : changeIdOf(request, change)
  const options = {
    requestId,
    maxPauseMs: change.kind === 'set' ? params.max_pause(request) : undefined,
    warn: (text: string) => void warnings.set(request, [...catalogWarnings(request), text]),
  }
  const existing = topic && broker.find(topic)
  if (topic === undefined) return changeLogs(nsqd, [], locally)
  const logs = [topic]
  const isForAll = wantsCluster ?? isFromNsqadmin(request)
  const here = isForAll ? () => changeAndShare(nsqd, topic, change, locally) : locally
  if (coordinator === undefined) return changeLogs(nsqd, logs, here)
  const isPartitioned =
    coordinator.catalog.get(topic)?.layout !== undefined ||
    (change.kind === 'set' && Boolean(change.values['partitions']))
  // The positions of a local topic's channels belong to each node.
  const isPosition = change.kind === 'empty' || change.kind === 'seek'
  const isRaising = change.kind === 'set' && change.values['durability'] === 'replicated'
  // Like partitions, that level is for all nodes unless the request says otherwise.
  // The same holds for a topic that is about to get its home.
  const isHomed = isRaising || (existing?.needsHome === true && !isKeptTopic(topic) && !isPosition)
  const isShared = isHomed
    ? wantsCluster !== false
    : wantsCluster === true && !isPosition && replication!.isReplicated(topic)
  if (!(isPartitioned || isShared) || isEphemeralName(change.channel ?? ''))
    return changeLogs(nsqd, logs, here)
  if (wantsCluster === false && (isPosition || change.kind === 'delete')) {
    const reason = 'the topic is partitioned, so this would affect all nodes'
    throw new HttpError(
      400,
      'INVALID_ARG_CLUSTER',
      {},
      `${reason}: address the whole cluster (tsq: --whole-cluster)`,
    )
  }
  const inCatalog = (): Promise<void> =>
    coordinator.operations.change(topic, change, options).catch(async (error: unknown) => {
      const { message } = error as Error
      if (error instanceof TopicProtected)
        throw protectedError(
          nsqd,
          existing,
          error.protector,
          change.kind === 'seek' ? 'seek' : 'all',
        )
      if (error instanceof TopicFull) throw new HttpError(400, `CHANNEL_FULL ${message}`)
      if (error instanceof ChangeRefused) throw new HttpError(400, `INVALID_SETTING ${message}`)
      if (error instanceof ResizeFailed)
        throw new HttpError(409, 'PARTITIONS_UNCHANGED', {}, message)
      // An operator must be able to pause or reconfigure a node while NATS is down.
      if (!isPartitioned) await locally()
      const effect = isPartitioned ? 'may still take effect' : 'is in effect on this node only'
      throw new HttpError(503, 'NOT_REPLICATED', {}, `the change ${effect}; repeat it - ${message}`)
    })
  // The catalog waits for the leader of each partition, whichever node that is by then.
  return changeLogs(nsqd, logs, inCatalog, ({ kind }) => !isPartitioned || kind !== 'partition')
}

/** Applies a change that is meant for all nodes without the catalog, and records what it has created for them. */
function changeAndShare(
  { broker, sharedNames }: AdminHost,
  name: TopicName,
  change: Change,
  locally: () => Promise<void> | void,
): Promise<void> | void {
  // Setting a topic creates it on all nodes. Setting a channel creates nothing.
  const creates = change.kind === 'create' || (change.kind === 'set' && !change.channel)
  const done = locally()
  const topic = broker.find(name)
  if (creates && topic !== undefined) {
    for (const channel of [change.channel, ...(change.initial?.keys() ?? [])])
      sharedNames?.add(topic, channel)
  }
  return done
}

/** What the request's change through the catalog could not keep. */
export function catalogWarnings(request: HttpRequest): string[] {
  return warnings.get(request) ?? []
}

/** Whether another node has already applied this request, in which case its topic or channel may no longer exist. */
export function isApplied(
  { broker, replication }: AdminHost,
  request: HttpRequest,
  change: Change,
): boolean {
  // Checked before the name is looked up, since with gossip a name that this node lacks is deleted too.
  params.cluster(request)
  const requestId = changeIdOf(request, change)
  const entry = replication?.coordinator?.catalog.get(request.query.get('topic') ?? '')
  if (entry === undefined) return false
  if (requestId !== undefined) return hasApplied(entry, requestId)
  // NSQ's nsqadmin has no request ids, and reports a 404 from the second node as a failure.
  if (entry.partitionCount === 0 || !isFromNsqadmin(request)) return false
  const name = request.query.get('channel')
  const topic = broker.find(entry.name)
  const scope = name === undefined ? entry : entry.channels.find((one) => one.name === name)
  const isGone =
    name === undefined ? topic === undefined : topic?.channels.has(name as ChannelName) !== true
  return isGone && scope?.deleted !== undefined
}

/** No client library sends a POST with these two headers. */
export function isFromNsqadmin({ headers }: HttpRequest): boolean {
  const isGo = headers['user-agent']?.startsWith('Go-http-client/') === true
  return isGo && headers.accept === 'application/vnd.nsq; version=1.0'
}

/** The request's id with a fingerprint of what it asks for, which is the same on every node and at any time. */
export function changeIdOf(request: HttpRequest, change: Change): string | undefined {
  const given = params.request_id(request)
  if (given === undefined) return undefined
  // The catalog stores the id, and gives ":" and "/" a meaning.
  const id = /^[\w-]{1,64}$/.test(given) ? given : hashOf(given)
  const what = [
    change.kind,
    change.kind === 'pause' && change.paused,
    change.kind === 'set' && Object.entries(change.values).toSorted(([a], [b]) => (a < b ? -1 : 1)),
    change.kind === 'seek' && change.keepsUnread,
    // As written, because a position may be relative to the current time.
    ...['channel', 'to', 'max_pause'].map((name) => request.query.get(name)),
  ]
  return `${id}:${hashOf(JSON.stringify(what)).slice(0, 8)}`
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url')
}
