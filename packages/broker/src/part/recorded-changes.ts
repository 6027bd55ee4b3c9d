// With `track_ids`, opening a log repeats the cancellations and promotions whose records it finds. So the
// record alone makes such a change durable, and the records of a turn share one write. That takes two rules:
//
// - No checkpoint is written before a cancellation's record. A crash would otherwise leave the message
//   cancelled in some channels only, or its id taken. If the record is late or lost, `topic.json` takes
//   its place.
// - A record stays in the log until every channel has saved the change.

import type { ChannelLog } from '../channel/channel-log.ts'
import type { Pin } from '../channel/dead/dead-letters.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Moves } from '../storage/moves.ts'
import type { Removals } from './removals.ts'

interface RecordingPart {
  readonly log: TopicLog
  readonly moves: Moves
  readonly removals: Removals
  readonly pins: Set<Pin>
  readonly isExiting: boolean
  readonly saver: { syncChannel(channel: ChannelLog, done: (error: Error | null) => void): void }
  readonly intake: { readonly syncsAcks: boolean }
}

interface Cancellation {
  readonly sequence: number
  readonly record: number
  readonly channels: readonly ChannelLog[]
}

/** The changes to one log that rely on their records, until the channels' checkpoints contain them. */
export class RecordedChanges {
  readonly #part: RecordingPart
  #unwritten: Cancellation[] = []
  /**
   * For each channel, the pin that keeps records in the log until the channel's next checkpoint.
   * `next` is the first record that this checkpoint may not cover, and is pinned afterwards.
   */
  readonly #pins = new Map<ChannelLog, Pin & { next?: number }>()

  constructor(part: RecordingPart) {
    this.#part = part
  }

  /** Call when the record has been appended, and the channels have dropped the message. */
  addCancellation(cancellation: Cancellation): void {
    this.#unwritten.push(cancellation)
  }

  /**
   * Applies the two rules at the top of this file to the new cancellations. Must be called after
   * each commit, and before each checkpoint is written.
   */
  flush(): void {
    if (this.#unwritten.length === 0) return
    const { log, moves, removals, intake } = this.#part
    const all = this.#unwritten
    this.#unwritten = []
    for (const { sequence, record, channels } of all) {
      if (record >= log.committedSequence || !log.exists(record)) {
        removals.free([[sequence, sequence + 1]])
        removals.cancelledIn(channels, sequence)
        continue
      }
      if (intake.syncsAcks) moves.add(sequence, log, record)
      removals.omit(sequence)
      for (const channel of channels) this.keepUntilSaved(channel, record)
    }
  }

  /** Keeps a record in the log until a checkpoint that begins after this call is durable. */
  keepUntilSaved(channel: ChannelLog, record: number): void {
    const earlier = this.#pins.get(channel)
    if (earlier !== undefined) {
      earlier.next ??= record
      return
    }
    const { pins } = this.#part
    const pin: Pin & { next?: number } = { from: record }
    pins.add(pin)
    this.#pins.set(channel, pin)
    this.onceSynced(channel, () => {
      pins.delete(pin)
      this.#pins.delete(channel)
      if (pin.next !== undefined) this.keepUntilSaved(channel, pin.next)
    })
  }

  /**
   * Calls back once a checkpoint that begins after this call is durable. Nobody waits for that, so
   * unlike `Checkpoints.onceDurable` it does not make a save of responses block for its sync.
   */
  onceSynced(channel: ChannelLog, synced: () => void): void {
    const { log, saver } = this.#part
    const { saves, checkpoints } = channel
    // From now on every other kind of save syncs what it writes.
    saves.confirmedEnd = log.endSequence
    checkpoints.onceSaved(() => {
      if (!saves.hasSavedResponses || channel.isExiting) return synced()
      saver.syncChannel(channel, (error) => {
        if (error === null || this.#part.isExiting) synced()
        else this.onceSynced(channel, synced)
      })
    })
  }
}
