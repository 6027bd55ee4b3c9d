// Returns or drops dead letters.

import type { PlainTimes } from '@tsq/protocol/calls'

import type { Admin } from '../api/admin.ts'
import type { SettledDeadLetters, SettleDeadLettersOptions, TotalResult } from '../api/types.ts'
import { findGroup, type LettersOnNode } from './dead-groups.ts'
import { applied, counted, previewOf, wordsOf } from './report.ts'
import type { RehearsedChange, Target } from './types.ts'

/** The most ids that nsqd takes in one request. */
const IDS_PER_REQUEST = 100

type Settled = TotalResult<SettledDeadLetters> & {
  /** Set if the search for a group has not read every dead letter. */
  readonly unread?: true
}

export interface DeadSelection extends PlainTimes<Omit<SettleDeadLettersOptions, 'dryRun'>> {
  /** Only these. */
  readonly letters?: readonly LettersOnNode[] | undefined
  /** Only those whose error has this pattern. Not with ids, `letters` or `why`. */
  readonly error?: string | undefined
}

export function settlingDead(
  admin: Admin,
  verb: 'return' | 'drop',
  target: Target & { readonly channel: string },
  selection: DeadSelection,
): RehearsedChange<Settled> {
  const { topic, channel, isQueue } = target
  const { subject, dead } = wordsOf(target)
  const { letters, error, ...given } = selection
  // `Admin` refuses a selector that is undefined. The commands and the web UI have checked theirs.
  const options: Omit<DeadSelection, 'letters' | 'error'> = Object.fromEntries(
    Object.entries(given).filter(([, value]) => value !== undefined),
  )
  const settle = (part: SettleDeadLettersOptions): Promise<Settled> =>
    admin[`${verb}DeadLetters`](topic, channel, { ...options, ...part })
  const run = async (dryRun: boolean): Promise<Settled> => {
    if (error !== undefined)
      return settleGroup(admin, target, { ...options, error }, dryRun, settle)
    if (letters === undefined) return settle({ dryRun })
    return totalOf(await Promise.all(letters.map((part) => settle({ ...part, dryRun }))))
  }
  const [does, did] =
    verb === 'drop'
      ? ['Drops', 'Dropped']
      : isQueue
        ? ['Retries', 'Retried']
        : ['Returns', 'Returned']
  const isNamed = (letters ?? options.ids ?? options.publishId) !== undefined
  const nothing = isNamed ? `no such ${dead} is left` : `${subject} has no matching ${dead}s`
  const unsure = (result: Settled): string =>
    result.unread ? ` Some ${dead}s were not read, so the group may have more.` : ''
  return {
    dryRun: () => run(true),
    async preview() {
      const result = await run(true)
      if (result.count === 0 && result.ok && !result.unread)
        return previewOf(result, { kind: 'none', summary: `Nothing to do: ${nothing}.` })
      const effect = verb === 'drop' ? 'The data is discarded.' : 'The attempts start again.'
      const summary = `${does} ${counted(result.count, dead)} of ${subject}. ${effect}${unsure(result)}`
      return previewOf(result, { kind: verb === 'drop' ? 'loss' : 'change', summary })
    },
    async apply() {
      const result = await run(false)
      const { count, left } = result
      if (count === 0 && !result.unread) {
        const why = left === 0 ? nothing : `all ${counted(left, dead)} had to stay`
        return applied(result, { kind: 'unchanged', summary: `${did} none: ${why}.` })
      }
      const rest = left === 0 ? '' : ` Still dead: ${left.toLocaleString('en-US')}.`
      const isCutShort = (left > 0 || result.unread) && count < (options.limit ?? Infinity)
      const summary = `${did} ${counted(count, dead)} of ${subject}.${rest}${unsure(result)}`
      return applied(result, { kind: isCutShort ? 'partial' : 'done', summary })
    },
  }
}

/** nsqd knows no patterns, so the group is listed first, and its dead letters are then named by id. */
async function settleGroup(
  admin: Admin,
  { topic, channel }: Target & { readonly channel: string },
  selection: DeadSelection & { readonly error: string },
  dryRun: boolean,
  settle: (part: SettleDeadLettersOptions) => Promise<Settled>,
): Promise<Settled> {
  const { error, where, limit = Infinity, timeLimitMs = Infinity } = selection
  const { letters, complete, ...scan } = await findGroup(admin, topic, channel, error, where)
  const deadline = performance.now() + timeLimitMs
  const parts: Settled[] = [{ ...scan, ...countsOn(scan.nodes, 0, 0) }]
  let room = limit
  for (const { node, ids, reasons } of letters) {
    const wanted = ids.slice(0, room)
    room -= wanted.length
    let sent = 0
    const planned = dryRun ? wanted.length : 0
    while (planned + sent < wanted.length && performance.now() < deadline) {
      const batch = wanted.slice(sent, sent + IDS_PER_REQUEST)
      // nsqd takes one id without another selector for a choice of that very job, even if it is superseded.
      const why = batch.length === 1 ? reasons.get(batch[0]!) : undefined
      const part = await settle({ node, ids: batch, why, limit: undefined })
      parts.push(part)
      sent += batch.length
      if (!part.ok) break
    }
    parts.push({ ...scan, ...countsOn([{ node }], planned, ids.length - sent - planned) })
  }
  return { ...totalOf(parts), ...(!complete && { unread: true }) }
}

/** The counts of a part for which no request is sent. */
function countsOn(nodes: readonly { readonly node: string }[], count: number, left: number) {
  return { nodes: nodes.map(({ node }) => ({ node, count, left })), count, left }
}

function totalOf(parts: readonly Settled[]): Settled {
  const byNode = new Map<string, Settled['nodes'][number]>()
  for (const { node, count, left } of parts.flatMap(({ nodes }) => nodes)) {
    const before = byNode.get(node) ?? { count: 0, left: 0 }
    byNode.set(node, { node, count: before.count + count, left: before.left + left })
  }
  const distinct = (field: 'failed' | 'absent') => [
    ...new Map(parts.flatMap((part) => part[field]).map((one) => [one.node, one])).values(),
  ]
  const departed = parts.find((part) => part.departed)?.departed
  return {
    ok: parts.every(({ ok }) => ok),
    nodes: [...byNode.values()],
    failed: distinct('failed'),
    absent: distinct('absent'),
    warnings: [...new Set(parts.flatMap(({ warnings }) => warnings))],
    ...(departed && { departed }),
    count: parts.reduce((sum, { count }) => sum + count, 0),
    left: parts.reduce((sum, { left }) => sum + left, 0),
  }
}
