// What happens to a topic's messages when `partitions` is first set. They move into the partitions if
// they can. Otherwise they stay in their nodes' logs, and the change succeeds with a warning.

import { isDeepStrictEqual } from 'node:util'

import type { TopicName } from '@tsq/protocol'

import type { LocalTopic } from '../catalog/changes.ts'
import { emptyEntry, type TopicEntry } from '../catalog/entry.ts'
import { retryForQuorum } from '../deadline.ts'
import { ChangeOutdated, ResizeFailed, StillCopying } from '../errors.ts'
import { fixesKeys, withFixedKeys } from '../fixed-keys.ts'
import type { OperationsContext } from '../operations-context.ts'
import { agreementOf, withRatesForCluster } from './agreement.ts'
import type { ConversionRequest } from './conversion.ts'
import type { Converter } from './converter.ts'
import type { Member } from './messages.ts'
import { sourcesOf, type Survey, survey } from './survey.ts'

/** How long a change waits for a conversion. */
const COPY_WAIT_MS = { operator: 45_000, declaration: 5_000 }
/** This much is copied well within a request's timeout. Only an order or ids are worth a longer wait. */
export const QUICK_COPY_BYTES = 32 * 1024 * 1024

export interface FirstPartitionsRequest extends ConversionRequest {
  /** As in `ChangeOptions`. */
  readonly ifVersion: number | undefined
}

/** What the caller needs in order to partition the topic, unless a conversion has done so. */
export interface Prepared {
  /** The topic as its nodes have it. */
  readonly local: LocalTopic
  /** The replica streams that may have messages of the topic. */
  readonly outside: readonly string[]
  /** The request's `ifVersion`, raised past the record of a conversion that has failed. */
  readonly ifVersion: number | undefined
}

/** @throws {ResizeFailed} for a strict request, {StillCopying}, {ChangeRefused}, or errors of NATS. */
export async function prepareFirstPartitions(
  context: OperationsContext,
  converter: Converter,
  name: TopicName,
  request: FirstPartitionsRequest,
): Promise<Prepared> {
  const { broker, catalog } = context
  const ask = (): Promise<Survey> => retryForQuorum(context, () => survey(context, name))
  const entry = (): TopicEntry => catalog.get(name) ?? emptyEntry(name)
  let { ifVersion } = request
  let found = await ask()
  const before = entry()
  if (before.layout === undefined) {
    if (before.version > (ifVersion ?? Infinity)) throw new ChangeOutdated()
    const isInUse =
      broker.settingsOf(name).isDeclared || found.members.some(({ report }) => report.isUsed)
    // Not even a declaration's default may cost pending messages their order or their ids.
    const guardsBacklog =
      ifVersion !== undefined && sourcesOf(found.members).some(({ messages }) => messages > 0)
    const isStrict = (request.isStrict || guardsBacklog) && isInUse && hasOrderOrIds(found.members)
    try {
      await moveMessages(converter, name, found, { ...request, isStrict })
    } catch (error) {
      if (isStrict || !(error instanceof ResizeFailed)) throw error
      if (found.absent.length === 0) found = await ask()
      if (ifVersion !== undefined && hasSameScopes(before, entry())) ifVersion = entry().version
      if (outsideOf(found).length > 0) request.warn(`no messages were moved: ${error.message}`)
    }
  }
  const local = preparedFrom(context, name, found, request.values)
  // As in a conversion, but only for `tsq cluster grow`, which promises one node's behaviour.
  const isGrowing = request.isStrict && ifVersion === undefined
  const spreads =
    request.values['partitions'] !== 1 &&
    found.members.filter(({ report }) => report.isUsed).length <= 1
  return {
    local: isGrowing && spreads ? withRatesForCluster(local) : local,
    outside: outsideOf(found),
    ifVersion,
  }
}

/** The topic as its nodes have it, in the form that its partitions need. */
export function preparedFrom(
  { peers, topics }: OperationsContext,
  name: TopicName,
  { members }: Survey,
  values: ConversionRequest['values'],
): LocalTopic {
  const agreed = agreementOf(members, values).topic ?? topics.describe(name)
  return fixesKeys(peers, Number(values['partitions'])) ? withFixedKeys(agreed, values) : agreed
}

/** @throws {ResizeFailed} if messages stay where they are. */
async function moveMessages(
  converter: Converter,
  name: TopicName,
  found: Survey,
  request: FirstPartitionsRequest,
): Promise<void> {
  const { members, absent } = found
  if (outsideOf(found).length === 0) return
  if (absent.length > 0) throw new ResizeFailed(absent.join('; '))
  const bytes = sourcesOf(members).reduce((sum, source) => sum + source.bytes, 0)
  const isNeeded = hasOrderOrIds(members)
  if (!isNeeded && bytes > QUICK_COPY_BYTES)
    throw new ResizeFailed('copying them would take too long for this request')
  const isDeclaration = request.ifVersion !== undefined
  const waitMs = isDeclaration && isNeeded ? COPY_WAIT_MS.declaration : COPY_WAIT_MS.operator
  if (await converter.convert(name, request, waitMs)) return
  throw new StillCopying('its messages are still being copied')
}

export function outsideOf({ members, unseen }: Survey): string[] {
  const seen = members.flatMap(({ report }) => (report.sources.length > 0 ? report.streams : []))
  return [...seen, ...unseen]
}

export function hasOrderOrIds(members: readonly Member[]): boolean {
  return members
    .flatMap(({ report: { topic } }) => (topic === undefined ? [] : [topic, ...topic.channels]))
    .some(({ settings }) =>
      ['order_by', 'dedupe_by'].some((one) => (settings[one] ?? 'off') !== 'off'),
    )
}

function hasSameScopes(a: TopicEntry, b: TopicEntry): boolean {
  return isDeepStrictEqual([a.settings, a.channels, a.deleted], [b.settings, b.channels, b.deleted])
}
