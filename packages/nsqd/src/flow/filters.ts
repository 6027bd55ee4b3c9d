import {
  type Channel,
  type FieldCounts,
  formatField,
  formatFilter,
  samplePointer,
  type Topic,
} from '@tsq/broker'
import type { FlowSnapshot } from '@tsq/admin/stats'

import { nearMatch } from './near-match.ts'
import { HISTORY_MS } from './run.ts'

type MissingField = NonNullable<FlowSnapshot['missing_filter_fields']>[number]

const POINTER = 'json:'
/** A field may be optional, so it counts as missing only if no message has had it for this long. */
const ABSENT_MS = 600_000
/** A condition is reported if it has listed none of the first this many values. */
const MIN_UNLISTED = 100
const NOTHING = { found: 0, listed: 0, missing: 0, nested: 0, notJson: 0 }

/** Finds the filters that cannot read their fields, or never match. */
export class Filters {
  readonly #watches = new WeakMap<Channel, { text: string; conditions: ConditionWatch[] }>()

  sample(topic: Topic, nowMs: number): MissingField[] {
    const found: MissingField[] = []
    for (const channel of topic.channels.values()) {
      const { filter } = channel.settings
      if (filter.length === 0) continue
      const text = formatFilter(filter)
      let watch = this.#watches.get(channel)
      if (watch?.text !== text) {
        watch = { text, conditions: filter.map((_, index) => new ConditionWatch(index)) }
        this.#watches.set(channel, watch)
      }
      for (const condition of watch.conditions)
        found.push(...condition.sample(topic, channel, nowMs))
    }
    return found
  }
}

/** Follows the counters of one condition in all of a channel's logs. */
class ConditionWatch {
  readonly #index: number
  readonly #last = new WeakMap<FieldCounts, typeof NOTHING>()
  #foundMs = -Infinity
  /** The messages without the field, since the last that had it. */
  #absent = { count: 0, lastMs: -Infinity }
  #notJson = { count: 0, lastMs: -Infinity }
  #nested = { count: 0, lastMs: -Infinity }
  #foundCount = 0
  #hasListed = false
  #nearMatch: string | undefined

  constructor(index: number) {
    this.#index = index
  }

  sample(topic: Topic, channel: Channel, nowMs: number): MissingField[] {
    const { field, isNegated } = channel.settings.filter[this.#index]!
    const { found, listed, missing, nested, notJson } = this.#increase(channel)
    this.#foundCount += found
    this.#hasListed ||= listed > 0
    if (nested > 0) this.#nested = { count: this.#nested.count + nested, lastMs: nowMs }
    if (notJson > 0) this.#notJson = { count: this.#notJson.count + notJson, lastMs: nowMs }
    if (found > 0) {
      this.#foundMs = nowMs
      this.#absent = { count: 0, lastMs: -Infinity }
      this.#nearMatch = undefined
    } else if (missing > 0) {
      this.#absent = { count: this.#absent.count + missing, lastMs: nowMs }
      // A field that a message has had is not misspelled, however similar another one is.
      if (this.#foundCount === 0) this.#nearMatch ??= similarField(topic, field)
    }
    const neverMatches = !isNegated && !this.#hasListed && this.#foundCount >= MIN_UNLISTED
    const reasons = [
      { reason: 'absent', ...this.#absent },
      { reason: 'not_json', ...this.#notJson },
      { reason: 'nested', ...this.#nested },
      {
        reason: 'no_match',
        count: this.#foundCount,
        lastMs: neverMatches ? this.#foundMs : -Infinity,
      },
    ] as const
    return reasons.flatMap(({ reason, count, lastMs }) => {
      const affectsAll = lastMs - this.#foundMs >= ABSENT_MS
      if (nowMs - lastMs >= HISTORY_MS || (reason === 'absent' && !affectsAll)) return []
      const near = reason === 'absent' ? this.#nearMatch : undefined
      return {
        channel: channel.name,
        field: formatField(field),
        reason,
        count,
        last_age_ms: Math.round(nowMs - lastMs),
        skipped: !isNegated,
        affects_all: affectsAll,
        ...(near !== undefined && { near_match: near }),
      }
    })
  }

  #increase({ logs }: Channel): typeof NOTHING {
    const sum = { ...NOTHING }
    for (const log of logs) {
      const counts = log.filter?.fields[this.#index]
      if (counts === undefined) continue
      const { found, listed, missing, nested, notJson } = counts
      const last = this.#last.get(counts) ?? NOTHING
      sum.found += found - last.found
      sum.listed += listed - last.listed
      sum.nested += nested - last.nested
      sum.missing += missing - last.missing
      sum.notJson += notJson - last.notJson
      this.#last.set(counts, { found, listed, missing, nested, notJson })
    }
    return sum
  }
}

/** A field of the newest messages that the user may have meant. */
function similarField({ parts }: Topic, field: string): string | undefined {
  for (const { log } of field.startsWith(POINTER) ? parts : []) {
    const { body } = samplePointer(log, log.committedSequence - 1, field, undefined)
    const near = body && nearMatch(field.slice(POINTER.length), body)
    if (near !== undefined) return formatField(POINTER + near)
  }
  return undefined
}
