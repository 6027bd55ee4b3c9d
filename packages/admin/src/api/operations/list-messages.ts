// Lists a channel's messages in pages, by merging what each log of each node has. See docs/dev/jobs.md#listing-jobs.

import type { PlainTimes } from '@tsq/protocol/calls'
import { whereWarnings } from '@tsq/protocol/values'

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { MESSAGE_PAGES, type MessageBody } from '../../responses/messages.ts'
import { recordedErrorIn, recordIn } from '../../responses/records.ts'
import { ShapeError } from '../../shapes.ts'
import { invalid } from '../arguments.ts'
import { nodesAway } from '../departed.ts'
import type { ListedMessage, ListMessagesOptions, MessagePage } from '../job-types.ts'
import { topologyOf } from '../members/topology.ts'
import type { Operation } from '../operation.ts'
import { given } from '../transport.ts'
import type { AdminResult } from '../types.ts'

const MAX_PAGE_BYTES = 16 * 1024 * 1024
/** A message id begins with this many digits that name its log. */
const LOG_DIGITS = 6

type LogPage = TypeOf<typeof MESSAGE_PAGES>['logs'][number]

/** One log's page, and how many of its messages have been taken. */
interface Source extends LogPage {
  /** The node that was asked, and the one that has the log. */
  readonly node: string
  readonly holder: string
  taken: number
}

/**
 * How far each log has been listed. The logs of a replicated cluster move between its nodes, and
 * have distinct ids, so they share the empty scope. Any other node is a scope of its own, since
 * another may give out the same ids.
 */
class Cursor {
  /** For each scope and log, the scope and the last id. */
  readonly #positions = new Map<string, readonly [scope: string, id: string]>()

  /** @throws {AdminError} `INVALID_ARGUMENT` */
  constructor(encoded = '') {
    const text = Buffer.from(encoded, 'base64url').toString()
    for (const entry of encoded === '' ? [] : text.split(',')) {
      const [, id, scope] = /^([0-9a-f]{16})@(\S*)$/.exec(entry) ?? []
      if (id === undefined) invalid('after must be the "next" of an earlier page')
      this.advance(scope!, id)
    }
  }

  advance(scope: string, id: string): void {
    this.#positions.set(scope + id.slice(0, LOG_DIGITS), [scope, id])
  }

