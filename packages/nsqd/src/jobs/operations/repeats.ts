// Recognizes a repeated cancellation or promotion.

import { type Repeat, repeatOf, type Topic } from '@tsq/broker'
import type { JobAnswer } from '@tsq/protocol'
import { LRUCache } from 'lru-cache'

import { confirmed } from '../confirming.ts'
import type { JobHost } from '../host.ts'

/** For each topic. */
const MAX_REMEMBERED = 1_024

/** The tokens that a log does not store, without `track_ids`, or has not stored yet. These last only as long as the process. */
const remembered = new WeakMap<Topic, LRUCache<string, Promise<JobAnswer>>>()

/** The changes without a token that were answered with 503, and are still not durable. */
const overdue = new WeakMap<Topic, Map<string, Promise<JobAnswer>>>()

/**
 * Runs `change`, unless its token has made a change before.
 *
 * @param repeated the reply in that case. It is sent once the first change is durable.
 * @param storesTokenLate whether the change takes effect before its token is stored.
 */
export function once(
  { broker }: JobHost,
  topic: Topic,
  token: string | undefined,
  change: () => Promise<JobAnswer>,
  repeated: (first: Repeat) => JobAnswer,
  storesTokenLate = false,
): Promise<JobAnswer> {
  const first = token === undefined ? undefined : repeatOf(topic, token)
  if (first !== undefined) return confirmed(broker.clock, topic, first).then(repeated)
  if (token === undefined || (topic.intake.tracked !== undefined && !storesTokenLate))
    return confirmed(broker.clock, topic, change())
  const answers = remembered.get(topic) ?? new LRUCache({ max: MAX_REMEMBERED })
  remembered.set(topic, answers)
  let work = answers.get(token)
  if (work === undefined) {
    work = change()
    answers.set(token, work)
    work.then(
      ({ outcome }) => outcome === 'done' || answers.delete(token),
      () => answers.delete(token),
    )
  }
  return confirmed(broker.clock, topic, work)
}

/**
 * Runs a change that has no token. If an earlier one with the same key is overdue, this one counts as
 * its repetition, and gets the reply that the caller has not seen.
 */
export async function withoutToken(
  { broker }: JobHost,
  topic: Topic,
  key: string,
  change: () => Promise<JobAnswer>,
): Promise<JobAnswer> {
  const works = overdue.getOrInsertComputed(topic, () => new Map())
  const earlier = works.get(key)
  const work = change().then((own) => (own.outcome === 'done' ? own : (earlier ?? own)))
  try {
    return await confirmed(broker.clock, topic, work)
  } catch (error) {
    const forget = (): void => void (works.get(key) === work && works.delete(key))
    works.set(key, work)
    work.then(forget, forget)
    throw error
  }
}
