// Empties or deletes a topic or channel.

import type { Admin } from '../api/admin.ts'
import type { DiscardResult, TopicSummary } from '../api/types.ts'
import { applied, counted, previewOf, unlessRefused, wordsOf } from './report.ts'
import type { RehearsedChange, Target } from './types.ts'

export function discarding(
  admin: Admin,
  verb: 'empty' | 'delete',
  target: Target,
): RehearsedChange<DiscardResult> {
  const { topic, channel } = target
  const { subject, item } = wordsOf(target)
  const emptiesTopic = verb === 'empty' && channel === undefined
  const readTopic = async (): Promise<TopicSummary | undefined> =>
    (await unlessRefused(admin.stats({ topic })))?.topics[0]
  /** A queue's ids and stored schedules are in its topic, which goes too unless another channel needs it. */
  const isWholeQueue = async (): Promise<boolean> => {
    if (verb !== 'delete' || target.isQueue !== true) return false
    const stats = await unlessRefused(admin.stats({ topic }))
    const names = stats?.topics[0]?.channels.map(({ name }) => name) ?? []
    const isComplete = stats?.ok === true && stats.departed === undefined
    return isComplete && names.length > 0 && names.every((name) => name === channel)
  }
  const run = async (dryRun: boolean): Promise<DiscardResult> =>
    channel === undefined || (await isWholeQueue())
      ? admin[`${verb}Topic`](topic, { dryRun })
      : admin[`${verb}Channel`](topic, channel, { dryRun })
  const nothing = `${subject} has no ${item}s${emptiesTopic ? ' of its own' : ''}`
  return {
    dryRun: () => run(true),
    async preview() {
      const result = await run(true)
      const stats = await readTopic()
      const lost = counted(result.messages, item) + statesOf(stats, target, verb)
      if (verb === 'delete') {
        const summary = `Deletes ${subject} and discards ${lost}.`
        return previewOf(result, { kind: 'loss', summary, notes: alsoDiscarded(result) })
      }
      const notes = backlogsThatStay(stats, target)
      // A node that has not answered may have something to lose.
      if (result.messages === 0 && result.ok)
        return previewOf(result, { kind: 'none', summary: `Nothing would go: ${nothing}.`, notes })
      return previewOf(result, { kind: 'loss', summary: `Discards ${lost} of ${subject}.`, notes })
    },
    async apply() {
      const result = await run(false)
      const lost = counted(result.messages, item)
      if (verb === 'delete') {
        const summary = `Deleted ${subject} and discarded ${lost}.`
        return applied(result, { kind: 'done', summary, notes: alsoDiscarded(result) })
      }
      if (result.messages > 0)
        return applied(result, { kind: 'done', summary: `Discarded ${lost} of ${subject}.` })
      const notes = emptiesTopic ? backlogsThatStay(await readTopic(), target) : []
      const summary = `Nothing was discarded: ${nothing}.`
      return applied(result, { kind: 'unchanged', summary, notes })
    },
  }
}

/** ` (3 waiting, 60 delayed, 1 running)` */
function statesOf(stats: TopicSummary | undefined, target: Target, verb: string): string {
  const isTopic = target.channel === undefined
  if (stats === undefined || (isTopic && verb === 'empty')) return ''
  const channels = stats.channels.filter(({ name }) => isTopic || name === target.channel)
  const total = (field: 'depth' | 'deferred' | 'inFlight'): number =>
    channels.reduce((sum, channel) => sum + channel[field], 0)
  const { delayed, running } = wordsOf(target)
  const counts: [number, string][] = [
    [total('depth') + (isTopic ? stats.depth : 0), 'waiting'],
    [total('deferred'), delayed],
    [total('inFlight'), running],
  ]
  if (counts.every(([count]) => count === 0)) return ''
  return ` (${counts.map(([count, state]) => `${count.toLocaleString('en-US')} ${state}`).join(', ')})`
}

function alsoDiscarded(result: DiscardResult): string[] {
  return result.alsoDiscarded ? [`also discarded: ${result.alsoDiscarded.join(', ')}`] : []
}

/** Whoever empties a topic usually means the messages that wait in its channels. */
function backlogsThatStay(stats: TopicSummary | undefined, target: Target): string[] {
  if (stats === undefined) return []
  const { topic, channel } = target
  if (channel !== undefined) {
    const kept = counted(stats.depth, wordsOf(target).item)
    return stats.paused && stats.depth > 0 ? [`the paused topic ${topic} keeps its ${kept}`] : []
  }
  return stats.channels
    .filter(({ depth, deferred }) => depth + deferred > 0)
    .map(
      ({ name, depth, deferred }) =>
        `the channel ${name} keeps its ${counted(depth + deferred, 'message')}; to discard them, run "tsq channel empty ${topic} ${name}"`,
    )
}
