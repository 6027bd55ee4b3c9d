// Hot while every channel of a topic has a filter: `skipped` runs for each message that the first of them skips.

import type { Filter } from '../../settings/values/filter.ts'
import { Matcher } from './matcher.ts'

interface CountedChannel {
  readonly isEphemeral: boolean
  readonly settings: { readonly filter: Filter }
  readonly filter: object | undefined
}

interface CountedPart {
  readonly log: object
  readonly channels: ReadonlyMap<string, CountedChannel>
}

/**
 * Counts the messages of one log that no channel's filter accepts.
 *
 * Each channel checks messages at its own pace. So that their verdicts need not be stored, the
 * channel that reaches a message first decides for all: if it skips the message, this class tries the
 * other filters. They share the fields that were read, so no body is parsed again. Only a
 * `ChannelFilter` reports messages here, so a topic without filters does no work.
 *
 * An ephemeral channel without a filter is ignored. It is usually `tsq tail`, and watching a topic
 * must not hide its unmatched messages.
 */
export class UnmatchedCounter {
  count = 0
  readonly #part: CountedPart
  /** Messages below this sequence number have been judged. A replay must not count them again. */
  #end = 0
  /** Empty if a channel takes every message. Undefined after a change, until it is needed. */
  #filters: { readonly owner: object; readonly matcher: Matcher }[] | undefined

  constructor(part: CountedPart) {
    this.#part = part
  }

  /** Called when a channel is added, deleted or given another filter. */
  channelsChanged(): void {
    this.#filters = undefined
  }

  /** Called when a channel has dealt with the messages below `end`. */
  passed(end: number): void {
    if (end > this.#end) this.#end = end
  }

  /** Called by the filter `by` for a message that it skips, before it reports that message as passed. */
  skipped(by: object, sequence: number, bytes: Buffer, offset: number, hasHeaders: boolean): void {
    if (sequence < this.#end) return
    const filters = (this.#filters ??= this.#currentFilters())
    for (let i = 0; i < filters.length; i++) {
      const { owner, matcher } = filters[i]!
      if (owner !== by && matcher.matches(bytes, offset, hasHeaders, sequence)) return
    }
    if (filters.length > 0) this.count += 1
  }

  #currentFilters(): { owner: object; matcher: Matcher }[] {
    const { channels, log } = this.#part
    const all = [...channels.values()]
    if (all.some(({ filter, isEphemeral }) => filter === undefined && !isEphemeral)) return []
    return all.flatMap(({ filter, settings }) =>
      filter === undefined ? [] : { owner: filter, matcher: new Matcher(settings.filter, log) },
    )
  }
}
