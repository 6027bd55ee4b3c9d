// What a change of a topic's and its channels' settings would discard. Nothing here changes anything.

import type { ChannelName } from '@tsq/protocol'

import { deadTopicName, KEPT, recordTopicName } from '../base/dead-letter-names.ts'
import type { Steps } from '../base/steps.ts'
import { Matcher } from '../channel/filter/matcher.ts'
import { deadlineOn, existingIn, readEach, skips } from '../history/counting.ts'
import {
  type Count,
  countBacklogDiscards,
  countHistoryDiscards,
  type Counting,
} from '../history/limit-discards.ts'
import { type FilterTrial, previewFilter, tryFilter } from '../history/unmatched.ts'
import { type DeadLimits, recordLimitsOf } from '../settings/dead-limits.ts'
import type { SettingOverrides } from '../settings/overrides.ts'
import type { ChannelValues } from '../settings/table.ts'
import type { Limit, Tightening } from '../settings/tightening.ts'
import type { TopicSettings } from '../settings/topic-settings.ts'
import { type Filter, filterOf } from '../settings/values/filter.ts'
import type { Clock } from '../time/clock.ts'
import type { Topics } from './dead-letter-source.ts'
import type { TopicPart } from './part.ts'
import type { Topic } from './topic.ts'

/** Validated values, in which `null` removes an override. A channel that is missing counts as created. */
export interface SettingsChange {
  readonly topic: SettingOverrides
  readonly channels: ReadonlyMap<ChannelName, SettingOverrides>
}

export interface Discard extends Tightening, Count {}

export interface ChangePreview {
  readonly discards: Discard[]
  /** One for each filter of the change. */
  readonly filters: (FilterTrial & { readonly channel: ChannelName })[]
}

/**
 * Ephemeral channels are left out, since they promise to keep nothing.
 *
 * @param triesFilters false leaves `filters` empty.
 * @throws {SettingsError}
 */
export function previewChange(
  topics: Topics,
  topic: Topic,
  change: SettingsChange,
  clock: Clock,
  triesFilters = true,
): Steps<ChangePreview> {
  return new Previewer(topics, topic, change, clock).run(triesFilters)
}

class Previewer {
  readonly #topics: Topics
  readonly #topic: Topic
  readonly #change: SettingsChange
  readonly #next: TopicSettings
  readonly #counting: Counting
  readonly #discards = new Map<string, Discard>()

  constructor(topics: Topics, topic: Topic, change: SettingsChange, clock: Clock) {
    this.#topics = topics
    this.#topic = topic
    this.#change = change
    this.#next = topic.settings.withChanges(change.topic, change.channels)
    this.#counting = { clock, isLate: deadlineOn(clock) }
  }

