import { randomUUID } from 'node:crypto'

import {
  maxDeferMs,
  PublishFailure,
  storedSequenceOf,
  TakenIds,
  type Topic,
  whenStored,
} from '@tsq/broker'
import {
  type AddCall,
  bodyOf,
  FAMILY_HEADER,
  HeaderError,
  ID_TAKEN,
  isObject,
  type JobAnswer,
  MAX_HEADERS_BYTES,
  parseExactJson,
  type ReplaceCall,
  SKIP_HEADER,
  stringifyExactJson,
  withHeaders,
} from '@tsq/protocol'

import { excessiveDelay } from '../../options/time-limits.ts'
import { checkExtMessage } from '../../session/ext-message.ts'
import { CallError, callErrorOf } from '../call-error.ts'
import type { JobHost } from '../host.ts'
import { packFamily } from './family.ts'
import { done } from './job-view.ts'

/** They would contradict the call's own fields. */
export const RESERVED_HEADERS = [
  '##id',
  '##replace',
  '##cancel',
  '##once',
  '##defer',
  '##expects',
  FAMILY_HEADER,
]

/** The header that has the call's token. */
type Directive = '##once' | '##replace'

type ReplaceHost = Pick<JobHost, 'broker' | 'options' | 'flow'>

export interface Replaced {
  readonly result: 'added' | 'replaced' | 'duplicate' | 'changed'
  /** The id of the new message. */
  readonly id?: string | undefined
}

export interface Replacement extends Pick<
  ReplaceCall,
  'id' | 'token' | 'key' | 'after_run' | 'if_id' | 'headers_json'
> {
  readonly body: Buffer
  readonly delayMs: number
  readonly ttl: string | undefined
  /** Whether the body is a family, whose size has been checked. */
  readonly isFamily?: boolean
  readonly skip_if_taken?: boolean | undefined
}

export async function replace(host: JobHost, topic: Topic, call: ReplaceCall): Promise<JobAnswer> {
  return replacedAnswer(await replaceMessage(host, topic, newMessageOf(host, topic, call)))
}

/** Stores a job, unless its publish id is taken. It is then a duplicate, or is refused if its content differs. */
export async function add(host: JobHost, topic: Topic, call: AddCall): Promise<JobAnswer> {
  const job = newMessageOf(host, topic, call)
  const message = messageOf(job, '##once', host.options.maxMsgSize)
  checkTracked(topic)
  try {
    const publisher = topic.openPublisher()
    const next = publisher.endSequence
    const from = publisher.intake.publishWithHeaders(message, 0, message.length, job.delayMs)
    const sequence = storedSequenceOf(publisher, next)
    const taken = TakenIds.ofLast(publisher)
    await whenStored(publisher.intake, Math.min(from, next), publisher.endSequence)
    if (taken.indexes().length > 0) throw takenId(call.id)
    const receipt = sequence === undefined ? undefined : publisher.receiptOf(sequence)
    if (receipt !== undefined) return done('added', { message_id: receipt.id })
    return { outcome: 'unchanged', scope: 'cluster', result: 'duplicate' }
  } catch (error) {
    if (error instanceof PublishFailure) host.flow?.refusals.failed(topic.name, error)
    throw callErrorOf(error, topic)
  }
}

/** @throws {CallError} */
function newMessageOf(host: JobHost, topic: Topic, call: AddCall | ReplaceCall): Replacement {
  const isFamily = call.children !== undefined
  const { body, delayMs } = isFamily
    ? packFamily(host, topic, call)
    : { body: bodyOf(call), delayMs: call.delay_ms ?? 0 }
  const limitMs = maxDeferMs(host.options, host.broker.maxDelayOf(topic.name))
  if (delayMs > limitMs) throw new CallError(400, 'INVALID_DEFER', excessiveDelay(limitMs))
  if (body.length === 0) throw new CallError(400, 'MSG_EMPTY')
  return { ...call, body, delayMs, ttl: call.ttl_ms?.toString(), isFamily }
}

function replacedAnswer({ result, id }: Replaced): JobAnswer {
  if (result === 'changed') return { outcome: 'unchanged', scope: 'cluster', result }
  return done(result === 'added' ? result : 'replaced', { message_id: id })
}