  /** The parameter `after`. */
  idsIn(scope: string): string | undefined {
    const own = [...this.#positions.values()].filter(([one]) => one === scope)
    return own.map(([, id]) => id).join() || undefined
  }

  encode(): string {
    const entries = Array.from(this.#positions.values(), ([scope, id]) => `${id}@${scope}`)
    // With no position yet, it names a log that does not exist.
    return Buffer.from(entries.join() || `${'0'.repeat(16)}@-`).toString('base64url')
  }
}

export async function listMessages(
  operation: Operation,
  topic: string,
  channel: string,
  options: PlainTimes<ListMessagesOptions>,
): Promise<AdminResult & MessagePage> {
  const { state = 'pending', where, limit = 100, maxBytes = 4_096, timeLimitMs = 5_000 } = options
  operation.warnings.push(...whereWarnings(where))
  const cursor = new Cursor(options.after)
  const deadline = performance.now() + timeLimitMs
  const { nodes: described, coverage } = await topologyOf(operation, topic)
  const addresses = described.map(({ node }) => node)
  const scopeOf = (node: string): string =>
    described.find((one) => one.node === node)?.peers === undefined ? encodeURIComponent(node) : ''
  const isFinished = state === 'finished'
  let nodes = isFinished
    ? await operation.supporting(addresses, 'keep_finished', 'finished records')
    : await operation.supporting(addresses, 'manage_jobs', 'listing messages')
  let keepsRecords = false
  const messages: ListedMessage[] = []
  let bytes = 0
  let hasMore = false
  const isFull = (): boolean => messages.length >= limit || bytes >= MAX_PAGE_BYTES
  const ask = async (node: string): Promise<{ logs: readonly LogPage[] }> => {
    const after = cursor.idsIn(scopeOf(node))
    const wanted = { state, where, after, limit: limit - messages.length, max_bytes: maxBytes }
    const params = given({ topic, channel, job_name: options.jobName, ...wanted })
    const request = { method: 'GET', path: '/channel/messages', params } as const
    const { logs, records } = readAs(
      MESSAGE_PAGES,
      await operation.transport.request(node, request),
    )
    keepsRecords ||= records !== undefined
    const bodies = logs.flatMap((log) => log.messages.map((one) => one.body_base64))
    if (bodies.some((body) => Buffer.byteLength(body, 'base64') > maxBytes))
      throw new ShapeError('body_base64 is longer than requested')
    return { logs }
  }
  do {
    const answers = await operation.each(nodes, ask)
    const refused = operation.failed.find(({ code }) => code.startsWith('INVALID_ARG_'))
    if (refused !== undefined) invalid(refused.message)
    operation.expectTarget(answers, topic, channel)
    nodes = answers.map(({ node }) => node)
    const sources = answers.flatMap(({ node, logs }) =>
      logs.map((log) => ({ ...log, node, holder: operation.holderOf(log, node), taken: 0 })),
    )
    while (!isFull()) {
      const next = nextOf(sources, isFinished)
      if (next === undefined) break
      const body = next.messages[next.taken++]!
      const message = messageOf(body, next.holder, state)
      messages.push(message)
      bytes += message.body.length + (message.resultJson ?? message.progressJson ?? '').length
      cursor.advance(scopeOf(next.node), body.id)
    }
    for (const { node, last, taken, messages: all } of sources)
      if (taken === all.length && last !== undefined) cursor.advance(scopeOf(node), last)
    hasMore = sources.some((one) => one.more || one.taken < one.messages.length)
  } while (hasMore && !isFull() && performance.now() < deadline)
  const unrecorded =
    isFinished &&
    !keepsRecords &&
    nodes.length > 0 &&
    `channel ${channel} keeps no records: set keep_finished, or keepFinished of its Queue`
  const timeout =
    hasMore && !isFull() && 'the search has reached its time limit; the next page continues it'
  const gaps = [unrecorded, timeout].filter((text) => typeof text === 'string')
  gaps.push(...(await coverage()), ...(operation.transport.gaps ?? []))
  operation.warnings.push(...gaps)
  const away = await nodesAway(operation, topic)
  return {
    ...operation.result(nodes.map((node) => ({ node }))),
    messages,
    next: hasMore ? cursor.encode() : undefined,
    complete: gaps.length + operation.failed.length + operation.missed.length + away.length === 0,
  }
}

/** The source whose next message is the oldest, or the newest. Sorting would lose a log's own order if its clock was set back. */
function nextOf(sources: readonly Source[], isNewestFirst: boolean): Source | undefined {
  const timeOf = (one: Source): number =>
    (isNewestFirst ? -1 : 1) * Number(one.messages[one.taken]!.timestamp_ns)
  let next: Source | undefined
  for (const one of sources) {
    if (one.taken < one.messages.length && (next === undefined || timeOf(one) < timeOf(next)))
      next = one
  }
  return next
}

function messageOf(
  message: MessageBody,
  node: string,
  state: ListMessagesOptions['state'],
): ListedMessage {
  const hasEnded = state === 'dead' || state === 'finished'
  const { headers = {} } = message
  const text = (name: string): string | undefined =>
    typeof headers[name] === 'string' ? headers[name] : undefined
  const ofEnd = (name: string): string | undefined =>
    hasEnded ? text(`##${state}_${name}`) : undefined
  const resultError = ofEnd('result_error')
  const interruptions = Number(ofEnd('interruptions'))
  const due = new Date(message.due || Number.NaN)
  return {
    node,
    id: ofEnd('id')?.split('/')[0] ?? message.id,
    publishId: text('##id'),
    state: hasEnded ? state : message.state,
    ...(state === 'finished' && { record: recordIn(headers, message.timestamp_ns) }),
    timestampNs: message.timestamp_ns,
    attempts: Number(ofEnd('attempts')) || (hasEnded ? 0 : message.attempts),
    due: Number.isNaN(due.getTime()) ? undefined : due.toISOString(),
    ...(message.children && { children: message.children }),
    client: ofEnd('by') ?? (message.client || undefined),
    why: ofEnd('why'),
    ...(interruptions > 0 && { interruptions }),
    error:
      state === 'finished'
        ? recordedErrorIn(headers)
        : (ofEnd('error') ?? (message.error || undefined)),
    ...(message.stopping === true && { stopping: true }),
    ...(message.progress_json !== undefined && { progressJson: message.progress_json }),
    ...(message.result_json !== undefined && { resultJson: message.result_json }),
    ...(resultError !== undefined && { resultError }),
    headers,
    body: Buffer.from(message.body_base64, 'base64'),
    bodyBytes: message.body_bytes,
  }
}