  *run(triesFilters: boolean): Steps<ChangePreview> {
    const topic = this.#topic
    const [before, after] = [topic.settings.forTopic(), this.#next.forTopic()]
    for (const part of topic.parts) {
      const history = yield* countHistoryDiscards(part, before, after, this.#counting)
      this.#add('retain_for', undefined, history.retainFor)
      this.#add('retain_bytes', undefined, history.retainBytes)
      if (part.fanout.isUnclaimed) yield* this.#countWithoutChannel(part)
    }
    for (const { name, isEphemeral } of Array.from(topic.channels.values()))
      if (!isEphemeral) yield* this.#countChannel(name)
    // Last, because it matters least if the time runs out.
    const filters: ChangePreview['filters'] = []
    for (const [channel, values] of this.#change.channels) {
      const filter = filterOf(values['filter'])
      if (triesFilters && filter.length > 0)
        filters.push({ channel, ...(yield* tryFilter(topic, filter, this.#counting.isLate)) })
    }
    return { discards: [...this.#discards.values()], filters }
  }

  #add(setting: Limit, channel: ChannelName | undefined, { count, unchecked }: Count): void {
    if (count + unchecked === 0) return
    const key = `${setting} ${channel ?? ''}`
    const sum = this.#discards.get(key) ?? {
      ...(channel !== undefined && { channel }),
      setting,
      count: 0,
      unchecked: 0,
    }
    sum.count += count
    sum.unchecked += unchecked
    this.#discards.set(key, sum)
  }

  /** The topic's own limits apply to its messages until its first channels get them. */
  *#countWithoutChannel(part: TopicPart): Steps<void> {
    const created = [...this.#change.channels.keys()]
    for (const name of [undefined, ...created]) {
      const [before, after] = [this.#topic.settings.forChannel(name), this.#next.forChannel(name)]
      const backlog = { part, channel: undefined, before, after }
      const { ttl, maxDepth } = yield* countBacklogDiscards(backlog, this.#counting)
      this.#add('ttl', name, ttl)
      this.#add('max_depth', name, maxDepth)
    }
    const filters = created.map((name) => this.#next.forChannel(name).filter)
    if (filters.length > 0 && filters.every(({ length }) => length > 0))
      this.#add('filter', undefined, yield* this.#countUnaccepted(part, filters))
  }

  *#countUnaccepted(
    { log, releasedSequence, removals }: TopicPart,
    filters: readonly Filter[],
  ): Steps<Count> {
    const matchers = filters.map((filter) => new Matcher(filter))
    const waiting = existingIn(log, releasedSequence, log.committedSequence)
    const isMessage = (at: number): boolean => !removals.isOmitted(at)
    let left = log.countBetween(releasedSequence, log.committedSequence)
    let count = 0
    const isComplete = yield* readEach(log, waiting, isMessage, this.#counting.isLate, (frame) => {
      left -= 1
      if (matchers.every((matcher) => skips(matcher, frame))) count += 1
    })
    return { count, unchecked: isComplete ? 0 : left }
  }

  *#countChannel(name: ChannelName): Steps<void> {
    const topic = this.#topic
    const { clock, isLate } = this.#counting
    const [before, after] = [topic.settings.forChannel(name), this.#next.forChannel(name)]
    const { skipped, unchecked } = yield* previewFilter(topic, name, after.filter, clock, isLate)
    this.#add('filter', name, { count: skipped, unchecked })
    const { ttl, maxDepth, deadLettered } = yield* this.#countLogs(topic, name, before, after)
    this.#add('ttl', name, ttl)
    this.#add('max_depth', name, maxDepth)

    const dead = this.#topics.find(deadTopicName(topic.name, name) ?? '')
    const letters = yield* this.#countKept(dead, after)
    this.#add('keep_dead_for', name, letters.ttl)
    this.#add('max_dead', name, letters.maxDepth)
    // The dead letters of the new `ttl` may not all fit.
    const stored = dead?.parts.reduce((sum, { kept }) => sum + (kept?.count ?? 0), 0) ?? 0
    const evicted = Math.min(deadLettered, Math.max(stored + deadLettered - after.maxDead, 0))
    this.#add('ttl', name, { count: evicted, unchecked: 0 })

    const recordTopic = this.#topics.find(recordTopicName(topic.name, name) ?? '')
    const records = yield* this.#countKept(recordTopic, recordLimitsOf(after))
    this.#add('keep_finished', name, records.ttl)
    this.#add('keep_finished', name, records.maxDepth)
    yield
  }

  /** Limits on dead letters and records work as the `ttl` and `max_depth` of the channel that keeps them. */
  *#countKept(
    topic: Topic | undefined,
    { maxDead, keepDeadForMs }: Pick<DeadLimits, 'maxDead' | 'keepDeadForMs'>,
  ): Steps<{ ttl: Count; maxDepth: Count }> {
    if (topic === undefined) return { ttl: NONE, maxDepth: NONE }
    const next = topic.settings.withChanges({})
    next.deadLimits = { maxDead, keepDeadForMs }
    return yield* this.#countLogs(
      topic,
      KEPT,
      topic.settings.forChannel(KEPT),
      next.forChannel(KEPT),
    )
  }

  *#countLogs(
    { parts }: Topic,
    name: ChannelName,
    before: ChannelValues,
    after: ChannelValues,
  ): Steps<{ ttl: Count; maxDepth: Count; deadLettered: number }> {
    let total = { ttl: NONE, maxDepth: NONE, deadLettered: 0 }
    for (const part of parts) {
      const channel = part.channels.get(name)
      if (channel === undefined) continue
      const one = yield* countBacklogDiscards({ part, channel, before, after }, this.#counting)
      total = {
        ttl: sumOf(total.ttl, one.ttl),
        maxDepth: sumOf(total.maxDepth, one.maxDepth),
        deadLettered: total.deadLettered + one.deadLettered,
      }
    }
    return total
  }
}

const NONE: Count = { count: 0, unchecked: 0 }

function sumOf(a: Count, b: Count): Count {
  return { count: a.count + b.count, unchecked: a.unchecked + b.unchecked }
}
