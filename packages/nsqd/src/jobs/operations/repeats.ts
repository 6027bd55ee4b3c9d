// Recognizes a repeated cancellation or promotion by its token.

import { type Repeat, repeatOf, type Topic } from '@tsq/broker'
import type { JobAnswer } from '@tsq/protocol'
import { LRUCache } from 'lru-cache'

import { confirmed } from '../confirming.ts'
import type { JobHost } from '../host.ts'

/** For each topic. */
const MAX_REMEMBERED = 1_024

/** The tokens that a log does not store, without `track_ids`, or has not stored yet. These last only as long as the process. */
const remembered = new WeakMap<Topic, LRUCache<string, Promise<JobAnswer>>>()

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
