import { NotDurable, PublishFailure, type Topic, TopicFull } from '@tsq/broker'

import type { JobHost } from './host.ts'

/** An operation is refused, or cannot tell its outcome. A job that does not exist is no error. */
export class CallError extends Error {
  override readonly name = 'CallError'
  readonly status: number
  readonly code: string
  /** For people. */
  readonly detail: string | undefined

  constructor(status: number, code: string, detail?: string) {
    super(code)
    this.status = status
    this.code = code
    this.detail = detail
  }
}

/** Turns a log's refusal of a change into a {@link CallError}, and leaves other errors as they are. */
export function callErrorOf(error: unknown, topic: Topic): unknown {
  if (error instanceof NotDurable)
    return new CallError(503, error.isReplicated ? 'NOT_REPLICATED' : 'NOT_SAVED', error.message)
  if (!(error instanceof PublishFailure)) return error
  if (error instanceof TopicFull) return new CallError(503, 'TOPIC_FULL', error.message)
  return new CallError(503, topic.isReplicated ? 'NOT_REPLICATED' : 'EXITING', error.message)
}

/** @throws {CallError} 404 unless this node has the topic, and the channel if one is named. */
export function queueOf(
  { broker }: Pick<JobHost, 'broker'>,
  name: string,
  channel: string | undefined,
): Topic {
  const topic = broker.find(name)
  if (topic === undefined) throw new CallError(404, 'TOPIC_NOT_FOUND')
  if (channel !== undefined && !(topic.channels as ReadonlyMap<string, unknown>).has(channel))
    throw new CallError(404, 'CHANNEL_NOT_FOUND')
  return topic
}
