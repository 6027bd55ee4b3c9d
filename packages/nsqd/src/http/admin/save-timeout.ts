// Keeps a route from reporting success for a change that could not be saved.

import type { Clock, Topic, TopicPart } from '@tsq/broker'
import { HttpError, withTimeout } from '@tsq/daemon'
import { isFull } from '@tsq/protocol/system-errors'

import type { AdminHost } from '../params.ts'
import { quorumTimeoutOf, responseTo } from './confirmation.ts'

/** How long a response waits for a checkpoint, which is written about once a second. */
const MAX_WAIT_MS = 30_000
/**
 * How long a response waits for a write that is failing. The wait leaves nsqd time to free space
 * and to write again.
 */
const FAILING_WAIT_MS = 3_000
const PENDING = Symbol('pending')

/**
 * Responds with 503 if `work` is not saved in time. The change still takes effect, and becomes
 * durable once the disk accepts writes.
 *
 * @param failure returns the error of a failed write that `work` waits for, if there is one.
 */
export function withSaveTimeout<T>(
  { broker }: AdminHost,
  work: Promise<T>,
  failure?: () => Error | undefined,
): Promise<T> {
  return within(broker.clock, MAX_WAIT_MS, 'NOT_SAVED', work, failure)
}

/**
 * Like {@link withSaveTimeout}, for a change to single messages, where `work` resolves once the
 * messages' log has confirmed the change. In a replicated topic, the limit is the same as for a
 * publish.
 */
export function withConfirmationTimeout<T>(
  { broker }: Pick<AdminHost, 'broker'>,
  topic: Topic,
  work: Promise<T>,
): Promise<T> {
  const quorumMs = quorumTimeoutOf(topic.parts)
  const failure = (): Error | undefined =>
    saveErrorOf(topic, (saver) => saver.unsaved.values().next().value)
  const code = quorumMs === undefined ? 'NOT_SAVED' : 'NOT_REPLICATED'
  return within(broker.clock, quorumMs ?? MAX_WAIT_MS, code, work, failure)
}

async function within<T>(
  clock: Clock,
  limitMs: number,
  code: 'NOT_SAVED' | 'NOT_REPLICATED',
  work: Promise<T>,
  failure: (() => Error | undefined) | undefined,
): Promise<T> {
  const endMs = clock.now() + limitMs
  try {
    for (;;) {
      const stepMs = failure === undefined ? limitMs : FAILING_WAIT_MS
      const result = await withTimeout<T, typeof PENDING>(clock, stepMs, work, () => PENDING)
      if (result !== PENDING) return result
      const error = failure?.()
      if (error !== undefined) throw notSaved(error)
      if (failure === undefined || clock.now() >= endMs) throw new HttpError(503, code)
    }
  } catch (error) {
    throw responseTo(error)
  }
}

/** The first error that `errorOf` finds in a part of the topic. */
export function saveErrorOf(
  topic: Topic,
  errorOf: (saver: TopicPart['saver']) => Error | undefined,
): Error | undefined {
  return topic.parts.map(({ saver }) => errorOf(saver)).find((error) => error !== undefined)
}

/**
 * Responds with 503 if a change could not be written. A full disk is the exception, because an
 * operator frees space by creating, pausing, emptying and deleting. Those changes are saved once
 * there is room.
 *
 * @throws {HttpError}
 */
export function checkSaved(error: Error | undefined): void {
  if (error !== undefined && !isFull(error)) throw notSaved(error)
}

export function notSaved({ message }: Error): HttpError {
  const detail = `the change is in effect, but a restart would undo it until nsqd can save it - ${message}`
  return new HttpError(503, 'NOT_SAVED', {}, detail)
}
