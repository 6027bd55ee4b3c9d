import { doAll, type TimeSlicer } from '@tsq/broker'

import { Changes } from '../home/changes.ts'
import { channelHead } from '../record/entries.ts'
import { ENTRY } from '../record/record.ts'
import type { Kept, Outgoing } from './kept.ts'
import type { Ledger, Messages } from './ledger.ts'
import { OwedMessages } from './owed-messages.ts'

/**
 * Tells a home, when a term begins, all that it lacks: how topics and channels stand, which of them are gone, and messages that
 * it was never given. For a new home that is everything. New publishes do not wait for it.
 */
export class Stating {
  readonly #kept: Kept
  readonly #ledger: Ledger
  readonly #outgoing: Outgoing
  readonly #slicer: TimeSlicer
  readonly #changes = new Changes()
  readonly #missing: (readonly [epoch: number, messages: Messages])[] = []
  readonly #owed: OwedMessages
  #missingBytes = 0

  /** Must be called before anything is published, since what comes later goes to the home by itself. */
  constructor(kept: Kept, ledger: Ledger, outgoing: Outgoing, slicer: TimeSlicer) {
    this.#kept = kept
    this.#ledger = ledger
    this.#outgoing = outgoing
    this.#slicer = slicer
    this.#owed = new OwedMessages(kept, outgoing, slicer)
    this.#changes.addAll(kept)
    for (const [epoch, { channels }] of ledger.topics) {
      for (const name of channels.keys()) this.#changes.addChannel(epoch, name)
      this.#changes.addTopic(epoch)
    }
    for (const topic of kept.topics()) {
      for (const [from, to] of ledger.missing(topic, topic.end)) {
        const bytes = topic.bytes(from, to)
        if (bytes === 0) continue
        this.#missing.push([topic.epoch, { from, to, bytes }])
        this.#missingBytes += bytes
      }
    }
    ledger.hasAll = this.#missing.length === 0
  }

  /**
   * States the channels that were made just before a kill, so that the home has not heard of them. Must be called before anybody can
   * make another. The first channel of a topic gets what the topic had held back; if the home knew only a later one, nobody would.
   */
  stateNewChannels(): void {
    for (const topic of this.#kept.topics()) {
      const known = this.#ledger.topics.get(topic.epoch)
      if (known === undefined) continue
      for (const name of topic.channels) {
        if (known.channels.has(name)) continue
        const checkpoint = doAll(topic.checkpoint(name))
        if (checkpoint === undefined) continue
        this.#outgoing.add(ENTRY.channel, topic.epoch, [channelHead(name), ...checkpoint])
      }
    }
  }

  /** What only this node's disk has. */
  get withoutCopyBytes(): number {
    return Math.max(this.#missingBytes - this.#owed.sentBytes, 0)
  }

  /** Returns whether the home has every message now. Some may be unreadable. @throws {HomeLost} */
  async run(): Promise<boolean> {
    await this.#slicer.run(this.#changes.state(this.#kept, this.#outgoing))
    let hasAll = true
    for (const [epoch, messages] of this.#missing) {
      const unread = await this.#owed.send(epoch, messages)
      if (unread.length > 0) hasAll = false
    }
    await this.#owed.settled()
    this.#missingBytes = 0
    if (hasAll !== this.#ledger.hasAll) this.#ledger.revision += 1
    this.#ledger.hasAll = hasAll
    return hasAll
  }
}
