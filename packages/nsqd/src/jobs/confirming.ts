// Limits the wait until a change is durable, so that no reply reports a change that could not be saved.

import type { Clock, Topic, TopicPart } from '@tsq/broker'

import { CallError, callErrorOf } from './call-error.ts'

/** How long a reply waits for a checkpoint, which is written about once a second. */
export const MAX_SAVE_WAIT_MS = 30_000
/**
 * How long a reply waits for a write that is failing. The wait leaves nsqd time to free space and
 * to write again.
 */
const FAILING_WAIT_MS = 3_000

/**
 * Waits for a change to single messages, where `work` resolves once the messages' log has confirmed
 * the change. In a replicated topic, the limit is the same as for a publish.
 *
 * @throws {CallError} 503. The change may still take effect.
 */
export function confirmed<T>(clock: Clock, topic: Topic, work: Promise<T>): Promise<T> {
  const quorumMs = quorumTimeoutOf(topic.parts)
  const failure = (): Error | undefined =>
    saveErrorOf(topic, (saver) => saver.unsaved.values().next().value)
  const code = quorumMs === undefined ? 'NOT_SAVED' : 'NOT_REPLICATED'
  return within(clock, quorumMs ?? MAX_SAVE_WAIT_MS, code, work, failure).catch(
    (error: unknown) => {
      throw callErrorOf(error, topic)
    },
  )
}

/**
 * @param failure returns the error of a failed write that `work` waits for, if there is one.
 * @throws {CallError} 503 if `work` has not ended in time.
 */
export function within<T>(
  clock: Clock,
  limitMs: number,
  code: 'NOT_SAVED' | 'NOT_REPLICATED',
  work: Promise<T>,
  failure: (() => Error | undefined) | undefined,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const endMs = clock.now() + limitMs
    const stepMs = failure === undefined ? limitMs : FAILING_WAIT_MS
    const check = (): void => {
      const error = failure?.()
      if (error !== undefined) reject(new CallError(503, 'NOT_SAVED', notSavedDetail(error)))
      else if (failure === undefined || clock.now() >= endMs) reject(new CallError(503, code))
      else cancel = clock.after(stepMs, check)
    }
    let cancel = clock.after(stepMs, check)
    work.then(
      (result) => {
        cancel()
        return resolve(result)
      },
      (error: unknown) => {
        cancel()
        reject(error)
      },
    )
  })
}

export function notSavedDetail({ message }: Error): string {
  return `the change is in effect, but a restart would undo it until nsqd can save it - ${message}`
}

/** How long to wait for NATS to confirm a change. Undefined if none of the logs is replicated. */
export function quorumTimeoutOf(logs: readonly TopicPart[]): number | undefined {
  return logs.find(({ replica }) => replica !== undefined)?.replica!.timeoutMs
}

/** The first error that `errorOf` finds in a part of the topic. */
export function saveErrorOf(
  topic: Topic,
  errorOf: (saver: TopicPart['saver']) => Error | undefined,
): Error | undefined {
  return topic.parts.map(({ saver }) => errorOf(saver)).find((error) => error !== undefined)
}
