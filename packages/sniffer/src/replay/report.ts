// The progress line, final report and dry-run output of a replay.

import { tableLines } from '@tsq/daemon/command'
import { isValidName } from '@tsq/protocol'

import { safe } from '../show/safe-text.ts'
import { counted, duration, size, whole } from '../show/units.ts'
import type { Account, Tally } from './account.ts'
import { bytesIn, messagesIn } from '../record/messages.ts'
import type { KeySampler } from './sampling.ts'
import type { PublishOutcome, Publishes } from './source/ordered.ts'
import { Schedule, type ScheduleOptions } from './schedule.ts'

/** A one-line progress report. @param isTimed false with --speed=max, where nothing is late */
export function progress({ total, lateness, lateNow }: Account, isTimed: boolean): string {
  const { due, acked, refused, givenUp } = total
  const open = due - acked - refused - givenUp
  const text = `${whole(acked)} published, ${whole(open)} awaiting a response`
  if (!isTimed) return text
  return `${text}, ${duration(lateNow)} late now, p99 ${duration(lateness.quantile(0.99))}`
}

const COLUMNS = [
  { name: 'target', of: ({ target }: Tally) => target, isText: true },
  { name: 'topic', of: ({ topic }: Tally) => safe(topic), isText: true },
  { name: 'messages', of: ({ messages }: Tally) => whole(messages) },
  { name: 'size', of: ({ bytes }: Tally) => size(bytes) },
  { name: 'due', of: ({ due }: Tally) => whole(due) },
  { name: 'acked', of: ({ acked }: Tally) => whole(acked) },
  { name: 'refused', of: ({ refused }: Tally) => whole(refused) },
  { name: 'given up', of: ({ givenUp }: Tally) => whole(givenUp) },
  { name: 'maybe twice', of: ({ maybeTwice }: Tally) => whole(maybeTwice) },
]

/** What became of every publish. */
export function report(account: Account, isTimed: boolean): string {
  const { lateness, refusals, recorded, leftOut, outOfOrder, withoutHeaders, total } = account
  const { malformed, withoutTarget, refusalTexts } = account
  const rate = (total.acked / account.tookMs) * 1_000 || 0
  const [p50, p99] = [lateness.quantile(0.5), lateness.quantile(0.99)].map(duration)
  const lines = [
    ...tableLines(COLUMNS, account.tallies),
    '',
    `${whole(recorded)} recorded, ${whole(leftOut)} left out`,
    ...(isTimed && lateness.count > 0
      ? [`late: p50 ${p50}, p99 ${p99}, max ${duration(lateness.max)}`]
      : [`in ${duration(account.tookMs * 1_000)}, ${whole(rate)} publishes per second`]),
    ...(total.dropped > 0 ? [`dropped as too late: ${whole(total.dropped)}`] : []),
    ...(outOfOrder > 0 ? [`out of order in the recording: ${whole(outOfOrder)}`] : []),
    ...(withoutHeaders > 0
      ? [
          `messages published without their headers, which the target does not support: ${whole(withoutHeaders)}`,
        ]
      : []),
    ...(malformed > 0 ? [`left out because the batch is malformed: ${whole(malformed)}`] : []),
    ...(withoutTarget > 0
      ? [`left out because no --to maps their nsqd: ${whole(withoutTarget)}`]
      : []),
    ...[...refusals].map(([code, count]) =>
      safe(`refused: ${whole(count)} × ${code} (${refusalTexts.get(code)})`),
    ),
  ]
  return `${lines.join('\n')}\n`
}

interface TopicTotals {
  readonly topic: string
  messages: number
  bytes: number
}

export interface Forecast {
  readonly text: string
  readonly recorded: number
  readonly messages: number
}

/** What a replay would do. */
export async function forecast(
  publishes: Publishes,
  choose: (outcome: PublishOutcome) => string | undefined,
  times: ScheduleOptions,
  sampler?: KeySampler,
): Promise<Forecast> {
  const plan = new Schedule(times, 0)
  const topics = new Map<string, TopicTotals>()
  let endMs = 0
  let recorded = 0
  for await (const run of publishes) {
    recorded += run.length
    for (const outcome of run) {
      const { publish } = outcome
      const topic = choose(outcome)
      const batch = topic === undefined ? [] : (messagesIn(publish) ?? [])
      const messages = sampler?.select(publish, batch) ?? batch
      if (topic === undefined || messages.length === 0) continue
      endMs = plan.dueMs(publish.at, publish.body.length)
      const sums = topics.get(topic) ?? { topic, messages: 0, bytes: 0 }
      sums.messages += messages.length
      sums.bytes += messages.length === batch.length ? publish.body.length : bytesIn(messages)
      topics.set(topic, sums)
    }
  }
  const columns = [
    { name: 'topic', of: ({ topic }: TopicTotals) => safe(topic), isText: true },
    { name: 'messages', of: ({ messages }: TopicTotals) => whole(messages) },
    { name: 'size', of: ({ bytes }: TopicTotals) => size(bytes) },
  ]
  const rows = [...topics.values()]
  const all = rows.reduce((sum, { messages }) => sum + messages, 0)
  const time = times.speed === Infinity ? 'as fast as the targets respond' : duration(endMs * 1_000)
  const wrong = rows.filter(({ topic }) => !isValidName(topic))
  const lines = [
    ...tableLines(columns, rows),
    '',
    `${counted(all, 'message')}, ${time}`,
    ...wrong.map(({ topic }) => `invalid topic name, which nsqd would refuse: ${safe(topic)}`),
  ]
  return { text: `${lines.join('\n')}\n`, recorded, messages: all }
}
