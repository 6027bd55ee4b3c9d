import { Interruptions } from '../leases/interruptions.ts'
import type { SavedChannel } from '../../checkpoint/format/contents.ts'
import type { SavedLeases } from '../../checkpoint/format/leases.ts'
import type { SaveState } from '../../checkpoint/save-state.ts'
import { Snapshot } from '../../checkpoint/snapshot.ts'
import type { Clock } from '../../time/clock.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { ChannelValues } from '../../settings/table.ts'
import type { ChannelLimits } from '../host.ts'
import type { Leases } from '../leases/leases.ts'
import { countsInterruptions } from '../responses/failures.ts'
import type { ChannelState } from '../state.ts'
import { DEFERRED, WAITING } from '../../window/cells.ts'
import { SequenceSet } from '../../window/sequence-set.ts'

/**
 * After the crash of a process that runs its own jobs, the deliveries of this many turns are saved
 * before they are sent. A job that caused the crash is among the first to run again.
 */
const SAVES_AFTER_CRASH = 1_000

/**
 * The channel's own fields that a checkpoint stores, and those that decide whether the channel has
 * checkpoints.
 */
interface SavingLog {
  epoch: number
  readonly channel: { isPaused: boolean }
  readonly isPaused: boolean
  readonly isEphemeral: boolean
  readonly isExiting: boolean
  readonly saves: SaveState
  readonly settings: ChannelValues
  readonly leases: Leases
  readonly leasedCount: number
  readonly runs: { stop(sequence: number): void }
}

/**
 * Converts between a channel's state and its checkpoint, and knows whether the last checkpoint is
 * current.
 */
export class Checkpoints {
  /** Whether the channel has changed since its last checkpoint. Cleared by the saver. */
  isUnsaved = false
  readonly #channelLog: SavingLog
  readonly #state: ChannelState
  readonly #clock: Clock
  readonly hasLocalHolders: boolean
  readonly #onUnsaved: () => void
  #savesAtOnce = 0

  /** @param onUnsaved called for the first change after each checkpoint. */
  constructor(
    channelLog: SavingLog,
    state: ChannelState,
    { clock, limits }: { clock: Clock; limits: ChannelLimits },
    onUnsaved: () => void,
  ) {
    this.#channelLog = channelLog
    this.#state = state
    this.#clock = clock
    this.hasLocalHolders = limits.hasLocalHolders === true
    this.#onUnsaved = onUnsaved
  }

  /**
   * Schedules a checkpoint. An ephemeral topic writes none, but uses the occasion to free the
   * consumed messages.
   */
  markChanged(): void {
    if (this.isUnsaved) return
    this.isUnsaved = true
    this.#onUnsaved()
  }

  /**
   * Calls back once a checkpoint started after this call is written, or immediately if the channel
   * has no checkpoints.
   */
  onceSaved(saved: () => void): void {
    const { isExiting, isEphemeral, saves } = this.#channelLog
    if (isExiting || isEphemeral || this.#state.log.isEphemeral) {
      saved()
      return
    }
    saves.waiters.add(saved)
    this.markChanged()
  }

  /**
   * Like {@link onceSaved}, for an operation that is confirmed to a client. With
   * the level `synced`, that checkpoint survives a power cut.
   */
  onceDurable(saved: () => void): void {
    const { saves } = this.#channelLog
    saves.confirmedEnd = this.#state.log.endSequence
    saves.durableWaits += 1
    this.onceSaved(() => {
      saves.durableWaits -= 1
      saved()
    })
  }

  /** Called when the channel is opened after a crash, and before a suspect starts. */
  expectCrash(): void {
    if (this.hasLocalHolders) this.#savesAtOnce = SAVES_AFTER_CRASH
  }

