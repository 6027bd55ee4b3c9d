import { isBeyondOnePointer, fieldsOf } from '@tsq/protocol'
import { samplePointer, type Topic, type TopicPart } from '@tsq/broker'
import type { UnmatchedPointer } from '@tsq/admin/stats'

import { nearMatch } from './near-match.ts'
import { HISTORY_MS } from './run.ts'

const PREFIX = 'json:'
/** Some messages may lack a key on purpose. */
const MIN_MISSES = 10

/** A setting of the topic, or one in which a channel differs from it. */
interface Use {
  readonly channel: string
  readonly setting: string
  readonly pointer: string
  /** Takes precedence over the pointer. */
  readonly header: string | undefined
  /** Whether it is the whole setting, so that a similar pointer can be advised in its place. */
  readonly isOnlyPointer?: boolean
}

/** Finds the JSON pointers and header names that match no message. */
export class Pointers {
  readonly #watches = new WeakMap<Topic, Map<string, PointerWatch>>()
  /**
   * For each topic without a finding: the sum of the ends of its logs at the last sample. A topic
   * whose sum has not changed is idle, and is skipped.
   */
  readonly #ends = new WeakMap<Topic, number>()

  sample(topic: Topic, nowMs: number): UnmatchedPointer[] {
    const end = topic.parts.reduce((sum, { log }) => sum + log.committedSequence, 0)
    if (this.#ends.get(topic) === end) return []
    const found = this.#unmatched(topic, nowMs)
    this.#ends.set(topic, found.length === 0 ? end : -1)
    return found
  }

  #unmatched(topic: Topic, nowMs: number): UnmatchedPointer[] {
    const uses = usesOf(topic)
    if (uses.length === 0) {
      this.#watches.delete(topic)
      return []
    }
    const before = this.#watches.get(topic)
    const watches = new Map<string, PointerWatch>()
    for (const use of uses) {
      const key = Object.values(use).join(' ')
      watches.set(key, before?.get(key) ?? new PointerWatch(use))
    }
    this.#watches.set(topic, watches)
    return [...watches.values()].flatMap((watch) => watch.sample(topic, nowMs) ?? [])
  }
}

function usesOf(topic: Topic): Use[] {
  const channels = [...topic.channels.values()]
  const isKeyed = channels.some(({ own }) => own.scheduler !== undefined)
  if (channels.length > 0 && !isKeyed && !topic.intake.deduplicates) return []
  const inherited = topic.settings.forChannel()
  const uses: Use[] = [
    {
      channel: '',
      setting: 'dedupe_by',
      pointer: topic.settings.forTopic().dedupeBy,
      header: '##id',
    },
  ]
  for (const { name, settings } of channels.length > 0
    ? channels
    : [{ name: '', settings: inherited }]) {
    const { orderBy, fairBy } = settings
    uses.push(
      {
        channel: orderBy === inherited.orderBy ? '' : name,
        setting: 'order_by',
        pointer: orderBy,
        header: '##key',
      },
      {
        channel: fairBy === inherited.fairBy ? '' : name,
        setting: 'fair_by',
        pointer: fairBy,
        header: fairBy === orderBy ? '##key' : undefined,
      },
    )
  }
  return uses.flatMap((use) =>
    fieldsOf(use.pointer).map((pointer) => ({
      ...use,
      pointer,
      isOnlyPointer: !isBeyondOnePointer(use.pointer),
    })),
  )
}

class PointerWatch {
  readonly #use: Use
  /** Where the last sample of each log ended. */
  readonly #ends = new WeakMap<TopicPart, number>()
  #matchedMs = -Infinity
  /** These three are of the messages since the last match. */
  #misses = 0
  #missedMs = 0
  #nearMatch: string | undefined

  constructor(use: Use) {
    this.#use = use
  }

  sample(topic: Topic, nowMs: number): UnmatchedPointer | undefined {
    this.#read(topic, nowMs)
    const { channel, setting, pointer } = this.#use
    const near = this.#nearMatch
    // Each sign alone also occurs in a topic whose key is optional.
    const signs = [
      near !== undefined,
      this.#misses >= MIN_MISSES,
      nowMs - this.#matchedMs >= HISTORY_MS,
    ]
    if (signs.filter(Boolean).length < 2) return undefined
    return {
      channel,
      setting,
      pointer,
      count: this.#misses,
      last_age_ms: Math.round(nowMs - this.#missedMs),
      ...(near !== undefined && { near_match: `${PREFIX}${near}` }),
    }
  }

  #read({ parts }: Topic, nowMs: number): void {
    const { pointer, header } = this.#use
    const samples = parts.flatMap((part) => {
      const from = this.#ends.get(part) ?? 1
      this.#ends.set(part, part.log.committedSequence)
      return from < part.log.committedSequence ? samplePointer(part.log, from, pointer, header) : []
    })
    if (samples.some(({ isMatched }) => isMatched)) {
      this.#matchedMs = nowMs
      this.#misses = 0
      this.#nearMatch = undefined
      return
    }
    for (const { misses, body } of samples) {
      if (body === undefined) continue
      this.#misses += misses
      this.#missedMs = nowMs
      if (this.#use.isOnlyPointer) this.#nearMatch ??= nearMatch(pointer.slice(PREFIX.length), body)
    }
  }
}
