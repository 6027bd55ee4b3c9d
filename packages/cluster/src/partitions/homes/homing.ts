// One attempt to bring all of a topic into shards. See docs/dev/partitions.md#the-home-of-a-topic.

import type { Topic } from '@tsq/broker'

import { pause } from '../../replication/retry.ts'
import { beginChange, partition, type Partitioning } from '../catalog/changes.ts'
import { PAUSE_MS } from '../catalog/entry.ts'
import { joiningNodes } from '../catalog/joining.ts'
import { agreementOf, askToAgree } from '../conversion/agreement.ts'
import type { ConversionRequest } from '../conversion/conversion.ts'
import type { Converter } from '../conversion/converter.ts'
import { withChangesSince } from '../conversion/entry-changes.ts'
import {
  hasOrderOrIds,
  outsideOf,
  type Prepared,
  preparedFrom,
  QUICK_COPY_BYTES,
} from '../conversion/first-partitions.ts'
import { sourcesOf, type Survey, survey } from '../conversion/survey.ts'
import { retryForQuorum } from '../deadline.ts'
import { ChangeRefused, ResizeFailed } from '../errors.ts'
import type { OperationsContext } from '../operations-context.ts'
import { checkNotLocal, warnOfPartialChannels } from './partial-channels.ts'

const ONE_PARTITION = { partitions: 1 }
const CHECK_MS = 20
/** How long one attempt waits for a joining node. Less than the wait of clients, so that they get the reason. */
const JOINING_WAIT_MS = 15_000
/** How long one wait for a conversion lasts. The wait is repeated until the conversion ends. */
const CONVERSION_WAIT_MS = 60_000

export interface HomingContext extends OperationsContext {
  readonly converter: Converter
  /** Chooses the shard, and creates its stream. */
  plan(topic: Topic, values: Partitioning['values'], prepared: Prepared): Promise<Partitioning>
  /** Resolves once every node and partition has the topic's entry. */
  confirm(topic: Topic): Promise<void>
  /** Whether this node's log of the topic may move now. */
  mayMove(topic: Topic): boolean
}

/**
 * Gives a topic its first partition, or moves the logs that are outside its partitions.
 *
 * @param isAwaited whether clients are waiting. Only an order or ids then justify a delay.
 * @throws why it has to be tried again.
 */
export async function bringHome(
  context: HomingContext,
  topic: Topic,
  isAwaited: () => boolean,
): Promise<void> {
  const { catalog, clock, signal } = context
  // A new topic first asks discovery for its channels, which must get its first message.
  while (topic.own.fanout.isSuspended && !topic.isExiting) await pause(clock, CHECK_MS, signal)
  if (topic.router !== undefined) return convert(context, topic, true)
  await retryForQuorum(context, () => catalog.refresh())
  await awaitJoining(context, topic)
  if (topic.router !== undefined || topic.isExiting) return
  const found = await retryForQuorum(context, () => survey(context, topic.name))
  // The survey waits until this node has heard all others.
  if (!context.mayMove(topic)) return
  checkNotLocal(topic, found.members)
  const isNeeded = hasOrderOrIds(found.members)
  const isStrict = isNeeded || !isAwaited()
  if (isStrict) {
    checkJoined(context, topic, found)
    checkComplete(found, isAwaited())
  }
  warnOfPartialChannels(topic, found.members)
  if (isWorthCopying(topic, found, isNeeded)) {
    try {
      await convert(context, topic, isStrict)
    } catch (error) {
      if (isNeeded || !(error instanceof ResizeFailed)) throw error
    }
  }
  if (topic.router === undefined) await createHome(context, topic, found)
}

