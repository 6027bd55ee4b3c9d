// One run of a schedule. The entry and the topic's log share no transaction, so a run has three steps:
//
// 1. Claim: record the run, with a random id and the tenure of its publisher, in the entry by compare-and-set.
// 2. Publish the message together with a mark that has this id.
// 3. Settle: if the log has the mark, advance the entry. Otherwise withdraw the claim, and the due time is planned again.
//
// After a crash, the log's next writer does step 3. A run whose id is pending leaves out step 2, and is
// settled as skipped. See docs/dev/jobs.md#schedules.

import type { AckWaiter, Clock, Logger, TopicPart } from '@tsq/broker'
import { advance, type Catalog, changed, type Run, type ScheduleEntry } from '@tsq/cluster/catalog'
import type { TopicName } from '@tsq/protocol'

import { messageOf, type ScheduledMessage } from './definition.ts'
import type { LogAccess, Logs } from './logs.ts'
import { idOf, isPendingIn, skipOverlap } from './overlap.ts'
import { type Plan, planOf } from './plan.ts'

const MAX_ERROR_LENGTH = 300

export interface RunContext {
  readonly catalog: Catalog<ScheduleEntry>
  readonly logs: Logs
  readonly clock: Clock
  readonly random: () => number
  readonly logger: Logger
  /** Whether a schedule must leave its due times to a record in its queue's log. */
  readonly isHandedOver?: (entry: ScheduleEntry) => boolean
}

interface Claim {
  readonly run: Run
  readonly message: ScheduledMessage
}

/** Why a run has published nothing, if its publisher knows that. */
interface Outcome {
  readonly error?: string
  readonly isOverlap?: boolean
}

/** The shard whose leader takes the schedule's next step. */
export function shardOf(logs: Logs, entry: ScheduleEntry, dueMs: number): number {
  const { run, definition } = entry
  return run?.shard ?? logs.shardOf(definition!.topic, messageOf(definition!, dueMs))
}

/**
 * Takes the next step of a schedule, if one is due and it is this node's. Never call it twice at once for one schedule.
 *
 * @returns whether the entry has changed.
 * @throws why the run failed.
 */
export async function step(context: RunContext, name: string): Promise<boolean> {
  const { catalog, logs, clock } = context
  // Planning after a long downtime takes some work, which only a possible owner needs to do.
  if (!logs.isWriter()) return false
  const entry = catalog.get(name)!
  const nowMs = clock.wallMs()
  const plan = entry.run ?? planOf(entry, nowMs)
  const access = plan && logs.access(shardOf(logs, entry, plan.dueMs ?? nowMs))
  if (access === undefined) return false
  if (entry.run === undefined && !plan!.isManual && context.isHandedOver?.(entry)) return false
  if (entry.run === undefined) await runNext(context, name, access)
  else await settle(context, name, access, entry.run, {})
  return catalog.get(name) !== entry
}

async function runNext(context: RunContext, name: string, access: LogAccess): Promise<void> {
  const claimed = await claim(context, name, access)
  if (claimed === undefined) return
  const { run, message } = claimed
  const id = idOf(message)
  let isOverlap: boolean
  try {
    const isElsewhere = id !== undefined && (await access.isPendingElsewhere(run.topic, id))
    const part = await access.open(run.topic, message)
    // Nothing may be awaited between this check and the publish.
    isOverlap = isElsewhere || (id !== undefined && isPendingIn(part, id))
    if (!isOverlap) await publish(part, name, claimed)
  } catch (error) {
    const outcome = { error: (error as Error).message }
    await settle(context, name, access, run, outcome).catch(() => undefined)
    throw error
  }
  await settle(context, name, access, run, { isOverlap })
}

async function claim(
  { catalog, logs, clock, random, logger }: RunContext,
  name: string,
  { shard, key, term }: LogAccess,
): Promise<Claim | undefined> {
  let claimed: Claim | undefined
  let skipped: Plan['skipped']
  await catalog.updateKnown(name as TopicName, (entry) => {
    claimed = skipped = undefined
    const nowMs = clock.wallMs()
    const plan = entry.run === undefined ? planOf(entry, nowMs) : undefined
    if (plan === undefined || shardOf(logs, entry, plan.dueMs ?? nowMs) !== shard) return false
    const { dueMs, isManual } = plan
    const definition = entry.definition!
    if (plan.skipped !== undefined) {
      entry.skipped = skipped = plan.skipped
      entry.afterMs = plan.skipped[1]
      entry.skipCount += 1
    }
    if (dueMs !== undefined) {
      const id = Math.floor(random() * 2 ** 52).toString(16)
      entry.run = { id, topic: definition.topic, dueMs, isManual, shard, key, term }
      claimed = { run: entry.run, message: messageOf(definition, dueMs) }
    }
    return changed(entry, nowMs)
  })
  const times = skipped?.map((ms) => new Date(ms).toISOString())
  if (times) logger.warn(`SCHEDULE(${name}): skipped the missed runs from ${times.join(' to ')}`)
  return claimed
}

function publish({ intake }: TopicPart, name: string, { run, message }: Claim): Promise<void> {
  const sequence = intake.publishMarked(name, run.id, message.bytes, message.bodyStart > 0)
  return new Promise((resolve, reject) => {
    const waiter: AckWaiter = {
      acked: () => {
        const outcome = intake.outcomeOf(sequence, sequence + 1)
        if (outcome === 'pending') intake.awaitAck(waiter)
        else if (outcome === 'acknowledged') resolve()
        else reject(outcome)
      },
    }
    waiter.acked()
  })
}

async function settle(
  { catalog, clock }: RunContext,
  name: string,
  access: LogAccess,
  run: Run,
  { error, isOverlap = false }: Outcome,
): Promise<void> {
  // A deposed leader's log lacks what its successor has stored.
  if (run.key === access.key && run.term > access.term) return
  const part = access.find(run.topic)
  const marks = part?.marks
  const isStored = marks?.has(name, run.id) === true
  // The entry is synced, so a power cut could otherwise keep the run's end and lose its message.
  if (isStored) await part!.syncMarked(name)
  await catalog.updateKnown(name as TopicName, (entry) => {
    if (entry.run?.id !== run.id) return false
    const nowMs = clock.wallMs()
    entry.run = undefined
    entry.error = isStored ? undefined : error?.slice(0, MAX_ERROR_LENGTH)
    if (isStored) advance(entry, run, nowMs)
    else if (isOverlap) skipOverlap(entry, run, nowMs)
    return changed(entry, nowMs)
  })
  marks?.forget(name, run.id)
}