  /**
   * Whether the deliveries of this turn must be saved before they are sent. Otherwise a job that
   * ends the process within a second would never be charged an attempt.
   *
   * @param hasSuspect whether a suspect is being isolated, which may take any number of turns.
   */
  mustSaveNow(hasSuspect: boolean): boolean {
    if (this.#savesAtOnce === 0 || !this.isUnsaved || this.#state.messages.leases === undefined)
      return false
    if (!hasSuspect) this.#savesAtOnce -= 1
    return true
  }

  /**
   * An estimate of how many entries a checkpoint has. Messages in flight do not count, since they
   * are mostly consecutive and stored as ranges.
   */
  get listedCount(): number {
    const { window, messages } = this.#state
    const { unsettled, held, droppedAhead, cursor } = window
    return unsettled - messages.inFlightCount + held.count + droppedAhead.countIn(cursor, Infinity)
  }

  /** The offset that converts a time on the broker's clock to a due time in Unix ms. */
  get wallOffsetMs(): number {
    return this.#state.dueTimes.offsetMs()
  }

  snapshot(): Snapshot {
    const { window, deferral, messages } = this.#state
    // The snapshot leaves out the messages that have ended, so their finished records must be
    // written first.
    messages.recorder?.flushForCheckpoint()
    const { isPaused, epoch, leasedCount } = this.#channelLog
    const { cursor } = window
    const offsetMs = this.wallOffsetMs
    const writtenMs = Math.floor(this.#clock.now() + offsetMs)
    const hasStops = (messages.runs?.stopped.size ?? 0) > 0
    const hasLeases = leasedCount > 0 || messages.interruptions !== undefined || hasStops
    const leases = hasLeases && {
      leases: this.#channelLog.leases.save(this.#savesAtOnce > 0),
    }
    const absorbed = deferral.absorbedSequence
    const position = { cursor, absorbed, isPaused, epoch, writtenMs, ...leases }
    return new Snapshot(
      window,
      position,
      offsetMs,
      countsInterruptions(this.#channelLog.settings),
      this.#keepsPastDueTimes,
    )
  }

  /**
   * Whether a checkpoint keeps due times that have passed. With `order_by`, a promoted message's
   * place within its key depends on when it came due, which the log does not record.
   */
  get #keepsPastDueTimes(): boolean {
    return this.#channelLog.settings.orderBy !== 'off'
  }

  /**
   * Resumes from a checkpoint. Messages that were in flight are queued again, unless leased. The log
   * must have resumed, so that the messages that it has lost at its end are holes.
   */
  restore(saved: SavedChannel, hasCrashed = false): void {
    const { log, window, messages, deferral, dueTimes, redelivery } = this.#state
    this.#channelLog.channel.isPaused = saved.isPaused
    this.#channelLog.saves.isPaused = saved.isPaused
    this.#channelLog.epoch = saved.epoch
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
    // After a clean stop, ignore the leases of holders that ran in the last process. Those holders
    // are gone, and the stop was not their jobs' fault.
    const leases = this.hasLocalHolders && !hasCrashed ? undefined : saved.leases
    const leased = leasedIn(leases)
    const stillLeased = new SequenceSet()
    const waiting = new SequenceSet()
    saved.forEach((sequence, dueMs, attempts, wasDelivered) => {
      if (sequence < firstSequence || !log.exists(sequence)) return
      if (leased.has(sequence)) {
        stillLeased.add(sequence)
        return
      }
      messages.add(sequence, dueMs > nowMs ? DEFERRED : WAITING, attempts, wasDelivered)
      if (dueMs > nowMs) dueTimes.defer(sequence, dueMs, offsetMs)
      else waiting.add(sequence)
      if (dueMs > 0 && dueMs <= nowMs && !wasDelivered && this.#keepsPastDueTimes)
        messages.cameDueAt(sequence, dueMs - offsetMs)
    })
    redelivery.pushAllFirst(waiting)
    const interrupted = (saved.leases?.interruptions ?? []).filter(
      ({ sequence }) => sequence >= firstSequence && log.exists(sequence),
    )
    if (interrupted.length > 0) messages.interruptions = Interruptions.restore(interrupted)
    if (leases !== undefined)
      this.#channelLog.leases.restore(leases, (sequence) => stillLeased.delete(sequence))
    for (const sequence of saved.leases?.stopped ?? [])
      if (sequence >= firstSequence && log.exists(sequence)) this.#channelLog.runs.stop(sequence)
    if (leases !== undefined && this.hasLocalHolders) this.#channelLog.leases.failRestored(leases)
  }
}

function leasedIn(leases: SavedLeases | undefined): SequenceSet {
  const leased = new SequenceSet()
  for (const { runs } of leases?.holders ?? []) {
    for (const { from, count } of runs) leased.addRange(from, from + count)
  }
  return leased
}

/**
 * When a checkpoint was written. If it lacks that time, the publish time of
 * the newest message is the best substitute.
 */
function writtenMsOf(saved: SavedChannel, log: TopicLog): number {
  if (saved.writtenMs !== undefined) return saved.writtenMs
  let hasDueTimes = false
  saved.forEach((_, dueMs) => (hasDueTimes ||= dueMs > 0))
  const newestMs = hasDueTimes ? ([...log.segmentsBelow(Infinity)].at(-1)?.newestMs() ?? 0) : 0
  return newestMs < Infinity ? newestMs : 0
}
