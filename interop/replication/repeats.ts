// Finds the repeated deliveries that docs/guarantees.md does not allow.
//
// On an overloaded machine, a cluster repeats messages although no process has ended. It does so in
// two ways, and nsqd logs each with a code. A repeat counts as explained only if such a line concerns that message.

/** The leader of a shard has ended its term without a last checkpoint in the stream. */
const LOST_TERM = /(\d{4}\/\d\d\/\d\d [\d:.]+) .* code=term_lost shard=(\d+)$/gm
/** A node disconnects its consumers, whose messages in flight are then delivered again. */
const TURNED_AWAY = / code=consumers_turned_away$/m
/** The program under test writes its own excuses, so they cover at most this share of the messages. */
const MAX_EXPLAINED_SHARE = 0.1

/** A node, and the test's only consumer on it. */
export interface Source {
  readonly log: string
  readonly isDisconnected: boolean
}

/** One delivery from a topic with `order_by`. */
export interface Delivery {
  readonly id: string
  readonly key: number
  readonly shard: number
  /** The message's timestamp. */
  readonly storedMs: number
  /** The index of its source. */
  readonly source: number
}

/** Whether there are more repeats than any logs may explain. */
export function hasTooManyRepeats(deliveries: readonly Pick<Delivery, 'id'>[]): boolean {
  const messages = new Set(deliveries.map(({ id }) => id)).size
  return deliveries.length - messages > messages * MAX_EXPLAINED_SHARE
}

/** Returns the ids of the messages that were delivered more often than the logs explain. */
export function unexplainedRepeats(
  deliveries: readonly Delivery[],
  sources: readonly Source[],
): string[] {
  const lostTerms = sources.flatMap(({ log }) =>
    Array.from(log.matchAll(LOST_TERM), ([, time, shard]) => ({
      shard: Number(shard),
      endedMs: Date.parse(time!),
    })),
  )
  const turnedAway = sources.map(
    ({ log, isDisconnected }) => isDisconnected && TURNED_AWAY.test(log),
  )
  // A key has one message in flight at a time, so only its last can have been cut off.
  const last = new Map(deliveries.map((one) => [`${one.source} ${one.key}`, one]))
  const cutOff = new Set([...last.values()].filter(({ source }) => turnedAway[source]))
  const counts = new Map<string, number>()
  const unexplained = new Set<string>()
  for (const delivery of deliveries) {
    if (cutOff.has(delivery)) continue
    const { id, shard, storedMs } = delivery
    const earlier = counts.get(id) ?? 0
    counts.set(id, earlier + 1)
    const terms = lostTerms.filter((term) => term.shard === shard && term.endedMs >= storedMs)
    if (earlier > terms.length) unexplained.add(id)
  }
  return [...unexplained]
}