/** Stores a message in place of the pending one with its publish id. @throws {CallError} */
export async function replaceMessage(
  host: ReplaceHost,
  topic: Topic,
  replacement: Replacement,
): Promise<Replaced> {
  const message = messageOf(replacement, '##replace', host.options.maxMsgSize)
  checkTracked(topic)
  try {
    const publisher = topic.openPublisher()
    const stored = publisher.intake.replace(message, replacement.delayMs)
    await whenStored(publisher.intake, stored.from, publisher.endSequence)
    const outcome = stored.result()
    // Its partition's leader is of a release that does not wait.
    if (outcome === 'running' && replacement.if_id === undefined)
      throw new CallError(
        503,
        'NOT_REPLICATED',
        'the replacement cannot wait for this run; retry after it',
      )
    // A partition's leader on another node does not tell these two apart.
    const result = outcome === 'running' ? 'changed' : outcome
    const isStored = result === 'added' || result === 'replaced'
    return { result, id: isStored ? publisher.receiptOf(stored.from)?.id : undefined }
  } catch (error) {
    if (error instanceof PublishFailure) host.flow?.refusals.failed(topic.name, error)
    throw callErrorOf(error, topic)
  }
}

function messageOf(replacement: Replacement, directive: Directive, maxBytes: number): Buffer {
  const headers = Buffer.from(headersOf(replacement, directive))
  if (headers.length > MAX_HEADERS_BYTES) throw invalidHeader('headers too big')
  const message = withHeaders(headers, replacement.body)
  if (message.length > maxBytes && replacement.isFamily !== true)
    throw new CallError(413, 'MSG_TOO_BIG')
  try {
    checkExtMessage(message, 0, message.length)
  } catch (error) {
    throw error instanceof HeaderError ? invalidHeader(error.message) : error
  }
  return message
}

/** The given headers, and those that stand for the other fields. */
function headersOf(replacement: Replacement, directive: Directive): string {
  const own = {
    '##id': replacement.id,
    [directive]: replacement.token ?? randomUUID(),
    [FAMILY_HEADER]: replacement.isFamily === true ? 'true' : undefined,
    '##after': replacement.after_run === true ? 'true' : undefined,
    [SKIP_HEADER]: replacement.skip_if_taken === true ? 'true' : undefined,
    '##expects': replacement.if_id,
    '##key': replacement.key,
    '##ttl': replacement.ttl,
  }
  const text = replacement.headers_json?.trim() ?? '{}'
  const given = parseHeaders(text)
  const reserved = RESERVED_HEADERS.find((name) => Object.hasOwn(given, name))
  if (reserved !== undefined) throw invalidHeader(`header ${reserved} is not allowed here`)
  if (Object.keys(given).length === 0) return JSON.stringify(own)
  const added = Object.entries(own).filter(([, value]) => value !== undefined)
  // Joining the texts leaves every value as it was written.
  if (!added.some(([name]) => Object.hasOwn(given, name)))
    return `${text.slice(0, -1)},${JSON.stringify(own).slice(1)}`
  try {
    return stringifyExactJson({
      ...(parseExactJson(text) as object),
      ...Object.fromEntries(added),
    })!
  } catch {
    throw invalidHeader('headers nested too deeply')
  }
}

function parseHeaders(text: string): object {
  if (text.length > MAX_HEADERS_BYTES) throw invalidHeader('headers too big')
  try {
    const headers: unknown = JSON.parse(text)
    if (isObject(headers)) return headers
  } catch {
    // Refused below.
  }
  throw invalidHeader('headers are not a JSON object')
}

function takenId(id: string): CallError {
  const advice =
    'give the job another id, add skip_if_taken to skip it, use the call replace, or add the header ##reuse if the id is free once its job has ended'
  const detail = `the id ${JSON.stringify(id)} is taken by a job with other content; ${advice}`
  return new CallError(409, ID_TAKEN, detail)
}

function invalidHeader(problem: string): CallError {
  return new CallError(400, 'INVALID_HEADER', problem)
}

export function checkTracked({ intake, name, settings }: Topic): void {
  if (intake.tracked === undefined || settings.forTopic().dedupeBy === 'body')
    throw new CallError(
      409,
      'IDS_NOT_TRACKED',
      `topic ${name} needs dedupe_by=id and track_ids=yes`,
    )
}
