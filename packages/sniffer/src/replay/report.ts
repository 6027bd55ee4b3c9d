// What a replay says of itself.

import { tableLines } from '@tsq/daemon/command'
import { isValidName } from '@tsq/protocol'

import { counted, duration, size, whole } from '../show/units.ts'
import type { Account, Tally } from './account.ts'
import { messagesIn } from '../record/messages.ts'
import type { Answered, Publishes } from './source/ordered.ts'
import { TimePlan, type TimePlanOptions } from './time-plan.ts'

/**
 * How it goes, in a line.
 *
 * @param isTimed whether publishes have a time at all
 */
export function progress({ total, lateness, lateNow }: Account, isTimed: boolean): string {
  const { due, acked, refused, givenUp } = total
  const open = due - acked - refused - givenUp
  const text = `${whole(acked)} published, ${whole(open)} unanswered`
  if (!isTimed) return text
  return `${text}, ${duration(lateNow)} late now, 99 % less than ${duration(lateness.quantile(0.99))}`
}

const COLUMNS = [
  { name: 'target', of: ({ target }: Tally) => target, isText: true },
  { name: 'topic', of: ({ topic }: Tally) => topic, isText: true },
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
  const rate = (total.acked / account.tookMs) * 1_000
  const [p50, p99] = [lateness.quantile(0.5), lateness.quantile(0.99)].map(duration)
  const lines = [
    ...tableLines(COLUMNS, account.tallies),
    '',
    `${whole(recorded)} recorded, ${whole(leftOut)} left out`,
    ...(isTimed && lateness.count > 0
      ? [`late: half less than ${p50}, 99 % less than ${p99}, at most ${duration(lateness.max)}`]
      : [`in ${duration(account.tookMs * 1_000)}, ${whole(rate)} publishes a second`]),
    ...(total.dropped > 0 ? [`dropped, since they were too late: ${whole(total.dropped)}`] : []),
    ...(outOfOrder > 0 ? [`out of order in the recording: ${whole(outOfOrder)}`] : []),
    ...(withoutHeaders > 0
      ? [
          `published without their headers, which the target does not take: ${whole(withoutHeaders)}`,
        ]
      : []),
    ...[...refusals].map(([code, count]) => `refused: ${whole(count)} × ${code}`),
  ]
  return `${lines.join('\n')}\n`
}

interface Sums {
  readonly topic: string
  messages: number
  bytes: number
}

/** What a replay would do. */
export async function forecast(
  publishes: Publishes,
  choose: (answered: Answered) => string | undefined,
  times: TimePlanOptions,
): Promise<string> {
  const plan = new TimePlan(times, 0)
  const topics = new Map<string, Sums>()
  let endMs = 0
  for await (const run of publishes) {
    for (const answered of run) {
      const { publish } = answered
      const topic = choose(answered)
      const messages = messagesIn(publish)
      if (topic === undefined || messages === undefined) continue
      endMs = plan.dueMs(publish.at, publish.body.length)
      const sums = topics.get(topic) ?? { topic, messages: 0, bytes: 0 }
      sums.messages += messages.length
      sums.bytes += publish.body.length
      topics.set(topic, sums)
    }
  }
  const columns = [
    { name: 'topic', of: ({ topic }: Sums) => topic, isText: true },
    { name: 'messages', of: ({ messages }: Sums) => whole(messages) },
    { name: 'size', of: ({ bytes }: Sums) => size(bytes) },
  ]
  const rows = [...topics.values()]
  const all = rows.reduce((sum, { messages }) => sum + messages, 0)
  const time = times.speed === Infinity ? 'as fast as the targets answer' : duration(endMs * 1_000)
  const wrong = rows.filter(({ topic }) => !isValidName(topic))
  const lines = [
    ...tableLines(columns, rows),
    '',
    `${counted(all, 'message')}, ${time}`,
    ...wrong.map(({ topic }) => `no nsqd takes it, since it is no name of a topic: ${topic}`),
  ]
  return `${lines.join('\n')}\n`
}
