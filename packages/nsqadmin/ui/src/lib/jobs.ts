// The words in which the pages of queues and jobs describe them. They follow the API of `Queue`.

import { formatDuration as formatExactly, parseDuration } from '@tsq/protocol/values'
import { formatCount, formatDuration, formatSpan } from '@tsq/ui/format'

import type { JobCounts, JobFacts, JobState, QueueRow } from '../../../src/queue-api.ts'

const DEFAULT_CHANNEL = 'workers'

export const STATE_LABELS: Readonly<Record<JobState, string>> = {
  waiting: 'Waiting',
  deferred: 'Delayed',
  in_flight: 'Running',
  finished: 'Finished',
  dead: 'Dead',
}
export const JOB_STATES = Object.keys(STATE_LABELS) as JobState[]

/** By the header `##dead_why`. */
const FAILURES = new Map([
  ['requeued', 'Its last attempt failed'],
  ['rejected', 'Its handler gave it up'],
  ['timed out', 'Its worker did not respond in time'],
  ['connection lost', 'Its worker lost the connection'],
  ['child failed', 'One of its children failed, so it did not run'],
  ['expired', 'It expired before a worker finished it'],
])

/** The option that each header stores. */
const OPTIONS = new Map([
  ['##key', 'key'],
  ['##priority', 'priority'],
  ['##max_attempts', 'attempts'],
  ['##retry', 'retry'],
  ['##max_run_time', 'maxRunTime'],
  ['##reuse', 'reuseId'],
  ['##skip_if_taken', 'skipIfTaken'],
  ['##ttl', 'ttl'],
])

/** By the labels of NSQ's statistics. */
const QUEUE_WORDS = new Map([
  ['Depth', 'Waiting'],
  ['In flight', 'Running'],
  ['In-Flight', 'Running'],
  ['Deferred', 'Delayed'],
  ['Publish', 'Added'],
  ['Deliver', 'Started'],
  ['Finish', 'Finished'],
  ['Requeue', 'Retried'],
  ['Requeued', 'Retried'],
  ['Messages', 'Jobs'],
  ['Messages per second', 'Jobs per second'],
  ['Message Queues', 'Now'],
  ['Oldest message age', 'Longest wait'],
  ['Clients', 'Workers'],
  ['Client Host', 'Worker'],
  ['Connections', 'Workers'],
])

export function queueWord(label: string): string {
  return QUEUE_WORDS.get(label) ?? label
}

export function queueName({ topic, channel }: Pick<QueueRow, 'topic' | 'channel'>): string {
  return channel === DEFAULT_CHANNEL ? topic : `${topic}/${channel}`
}

/** Whether nsqadmin takes the text of the search box for a filter. */
export function isFilter(search: string): boolean {
  return /^(?:json:|header:|name\s+(?:not\s+)?in\b)/.test(search)
}

/** The search in a page's address. Links may also have `where` or `name`. */
export function searchIn(params: URLSearchParams): string {
  const name = params.get('name')
  // In a filter, `=` would begin the form with one literal value.
  const byName = name && `name in ${JSON.stringify(name).replaceAll('=', '\\u003d')}`
  return params.get('q') ?? params.get('where') ?? byName ?? ''
}

/** A count that misses a node is shown as a lower bound, and never as 0. */
export function countText(counts: JobCounts | undefined, state: JobState): string {
  if (counts === undefined) return '?'
  const count = counts[state]
  if (!counts.complete) return count ? `≥ ${formatCount(count)}` : '?'
  return count === null ? '–' : formatCount(count)
}

export function waitsForChildren({ state, children }: JobFacts): boolean {
  return state === 'deferred' && children !== undefined && children.ended < children.total
}

/** A job is called finished only if a handler is known to have finished it. */
export function stateText(job: JobFacts): string {
  const { state, outcome = 'unknown' } = job
  if (waitsForChildren(job)) return 'waits for its children'
  if (state !== 'finished') return STATE_LABELS[state].toLowerCase()
  if (outcome === 'unknown') return 'finished or removed'
  if (outcome === 'dropped') return 'failed and dropped'
  return outcome === 'completed' ? 'finished' : outcome
}

export function failureText({ why }: JobFacts): string | undefined {
  return FAILURES.get(why ?? '') ?? why
}

/** How long the last attempt took. Undefined if that is unknown, or a clock was set back during it. */
export function durationText({ started, finished, outcome }: JobFacts): string | undefined {
  // Such a job has ended with its removal, and not with its attempt.
  if (outcome !== undefined && outcome !== 'completed' && outcome !== 'unknown') return undefined
  if (started === undefined || finished === undefined || finished < started) return undefined
  return finished === started ? '<1ms' : formatDuration((finished - started) * 1e6)
}

/** The browser's time zone at that time, such as `UTC` or `GMT+2`. */
export function zoneOf(atMs: number): string {
  const parts = new Intl.DateTimeFormat('en', { timeZoneName: 'short' }).formatToParts(atMs)
  return parts.find(({ type }) => type === 'timeZoneName')!.value
}

/** `5m ago`, `in 14d` or `now`. */
export function relativeTime(atMs: number, nowMs: number): string {
  const span = formatSpan(atMs - nowMs)
  if (span === 'now') return span
  return atMs < nowMs ? `${span} ago` : `in ${span}`
}

/** A job's options and the application's own headers. The other `##` headers are nsqd's. */
export function optionsOf(
  headers: Readonly<Record<string, unknown>> = {},
): [name: string, value: string][] {
  return Object.entries(headers)
    .filter(([name]) => OPTIONS.has(name) || !name.startsWith('##'))
    .map(([name, value]) => [OPTIONS.get(name) ?? name, optionText(name, value)])
}

function optionText(header: string, value: unknown): string {
  if (typeof value !== 'string') return JSON.stringify(value)
  // The libraries write this one in milliseconds.
  const ms = header === '##max_run_time' ? parseDuration(value) : undefined
  return ms === undefined ? value : formatExactly(ms)
}