/** Resolves once the nodes that have brought the topic along are announced, or the wait is over. */
async function awaitJoining(context: HomingContext, { name }: Topic): Promise<void> {
  const { catalog, clock, peers, signal } = context
  const isAnnounced = (nodeId: number): boolean => peers.all.some((one) => one.nodeId === nodeId)
  const endMs = clock.now() + JOINING_WAIT_MS
  while (clock.now() < endMs && !joiningNodes(catalog.get(name)).every(isAnnounced))
    await pause(clock, CHECK_MS, signal)
}

/** @throws {ResizeFailed} while a node that has brought the topic along has not answered. */
function checkJoined(
  { catalog, peers }: HomingContext,
  { name }: Topic,
  { members }: Survey,
): void {
  const answered = peers.all.filter(({ id }) => members.some((one) => one.id === id))
  const streams = members.flatMap(({ report }) => report.streams)
  for (const nodeId of joiningNodes(catalog.get(name))) {
    // A node that had a stream from 0.9.0 may be gone, and its stream restored.
    const isRestored = streams.some((one) => one.startsWith(`${nodeId}_`))
    if (isRestored || answered.some((one) => one.nodeId === nodeId)) continue
    throw new ResizeFailed(
      `node ${nodeId} has joined with its messages, and has not opened them yet. If that node is gone, run "tsq topic set ${name} partitions=1"`,
    )
  }
}

/** @throws {ResizeFailed} unless the nodes' answers show all that the home must keep. */
function checkComplete({ members, absent, unseen }: Survey, isAwaited: boolean): void {
  if (absent.length > 0 && (unseen.length > 0 || !isAwaited))
    throw new ResizeFailed(absent.join('; '))
  const { differences } = agreementOf(members, {})
  if (differences.length > 0) throw new ResizeFailed(differences.map(askToAgree).join('; '))
}

/**
 * Whether a log should become the home. Otherwise the home starts empty, and the logs drain where they
 * are, or move later.
 */
function isWorthCopying(topic: Topic, { members }: Survey, isNeeded: boolean): boolean {
  const sources = sourcesOf(members)
  if (isNeeded) return sources.length > 0
  // Without a stream, the topic takes no publishes during the copy.
  const maxBytes = topic.needsHome ? QUICK_COPY_BYTES : Infinity
  const bytes = sources.reduce((sum, source) => sum + source.bytes, 0)
  return sources.some(({ messages }) => messages > 0) && bytes <= maxBytes
}

async function convert(context: HomingContext, topic: Topic, isStrict: boolean): Promise<void> {
  const request: ConversionRequest = {
    values: ONE_PARTITION,
    maxPauseMs: PAUSE_MS.minimum,
    requestId: Math.floor(context.random() * 2 ** 52).toString(36),
    isStrict,
    warn: (text) => topic.logger.warn(text),
  }
  while (!(await context.converter.convert(topic.name, request, CONVERSION_WAIT_MS)));
}

async function createHome(context: HomingContext, topic: Topic, found: Survey): Promise<void> {
  const { catalog, clock } = context
  const local = preparedFrom(context, topic.name, found, ONE_PARTITION)
  const prepared = { local, outside: outsideOf(found), ifVersion: undefined }
  const since = Math.min(...found.members.map(({ report }) => report.version))
  const isSettled = (): boolean => topic.router !== undefined || topic.isExiting
  const write = async (): Promise<void> => {
    if (isSettled()) return
    const plan = await context.plan(topic, ONE_PARTITION, prepared)
    await catalog.update(topic.name, (entry) => {
      // The catalog has just been read, so this also sees a deletion on another node.
      if (entry.layout !== undefined || isSettled()) return false
      beginChange(entry, clock.wallMs())
      partition(entry, withChangesSince(plan, entry, since))
      return true
    })
  }
  await retryForQuorum(
    context,
    write,
    (error) => error instanceof ChangeRefused || error instanceof ResizeFailed,
  )
  if (topic.isExiting) return
  for (const difference of agreementOf(found.members, {}).differences)
    topic.logger.warn(`${difference}. The topic now has one value for all: check it`)
  await context.confirm(topic)
}
