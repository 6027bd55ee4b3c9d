// Lists the jobs that nsqd cannot select by itself: those with a text anywhere, with an error's pattern, or in any state.

import type {
  Admin,
  AdminResult,
  ListedMessage,
  ListMessagesOptions,
  MessagePage,
} from '@tsq/admin/api'
import { errorPatternOf } from '@tsq/admin/changes'
import { expectedWhere, parseWhere } from '@tsq/broker'
import { HttpError } from '@tsq/daemon'

const ALL_STATES = ['pending', 'dead', 'finished'] as const
/** A page ends after this time, and the next one continues the search. */
const MAX_SEARCH_MS = 5_000
const SCAN_PAGE_SIZE = 200
const FILTER = /^(?:json:|header:|name\s+(?:not\s+)?in\b)/

export interface Search extends Omit<ListMessagesOptions, 'state'> {
  readonly state: ListMessagesOptions['state'] | 'all'
  readonly limit: number
  /** Part of a job's id, name, data or error. */
  readonly text?: string | undefined
  /** The pattern of a dead job's error. */
  readonly error?: string | undefined
}

/** What the text of the search box means. @throws {HttpError} 400 `INVALID_ARG_WHERE` for a mistaken filter */
export function meaningOf(typed: string): Pick<Search, 'where' | 'text'> {
  if (!FILTER.test(typed)) return { text: typed }
  if (parseWhere(typed) !== undefined) return { where: typed }
  throw new HttpError(400, 'INVALID_ARG_WHERE', {}, `a filter must be ${expectedWhere(typed)}`)
}

/** A page may have more than `limit` jobs, because a cursor cannot point into one of nsqd's pages. */
export async function searchJobs(
  admin: Admin,
  topic: string,
  channel: string,
  search: Search,
): Promise<AdminResult & MessagePage> {
  const { state, text, error, limit, after: cursor, ...options } = search
  const isScan = (text ?? error) !== undefined
  if (state !== 'all' && !isScan)
    return admin.listMessages(topic, channel, { ...options, state, limit, after: cursor })
  const states = state === 'all' ? await statesWithJobs(admin, topic, channel) : [state]
  const deadline = performance.now() + MAX_SEARCH_MS
  let [index, after] = positionIn(cursor, states.length)
  const pages: (AdminResult & MessagePage)[] = []
  const messages: ListedMessage[] = []
  let unread = 0
  do {
    const page = await admin.listMessages(topic, channel, {
      ...options,
      state: states[index],
      limit: isScan ? SCAN_PAGE_SIZE : limit - messages.length,
      after,
    })
    for (const job of page.messages) {
      if (matches(job, search)) messages.push(job)
      else if (text !== undefined && job.body.length < job.bodyBytes) unread += 1
    }
    pages.push({ ...page, messages: [] })
    after = page.next
    if (after === undefined) index += 1
  } while (index < states.length && messages.length < limit && performance.now() < deadline)
  const hasMore = index < states.length
  const gaps = [
    unread > 0 && `of ${unread} large jobs only the beginning was searched: use a filter for them`,
    hasMore &&
      messages.length < limit &&
      'the search has reached its time limit; the next page continues it',
  ].filter((gap) => gap !== false)
  return {
    ...(pages.find(({ ok }) => !ok) ?? pages[0]!),
    warnings: [...new Set([...pages.flatMap(({ warnings }) => warnings), ...gaps])],
    messages,
    next: hasMore ? `${index}.${after ?? ''}` : undefined,
    complete: gaps.length === 0 && pages.every(({ complete }) => complete),
  }
}

/** A list of finished jobs counts as incomplete for a channel that keeps no records. */
async function statesWithJobs(admin: Admin, topic: string, channel: string) {
  const counts = await admin.countMessages(topic, channel).catch(() => undefined)
  // If the count has failed, the lists say why.
  return counts?.ok === true && counts.finished === undefined ? ALL_STATES.slice(0, 2) : ALL_STATES
}

function positionIn(cursor: string | undefined, states: number): [number, string | undefined] {
  if (cursor === undefined) return [0, undefined]
  const [, index, after] = /^(\d)\.(.*)$/.exec(cursor) ?? []
  if (Number(index) < states) return [Number(index), after || undefined]
  throw new HttpError(400, 'INVALID_ARG_AFTER', {}, 'after must be the "next" of an earlier page')
}

function matches(job: ListedMessage, { text, error }: Search): boolean {
  if (error !== undefined && errorPatternOf(job) !== error) return false
  if (text === undefined) return true
  const fields = [job.id, job.publishId, job.error, job.headers['name'], job.headers['##key']]
  if (fields.some((field) => typeof field === 'string' && field.includes(text))) return true
  // JSON escapes quotes, and Python also escapes what is not ASCII.
  const escaped = JSON.stringify(text).slice(1, -1)
  const ascii = escaped.replaceAll(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return [text, escaped, ascii].some((form) => job.body.includes(form))
}
