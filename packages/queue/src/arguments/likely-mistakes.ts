// Warnings about calls that are valid, but that the habits of other queues make likely mistakes.

import type { Message } from '@tsq/client'
import { withoutByteOrderMark } from '@tsq/protocol'
import { isOptions, lacking, warnOnce } from '@tsq/protocol/calls'

/** What a template makes of a value that is missing or is an object. */
const MISSING_PART = /(?:^|[^a-z])(?:undefined|NaN)(?:$|[^a-z])|\[object \w+\]/

/** @param option `id` or `key`. */
export function warnOfMissingPart(option: string, text: string): void {
  if (!MISSING_PART.test(text)) return
  warnOnce(
    option,
    `a job's ${option} contains "undefined", "NaN" or "[object …]", so different jobs may share it; check the values that it is built from`,
  )
}

/** pg-boss and BullMQ's `addBulk` take a job as one object. */
export function warnOfWholeJob(data: unknown): void {
  if (!isOptions(data) || !('data' in data) || !('options' in data || 'opts' in data)) return
  warnOnce(
    'queue.add',
    "queue.add stores its whole first argument as the job's data, also its options; write add(data, { name, delay })",
  )
}

/** A handler that adds its own id again usually means to run once more, later. */
export function warnOfRunningId(): void {
  warnOnce(
    'id',
    'a job was not added, because the job with its id is running; to run it again afterwards, as from its own handler, add it with replace: true',
  )
}

/** @param subject such as `queue mail`. */
export function warnOfUnclosed(subject: string, instances: number): void {
  warnOnce(
    'open instances',
    `this process has ${instances} open instances of ${subject}. Each keeps its memory until it is closed, so create one and reuse it, or call close()`,
  )
}

export function warnOfScheduleName(): void {
  warnOnce(
    'queue.cancel',
    "queue.cancel takes a job's id, and does not stop a schedule; remove the schedule from the option schedules, or call Admin.pauseSchedule",
  )
}

/**
 * Defining an accessor on an object is slow, so only this many jobs of a worker and results of each
 * call of a queue get the ones that print advice. A program makes its mistake with the first ones too.
 */
export const EXPLAINED_OBJECTS = 100

const COPIED = Symbol('the fields of a job are not copied')
const ON_COPY: PropertyDescriptor = {
  enumerable: true,
  get: () =>
    warnOnce(
      'job',
      "a copy such as { ...job } has none of the job's fields, which are read on demand; name them, as in { id: job.id, data: job.data }",
    ),
}

const ON_MESSAGE_COPY: PropertyDescriptor = {
  enumerable: true,
  get: () =>
    warnOnce(
      'message',
      "a copy such as { ...message } lacks the message's id and body, which are read on demand; for the event's fields, write { ...message.json() }",
    ),
}

/**
 * Names that are read although they may be absent: `then` by the engine, of any value that a handler
 * returns, and the others by the client, which adds those fields to a message only when it needs them.
 */
const PROBED: ReadonlySet<string> = new Set([
  'then',
  'deadLetterReason',
  'handlerError',
  'isFailureReported',
  'isUnparsable',
  'lateRequeue',
  'owningJob',
  'parsed',
  'watcher',
])
const MAX_EXPLAINED_FIELDS = 20
const MAX_EXPLAINED_LENGTH = 16_384

/**
 * Makes a job warn if it is copied, or if its handler takes it for its data.
 *
 * @param body the job's data, as JSON.
 */
export function explainJob(job: object, body: string): void {
  // Spread syntax and `Object.assign` also read the enumerable symbols, which JSON and `Object.keys` do not.
  Object.defineProperty(job, COPIED, ON_COPY)
  explainFields(job, body, 'a job', 'a handler gets the job, so read that field of job.data')
}

/**
 * Makes a handler's first message warn if it is copied, or is taken for the event in its body. Later
 * messages are left alone, so that the client's code sees few shapes of message.
 */
export function explainingFirst<Data>(
  handler: (message: Message<Data>) => unknown,
): (message: Message<Data>) => unknown {
  let isFirst = true
  return (message) => {
    if (isFirst) explainMessage(message)
    isFirst = false
    return handler(message)
  }
}

function explainMessage(message: Message): void {
  Object.defineProperty(message, COPIED, ON_MESSAGE_COPY)
  const advice = 'a handler gets the message, so read that field of message.json()'
  explainFields(message, message.text(), 'a message', advice)
}

function explainFields(target: object, body: string, subject: string, advice: string): void {
  const fields = fieldsIn(body).filter(
    (name) => /^\w+$/.test(name) && !PROBED.has(name) && !(name in target),
  )
  if (fields.length === 0) return
  lacking(subject, { [fields.slice(0, MAX_EXPLAINED_FIELDS).join(' ')]: advice })(target)
}

function fieldsIn(body: string): string[] {
  if (body.length > MAX_EXPLAINED_LENGTH || !body.startsWith('{')) return []
  try {
    return Object.keys(JSON.parse(withoutByteOrderMark(body)) as object)
  } catch {
    // The handler gets this error when it reads the data.
    return []
  }
}

export function warnOfUnnamedSchedule(): void {
  warnOnce(
    'job.name',
    "job.name is undefined; a schedule's jobs get a name from its option name, and not from its key in schedules",
  )
}

const BY_ID = 'call cancel(id), retry(id), promote(id) or update(id, changes) on the queue'

/** These give a result the members of other queues' results, which only print advice. */
export const explainAddResult = lacking('the result of add', {
  'finished waitUntilFinished':
    'it is { id, status }; call queue.result(id), on a queue with keepResults',
  getState: "it is { id, status }; call queue.find(id) for the job's state",
  'data name opts': 'it is { id, status }; call queue.find(id) for the job',
  remove: BY_ID,
})

export const explainCounts = lacking('the result of counts', {
  active: 'read running',
  failed: 'read dead',
  completed: 'read finished, which needs the option keepFinished',
})

export const explainFoundJob = lacking('the result of find', {
  'getState status': 'read state',
  'remove retry promote': BY_ID,
  attemptsMade: 'read attempts',
  failedReason: 'read error',
  returnvalue: 'read result, which needs the option keepResults',
})
