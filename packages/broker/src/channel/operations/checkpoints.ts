import type { SavedChannel } from '../../checkpoint/format/contents.ts'
import type { SaveState } from '../../checkpoint/save-state.ts'
import { Snapshot } from '../../checkpoint/snapshot.ts'
import type { Clock } from '../../clock.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { ChannelValues } from '../../settings/table.ts'
import { countsInterruptions } from '../responses/failures.ts'
import type { ChannelState } from '../state.ts'
import { DEFERRED, WAITING } from '../window/cells.ts'
import { SequenceSet } from '../window/sequence-set.ts'

/** What a checkpoint stores of the channel itself, and whether it needs one. */
interface SavingChannel {
  epoch: number
  isPaused: boolean
  readonly isEphemeral: boolean
  readonly isExiting: boolean
  readonly saves: SaveState
  readonly settings: ChannelValues
}

/** Converts between a channel's state and its checkpoint, and knows whether the last one is current. */
export class Checkpoints {
  /** Whether the channel has changed since its last checkpoint. Cleared by the saver. */
  isUnsaved = false
  readonly #channel: SavingChannel
  readonly #state: ChannelState
  readonly #clock: Clock
  readonly #onUnsaved: () => void

  /** @param onUnsaved called for the first change after each checkpoint. */
  constructor(channel: SavingChannel, state: ChannelState, clock: Clock, onUnsaved: () => void) {
    this.#channel = channel
    this.#state = state
    this.#clock = clock
    this.#onUnsaved = onUnsaved
  }

  /** Schedules a checkpoint. In an ephemeral topic that only frees the consumed messages. */
  markChanged(): void {
    if (this.isUnsaved) return
    this.isUnsaved = true
    this.#onUnsaved()
  }

  /** Calls back once a checkpoint started after this call is written, or immediately if the channel has no checkpoints. */
  onceSaved(saved: () => void): void {
    const { isExiting, isEphemeral, saves } = this.#channel
    if (isExiting || isEphemeral || this.#state.log.isEphemeral) {
      saved()
      return
    }
    saves.waiters.add(saved)
    this.markChanged()
  }

  /** Like {@link onceSaved}, for an operation that is confirmed to a client. With `--ack-after=fsync` it survives a power cut. */
  onceDurable(saved: () => void): void {
    this.#channel.saves.confirmedEnd = this.#state.log.endSequence
    this.onceSaved(saved)
  }

  /** About how many entries a checkpoint has. Messages in flight do not count, since they are mostly consecutive. */
  get listedCount(): number {
    const { window, messages } = this.#state
    const { unsettled, held, droppedAhead, cursor } = window
    return unsettled - messages.inFlightCount + held.count + droppedAhead.countIn(cursor, Infinity)
  }

  /** To add to a time on the broker's clock to get a due time in Unix ms. */
  get wallOffsetMs(): number {
    return this.#state.dueTimes.offsetMs()
  }

  snapshot(): Snapshot {
    const { window, deferral } = this.#state
    const { isPaused, epoch } = this.#channel
    const { cursor } = window
    const offsetMs = this.wallOffsetMs
    const writtenMs = Math.floor(this.#clock.now() + offsetMs)
    const position = { cursor, absorbed: deferral.absorbedSequence, isPaused, epoch, writtenMs }
    return new Snapshot(window, position, offsetMs, countsInterruptions(this.#channel.settings))
  }

  /** Resumes from a checkpoint. Messages that were in flight are queued for redelivery. */
  restore(saved: SavedChannel): void {
    const { log, window, messages, deferral, dueTimes, redelivery } = this.#state
    this.#channel.isPaused = saved.isPaused
    this.#channel.saves.isPaused = saved.isPaused
    this.#channel.epoch = saved.epoch
    messages.reset(saved.cursor)
    deferral.absorbedSequence = saved.absorbed
    // Skip messages that no longer exist, which count as holes. A crash may have truncated the log.
    for (const [from, to] of saved.dropped.ranges()) {
      window.droppedAhead.addSorted([...log.holes.outside(from, Math.min(to, log.endSequence))])
    }
    // A message whose segment has been deleted was settled after the checkpoint.
    const { firstSequence } = log
    for (const [from, to] of saved.held.slice(firstSequence).ranges()) {
      for (const range of log.holes.outside(from, to)) messages.addHeld(...range)
    }
    const offsetMs = dueTimes.offsetFor(writtenMsOf(saved, log))
    const nowMs = this.#clock.now() + offsetMs
    const waiting = new SequenceSet()
    saved.forEach((sequence, dueMs, attempts, wasDelivered) => {
      if (sequence < firstSequence || !log.exists(sequence)) return
      messages.add(sequence, dueMs > nowMs ? DEFERRED : WAITING, attempts, wasDelivered)
      if (dueMs > nowMs) dueTimes.defer(sequence, dueMs, offsetMs)
      else waiting.add(sequence)
    })
    redelivery.pushAllFirst(waiting)
  }
}

/** Earlier releases did not store the time. The publish time of the newest message is the best substitute. */
function writtenMsOf(saved: SavedChannel, log: TopicLog): number {
  if (saved.writtenMs !== undefined) return saved.writtenMs
  let hasDueTimes = false
  saved.forEach((_, dueMs) => (hasDueTimes ||= dueMs > 0))
  const newestMs = hasDueTimes ? ([...log.segmentsBelow(Infinity)].at(-1)?.newestMs() ?? 0) : 0
  return newestMs < Infinity ? newestMs : 0
}
