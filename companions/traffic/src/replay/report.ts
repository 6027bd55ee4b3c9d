// The progress line, final report and dry-run output of a replay.

import { tableLines } from '@tsq/daemon/command'
import { isValidName } from '@tsq/protocol'

import type { Durations } from '../measure/durations.ts'
import { safe } from '../show/safe-text.ts'
import { counted, duration, size, whole } from '../show/units.ts'
import type { Account, Tally } from './nsq/account.ts'
import type { RecordedClock } from './clock.ts'

/** Precedes an error that a dry run foresees. */
export const WOULD_FAIL = 'without --dry-run this would fail: '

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
  const { lateness, refusals, recorded, leftOut, withoutHeaders, total, refusalTexts } = account
  const rate = (total.acked / account.tookMs) * 1_000 || 0
  const lines = [
    ...tableLines(COLUMNS, account.tallies),
    '',
    `${whole(recorded)} recorded, ${whole(leftOut)} left out`,
    ...(isTimed && lateness.count > 0
      ? [latenessLine(lateness)]
      : [`in ${duration(account.tookMs * 1_000)}, ${whole(rate)} publishes per second`]),
    ...(total.dropped > 0 ? [`dropped as too late: ${whole(total.dropped)}`] : []),
    ...(withoutHeaders > 0
      ? [
          `messages published without their headers, which the target does not support: ${whole(withoutHeaders)}`,
        ]
      : []),
    ...(account.withoutChannel > 0
      ? [
          `messages for one channel that reached every channel, because the target's HTTP API was not found (see --to-http): ${whole(account.withoutChannel)}`,
        ]
      : []),
    ...inputLines(account),
    ...[...refusals].map(([code, count]) =>
      safe(`refused: ${whole(count)} × ${code} (${refusalTexts.get(code)})`),
    ),
  ]
  return `${lines.join('\n')}\n`
}

/** What a replay would do. @param account of a dry run */
export function forecast(account: Account, speed: number): string {
  const { tallies, total, tookMs, recorded, leftOut } = account
  const hasSeveralTargets = new Set(tallies.map(({ target }) => target)).size > 1
  const invalid = new Set(tallies.map(({ topic }) => topic).filter((topic) => !isValidName(topic)))
  const lines = [
    ...tableLines(COLUMNS.slice(hasSeveralTargets ? 0 : 1, 4), tallies),
    '',
    `${counted(total.messages, 'message')}, ${plannedTime(speed, tookMs)}`,
    ...(leftOut > 0 ? [`${whole(recorded)} recorded, ${whole(leftOut)} left out`] : []),
    ...inputLines(account),
    ...[...invalid].map((topic) => `invalid topic name, which nsqd would refuse: ${safe(topic)}`),
  ]
  return `${lines.join('\n')}\n`
}

/** @param ms until the last one is due. At the highest speed, only `--rate` makes it more than 0. */
export function plannedTime(speed: number, ms: number): string {
  if (speed !== Infinity) return duration(ms * 1_000)
  return ms > 0 ? `at least ${duration(ms * 1_000)}` : 'as fast as the targets respond'
}

export function latenessLine(lateness: Durations): string {
  const [p50, p99] = [lateness.quantile(0.5), lateness.quantile(0.99)].map(duration)
  return `late: p50 ${p50}, p99 ${p99}, max ${duration(lateness.max)}`
}

export function clockLines({ steps, backUs }: RecordedClock, outOfOrder: number): string[] {
  const step = `the recording's clock was set back ${counted(steps, 'time')}, by ${duration(backUs)}; the spacing is kept`
  return [
    ...(steps > 0 ? [step] : []),
    ...(outOfOrder > 0 ? [`out of order in the recording: ${whole(outOfOrder)}`] : []),
  ]
}

function inputLines({ clock, outOfOrder, malformed, withoutTarget }: Account): string[] {
  return [
    ...clockLines(clock, outOfOrder),
    ...(malformed > 0 ? [`left out because the batch is malformed: ${whole(malformed)}`] : []),
    ...(withoutTarget > 0
      ? [`left out because no --to maps their nsqd: ${whole(withoutTarget)}`]
      : []),
  ]
}
