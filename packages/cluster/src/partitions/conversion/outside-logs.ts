// Keeps `TopicEntry.outside` true for the replica streams that this node serves. A search needs that
// list just when such a node is down, so announcements cannot replace it.

import type { TopicName } from '@tsq/protocol'

import { setOutside } from '../catalog/changes.ts'
import type { TopicEntry } from '../catalog/entry.ts'
import { hasMessages } from '../remote/earlier-logs.ts'
import type { ParticipantContext } from './context.ts'
import { relatedTo } from './sources.ts'

export class OutsideLogs {
  readonly #context: ParticipantContext
  /** The served streams for which {@link #without} holds. */
  #streams = ''
  /** The entries of topics without messages here. Once a topic is partitioned, it gets no more. */
  #without = new WeakSet<TopicEntry>()
  #isWriting = false

  constructor(context: ParticipantContext) {
    this.#context = context
  }

  /** Call once a second. */
  tick(): void {
    const { catalog } = this.#context
    if (this.#isWriting || !catalog.entries.some(({ layout }) => layout !== undefined)) return
    const served = this.#context.servedStreams()
    if (served.join() !== this.#streams) this.#without = new WeakSet()
    this.#streams = served.join()
    const due = catalog.entries.filter((one) => one.layout && !this.#without.has(one))
    if (due.length === 0) return
    const isHere = this.#findMessages()
    const wrong: TopicName[] = []
    for (const entry of due) {
      const has = isHere(entry.name)
      if (!isListedAs(entry, served, has)) wrong.push(entry.name)
      else if (!has) this.#without.add(entry)
    }
    if (wrong.length > 0) void this.#correct(wrong)
  }

  /** Returns a test for whether a topic has messages, dead letters or records here, outside the shards. */
  #findMessages(): (topic: TopicName) => boolean {
    const { broker, earlierLogs } = this.#context
    const logs = [...earlierLogs.all.values()].flat().filter(hasMessages)
    return (topic) =>
      relatedTo(topic, logs, (name) => broker.find(name)?.channels.keys() ?? []).length > 0
  }

  async #correct(topics: readonly TopicName[]): Promise<void> {
    this.#isWriting = true
    try {
      for (const name of topics) await this.#context.catalog.update(name, (one) => this.#edit(one))
    } catch {
      // The next tick tries again.
    } finally {
      this.#isWriting = false
    }
  }

  /** No log depends on the list, so the entry keeps its version. */
  #edit(entry: TopicEntry): boolean {
    // Logs that are being closed would look empty.
    if (this.#context.signal.aborted || entry.layout === undefined) return false
    const served = this.#context.servedStreams()
    const has = this.#findMessages()(entry.name)
    if (isListedAs(entry, served, has)) return false
    const others = entry.outside?.filter((stream) => !served.includes(stream)) ?? []
    setOutside(entry, has ? [...others, ...served] : others)
    return true
  }
}

function isListedAs(
  { outside = [] }: TopicEntry,
  streams: readonly string[],
  has: boolean,
): boolean {
  return streams.every((stream) => outside.includes(stream) === has)
}
