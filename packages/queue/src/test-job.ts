// A job for calling a handler in a test, without a queue.

import { randomUUID } from 'node:crypto'

import type { Message } from '@tsq/client'
import { parseExactJson, stringifyExactJson } from '@tsq/protocol'
import { optionsOf, RULES, type Rule, checkCall } from '@tsq/protocol/calls'

import { holdMsOf, retryAfterMsOf } from './arguments/delay.ts'
import { invalidArgument, refuse } from './options.ts'
import { reportText } from './reports.ts'
import type { Job } from './types.ts'

const FIELDS = optionsOf({
  id: RULES.string,
  name: RULES.string,
  data: undefined,
  attempts: ['an integer', Number.isInteger],
  isLastAttempt: RULES.boolean,
  key: RULES.string,
  parent: RULES.string,
  children: RULES.function,
  signal: RULES.signal,
  message: RULES.object,
  deadLetter: RULES.function,
  postpone: RULES.function,
  holdQueue: RULES.function,
  updateProgress: RULES.function,
  markCompleted: RULES.function,
} satisfies Record<keyof Job, Rule | undefined>)

/**
 * Makes a job for a test of a handler. Unlike an object literal, the call still compiles when `Job`
 * gains a member. To see what the handler calls, pass a mock function such as `postpone`.
 *
 * ```ts
 * await sendMail(createTestJob({ data: { to: 'ann@example.com' }, isLastAttempt: true }))
 * ```
 */
export function createTestJob<Data, const Name extends string | undefined = undefined>(
  fields: Partial<Job<Data>> & { readonly data: Data; readonly name?: Name },
): Job<Data> & { readonly name: NoInfer<Name> } {
  if (fields === undefined || fields === null) refuse('write createTestJob({ data })')
  checkCall({ name: 'createTestJob', parameters: [FIELDS] }, arguments, invalidArgument)
  const {
    data,
    name,
    key,
    id = randomUUID(),
    attempts = 1,
    signal = new AbortController().signal,
  } = fields
  const values = { id, name: name as Name, key, data, attempts, signal }
  const { message = messageOf(values) } = fields
  return {
    isLastAttempt: false,
    parent: undefined,
    children: () => Promise.resolve([]),
    deadLetter: (reason) => message.deadLetter(reason),
    postpone: (delay) => message.requeue(retryAfterMsOf(delay, Date.now()), { counts: false }),
    holdQueue: (delay) =>
      Promise.resolve(message.requeue(holdMsOf(delay, Date.now()), { counts: false })),
    updateProgress: (progress) => Promise.resolve(void reportText('progress', progress)),
    markCompleted: () => {},
    ...fields,
    ...values,
    message,
  }
}

/** Has the documented members of a message. A response only sets `hasResponded`. */
function messageOf<Data>(
  job: Pick<Job<Data>, 'id' | 'name' | 'key' | 'data' | 'attempts' | 'signal'>,
): Message<Data> {
  const { id, name, key, data, attempts, signal } = job
  const headersText = JSON.stringify({ name, '##id': id, '##key': key })
  // On demand, since a schema may have turned the data into something that JSON has no form for.
  const text = (): string => stringifyExactJson(data)!
  const respond = (): void => void (message.hasResponded = true)
  const publishedAt = new Date()
  const message: { -readonly [Member in keyof Message]?: Message<Data>[Member] } = {
    id: '0000000000000001',
    publishId: id,
    key,
    data,
    attempts,
    signal,
    headersText,
    headers: JSON.parse(headersText),
    userHeaders: name === undefined ? {} : { name },
    get body() {
      return Buffer.from(text())
    },
    text,
    json: () => parseExactJson(text()) as never,
    address: 'test',
    publishedAt,
    timestampNs: BigInt(publishedAt.getTime()) * 1_000_000n,
    receivedAtMs: performance.now(),
    touchedAtMs: performance.now(),
    touchCount: 0,
    hasResponded: false,
    isTimedOut: false,
    isStale: false,
    isAutoResponseDisabled: false,
    finish: respond,
    requeue: respond,
    deadLetter: respond,
    touch: () => {},
    disableAutoResponse: () => void (message.isAutoResponseDisabled = true),
    timeUntilTimeoutMs: () => (message.hasResponded ? undefined : Infinity),
  }
  return message as Message<Data>
}
