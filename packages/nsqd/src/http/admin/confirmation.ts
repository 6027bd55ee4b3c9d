// Keeps a route from reporting success before the logs that it has changed have confirmed the change.

import { type Broker, NotDurable, type TopicPart } from '@tsq/broker'
import { HttpError, withTimeout } from '@tsq/daemon'

import { quorumTimeoutOf } from '../../jobs/confirming.ts'

interface Host {
  readonly broker: Broker
}

/**
 * A change is in effect on this node, but its logs have not had a confirmation from a quorum of
 * NATS servers in time.
 */
export class ConfirmationOverdue extends HttpError {
  /** Waits for the same confirmation once more, and resolves to the route's response. */
  readonly waitAgain: () => Promise<unknown>

  constructor(waitAgain: () => Promise<unknown>) {
    super(503, 'NOT_REPLICATED')
    this.waitAgain = waitAgain
  }

  /** The same error, for a route whose response is `response` and not the result of its change. */
  withResponse(response: unknown): ConfirmationOverdue {
    return new ConfirmationOverdue(() => respondAfter(this.waitAgain(), response))
  }
}

/**
 * Resolves to `response` once `change` is confirmed. If the confirmation is overdue, the error's
 * `waitAgain` resolves to `response` too.
 */
export async function respondAfter<T>(change: Promise<unknown>, response: T): Promise<T> {
  try {
    await change
  } catch (error) {
    throw error instanceof ConfirmationOverdue ? error.withResponse(response) : error
  }
  return response
}

/**
 * Changes this node's logs of some topics, unless one of the logs refuses. Resolves to the result
 * of `change` once every log has confirmed the change.
 *
 * @param change resolves once its writes to the disk are done. It may create or delete the topics.
 * @param isAffected returns false for a log that confirms the change in another way.
 * @throws {HttpError} 503
 */
export async function changeLogs<T>(
  host: Host,
  topics: readonly string[],
  change: () => T | Promise<T>,
  isAffected: (log: TopicPart) => boolean = () => true,
): Promise<T> {
  const current = (): TopicPart[] =>
    topics.flatMap((name) => host.broker.find(name)?.parts ?? []).filter(isAffected)
  const before = current()
  try {
    for (const { durability } of before) durability.check()
    const result = await change()
    const logs = [...new Set([...before, ...current()])]
    const confirmed = Promise.all(logs.map(({ durability }) => durability.confirm()))
    return await respondAfter(withQuorumTimeout(host, logs, confirmed), result)
  } catch (error) {
    throw responseTo(error)
  }
}

/** @throws {HttpError} 503 */
async function withQuorumTimeout(
  host: Host,
  logs: readonly TopicPart[],
  confirmed: Promise<unknown>,
): Promise<void> {
  const limitMs = quorumTimeoutOf(logs)
  const done = confirmed.then(
    () => true,
    (error: unknown) => Promise.reject(responseTo(error)),
  )
  if (
    await (limitMs === undefined
      ? done
      : withTimeout(host.broker.clock, limitMs, done, () => false))
  )
    return
  throw new ConfirmationOverdue(() => withQuorumTimeout(host, logs, confirmed))
}

/** Turns a log's refusal into a response, and leaves other errors as they are. */
export function responseTo(error: unknown): unknown {
  if (!(error instanceof NotDurable)) return error
  return new HttpError(503, error.isReplicated ? 'NOT_REPLICATED' : 'NOT_SAVED', {}, error.message)
}
