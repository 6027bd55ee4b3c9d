// Pauses or resumes a topic or channel.

import type { Admin } from '../api/admin.ts'
import type { AdminResult } from '../api/types.ts'
import { applied, previewOf, unlessRefused, wordsOf } from './report.ts'
import type { Change, Target } from './types.ts'

export function pausing(
  admin: Admin,
  verb: 'pause' | 'unpause',
  target: Target,
): Change<AdminResult> {
  const { topic, channel } = target
  const { subject, item } = wordsOf(target)
  const isPause = verb === 'pause'
  const already = `${subject} is ${isPause ? 'paused already' : 'not paused'}`
  const read = async () => {
    const stats = await admin.stats({ topic })
    const own = stats.nodes.flatMap(({ topics }) => topics)
    const all =
      channel === undefined
        ? own
        : own.flatMap(({ channels }) => channels.filter(({ name }) => name === channel))
    const isInPlace = all.length > 0 && all.every(({ paused }) => paused === isPause)
    const isTopicPaused = channel !== undefined && own.some(({ paused }) => paused)
    return { stats, isInPlace, isTopicPaused }
  }
  const obstacles = async (isTopicPaused = false): Promise<string[]> =>
    isPause || channel === undefined
      ? []
      : [
          ...(isTopicPaused ? [`topic ${topic} is paused too, and keeps new ${item}s back`] : []),
          ...(await holdOf(admin, topic, channel)),
        ]
  return {
    async preview() {
      const { stats, isInPlace, isTopicPaused } = await read()
      const notes = await obstacles(isTopicPaused)
      if (isInPlace)
        return previewOf(stats, { kind: 'none', summary: `Nothing to do: ${already}.`, notes })
      const waiting =
        channel === undefined
          ? 'Publishing goes on, and its channels get no new messages.'
          : `No further ${item} is delivered, and new ones wait.`
      const summary = isPause ? `Pauses ${subject}. ${waiting}` : `Ends the pause of ${subject}.`
      return previewOf(stats, { kind: 'change', summary, notes })
    },
    async apply() {
      const before = await unlessRefused(read())
      const result = await (channel === undefined
        ? admin[`${verb}Topic`](topic)
        : admin[`${verb}Channel`](topic, channel))
      const notes = await obstacles(before?.isTopicPaused)
      if (before?.isInPlace === true && before.stats.ok)
        return applied(result, {
          kind: 'unchanged',
          summary: `Nothing was done: ${already}.`,
          notes,
        })
      const summary = isPause ? `Paused ${subject}.` : `Ended the pause of ${subject}.`
      return applied(result, { kind: 'done', summary, notes })
    },
  }
}

async function holdOf(admin: Admin, topic: string, channel: string): Promise<string[]> {
  const nodes = (await unlessRefused(admin.channelSettings(topic, channel)))?.nodes ?? []
  const untilMs = Math.max(
    0,
    ...nodes.map(({ settings }) => Date.parse(settings['hold_until']!) || 0),
  )
  if (untilMs <= Date.now()) return []
  return [
    `it has a hold, and delivers nothing before ${new Date(untilMs).toISOString()}; to end that, set hold_until=off`,
  ]
}
