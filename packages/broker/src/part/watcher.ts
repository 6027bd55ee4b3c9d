// Lets a channel that only watches read ahead of its topic. See docs/dev/delivery.md#channels-that-only-watch.

import type { ChannelLog } from '../channel/channel-log.ts'
import type { ChannelHost } from '../channel/host.ts'

type Host = ChannelHost<ChannelLog>

/**
 * The part as one watching channel sees it. The channel takes the messages that it was shown for
 * released, while the part still keeps them for its first channel.
 */
export class Watcher implements Host {
  readonly name: Host['name']
  readonly log: Host['log']
  readonly moves: Host['moves']
  readonly pins: Host['pins']
  readonly intake: Host['intake']
  readonly kept: Host['kept']
  readonly idPrefixes: Host['idPrefixes']
  readonly traits: Host['traits']
  readonly gate: Host['gate']
  readonly unmatched: Host['unmatched']
  readonly logger: Host['logger']
  /** Messages below this sequence number have been shown to the channel. */
  shownSequence = 0
  readonly #part: Host

  constructor(part: Host) {
    this.#part = part
    this.name = part.name
    this.log = part.log
    this.moves = part.moves
    this.pins = part.pins
    this.intake = part.intake
    this.kept = part.kept
    this.idPrefixes = part.idPrefixes
    this.traits = part.traits
    this.gate = part.gate
    this.unmatched = part.unmatched
    this.logger = part.logger
  }

  get releasedSequence(): number {
    return Math.max(this.#part.releasedSequence, this.shownSequence)
  }

  get isWithholding(): boolean {
    return this.#part.isWithholding
  }

  get isStopping(): boolean {
    return this.#part.isStopping
  }

  get acksDurably(): boolean {
    return this.#part.acksDurably
  }

  get otherLogs(): Host['otherLogs'] {
    return this.#part.otherLogs
  }

  get reusedIds(): Host['reusedIds'] {
    return this.#part.reusedIds
  }

  channelUnsaved(channel: ChannelLog): void {
    this.#part.channelUnsaved(channel)
  }

  filterHistoryChanged(): void {
    this.#part.filterHistoryChanged()
  }

  channelAwaitsSave(channel: ChannelLog): void {
    this.#part.channelAwaitsSave(channel)
  }

  saveResponses(channel: ChannelLog, done: (isSaved: boolean) => void): void {
    this.#part.saveResponses(channel, done)
  }

  saveNow(channel: ChannelLog): void {
    this.#part.saveNow(channel)
  }

  deadTopic(channel: ChannelLog): ReturnType<Host['deadTopic']> {
    return this.#part.deadTopic(channel)
  }

  cancelStopped(channel: ChannelLog, sequence: number): void {
    this.#part.cancelStopped(channel, sequence)
  }

  judgeChildren(...given: Parameters<Host['judgeChildren']>): ReturnType<Host['judgeChildren']> {
    return this.#part.judgeChildren(...given)
  }

  recordLog(channel: ChannelLog): ReturnType<Host['recordLog']> {
    return this.#part.recordLog(channel)
  }
}
