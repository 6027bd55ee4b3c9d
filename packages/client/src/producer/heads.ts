// Hot: the command lines of publishes. Those of recent topics are kept.

import { checkedTopic } from '../body.ts'
import { ArgumentError } from '../errors.ts'

const MAX_CACHED_TOPICS = 1_000

/** The commands whose only parameter is the topic. */
type Verb = 'PUB' | 'MPUB' | ExtendedVerb
export type ExtendedVerb = 'PUB_EXT' | 'MPUB_EXT'

interface Heads extends Record<Verb | 'DPUB', Buffer | undefined> {
  readonly topic: string
  /** The delay in `DPUB`. */
  delayMs: number
}

const cached = new Map<string, Heads>()
/** The last one used, since programs mostly publish to the same topic. */
let last: Heads | undefined

/** @throws {ArgumentError} `ERR_TOPIC_NAME`. */
export function headOf(verb: Verb, topic: string): Buffer {
  const heads = headsOf(topic)
  return (heads[verb] ??= Buffer.from(`${verb} ${heads.topic}\n`, 'latin1'))
}

/** @throws {ArgumentError} `ERR_TOPIC_NAME` or `ERR_DELAY`. */
export function deferredHeadOf(topic: string, delayMs: number): Buffer {
  const heads = headsOf(topic)
  if (!Number.isSafeInteger(delayMs) || delayMs < 0) {
    throw new ArgumentError('ERR_DELAY', `delay ${delayMs} is not a non-negative integer`)
  }
  if (delayMs !== heads.delayMs) heads.DPUB = undefined
  heads.delayMs = delayMs
  return (heads.DPUB ??= Buffer.from(`DPUB ${heads.topic} ${delayMs}\n`, 'latin1'))
}

function headsOf(topic: string): Heads {
  if (last !== undefined && last.topic === topic) return last
  let heads = cached.get(topic)
  if (heads === undefined) {
    heads = {
      topic: checkedTopic(topic),
      delayMs: 0,
      PUB: undefined,
      MPUB: undefined,
      DPUB: undefined,
      PUB_EXT: undefined,
      MPUB_EXT: undefined,
    }
    if (cached.size >= MAX_CACHED_TOPICS) cached.clear()
    cached.set(topic, heads)
  }
  return (last = heads)
}
