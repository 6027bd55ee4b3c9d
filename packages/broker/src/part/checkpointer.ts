import { type OnDefect, rethrow } from '../base/assert.ts'
import type { Clock } from '../time/clock.ts'
import type { CheckpointedChannel } from '../channel/interfaces.ts'
import type { TopicSaver } from './topic-saver.ts'
import { MANY_CHANNELS } from '../storage/deleted-channels.ts'
import type { Steps } from '../base/steps.ts'
import { TimeSlicer } from '../time/time-slicer.ts'

interface CheckpointedPart {
  readonly isExiting: boolean
  readonly saver: TopicSaver
  readonly channels: { readonly size: number }
  deleteUnneeded(): void
}

/** A checkpoint that is being written. */
interface Save {
  readonly topic: CheckpointedPart
  readonly steps: Steps<void>
  stepCount: number
  isPaused: boolean
  /** Whether another checkpoint was requested with `saveAtOnce` meanwhile. */
  isOutdated: boolean
}

/** The time between two rounds. */
const INTERVAL_MS = 1_000
/**
 * Limits the share of time that one channel's checkpoints take. A checkpoint is written in steps of
 * a fraction of a millisecond each, and every step postpones the channel's next checkpoint by this
 * much.
 *
 * The delay depends on the number of steps, not on their duration. Otherwise a slow disk would
 * postpone the checkpoints of a small channel for seconds, and a crash would redeliver every
 * message that was finished in that time.
 */
const DELAY_MS_PER_STEP = 4

/**
 * Writes checkpoints of the channels that have changed, in rounds about a second apart. A round runs in
 * short time slices, so that deliveries never wait long. A channel with many unsettled messages skips
 * rounds, and a channel that does not change costs nothing.
 *
 * A checkpoint may have to pause until the successors of moved messages are synced (`storage/moves.ts`).
 * The round then goes on with the other channels.
 */
export class Checkpointer {
  readonly #clock: Clock
  readonly #onDefect: OnDefect
  /** The channels that have changed, and wait for a later round. */
  readonly #unsaved = new Map<CheckpointedChannel, CheckpointedPart>()
  /** The channels still to be saved in this round. */
  readonly #round = new Map<CheckpointedChannel, CheckpointedPart>()
  /** The checkpoints that have paused and not continued yet. */
  readonly #paused = new Map<CheckpointedChannel, Save>()
  /** The parts that wait for {@link cleanUp}, each with the function that cancels its timer. */
  readonly #cleanups = new Map<CheckpointedPart, () => void>()
  readonly #slicer: TimeSlicer
  #isInRound = false
  #cancel: (() => void) | undefined

  constructor(clock: Clock, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#onDefect = onDefect
    this.#slicer = TimeSlicer.paced(clock)
  }

  /** Schedules a checkpoint of a channel that has changed. */
  add(topic: CheckpointedPart, channel: CheckpointedChannel): void {
    this.#unsaved.set(channel, topic)
    if (!this.#isInRound) this.#later(INTERVAL_MS)
  }

  /**
   * Schedules a checkpoint that an operation is waiting for. The checkpoint joins the current
   * round, or starts a round.
   */
  saveAtOnce(topic: CheckpointedPart, channel: CheckpointedChannel): void {
    const paused = this.#paused.get(channel)
    if (paused === undefined) this.#enqueue(topic, channel)
    else paused.isOutdated = true
  }

  #enqueue(topic: CheckpointedPart, channel: CheckpointedChannel): void {
    channel.saves.nextMs = 0
    if (this.#isInRound) {
      this.#round.set(channel, topic)
      return
    }
    this.#unsaved.set(channel, topic)
    this.#cancel?.()
    this.#cancel = undefined
    this.#later(0)
  }

  drop(channel: CheckpointedChannel): void {
    this.#unsaved.delete(channel)
    this.#round.delete(channel)
    this.#paused.get(channel)?.steps.return()
    this.#paused.delete(channel)
  }

  /**
   * Deletes the messages that a channel's checkpoint or deletion has freed. Finding those messages
   * means going through all channels, so a part with many channels does so at most once per
   * interval.
   */
  cleanUp(topic: CheckpointedPart): void {
    if (topic.channels.size <= MANY_CHANNELS) {
      topic.deleteUnneeded()
    } else if (!this.#cleanups.has(topic) && !this.#slicer.isStopped) {
      const cancel = this.#clock.after(INTERVAL_MS, () => {
        this.#cleanups.delete(topic)
        if (!topic.isExiting) topic.deleteUnneeded()
      })
      this.#cleanups.set(topic, cancel)
    }
  }

  close(): void {
    for (const cancel of this.#cleanups.values()) cancel()
    this.#slicer.stop()
    this.#cancel?.()
    this.#unsaved.clear()
    this.#round.clear()
    for (const channel of this.#paused.keys()) this.drop(channel)
  }

  #later(ms: number): void {
    if (this.#cancel !== undefined || this.#slicer.isStopped) return
    this.#cancel = this.#clock.after(ms, () => {
      this.#cancel = undefined
      this.#takeDue(this.#clock.now())
      if (!this.#isInRound) this.#run()
    })
  }

  /** Runs a round. If a checkpoint throws, the remaining channels are saved in the next round. */
  #run(): void {
    const endRound = (): void => {
      this.#isInRound = false
      if (this.#unsaved.size + this.#round.size > 0) this.#later(INTERVAL_MS)
    }
    this.#isInRound = true
    this.#slicer.start(this.#saveRound(), endRound, (error) => {
      endRound()
      if (!this.#slicer.isStopped) this.#onDefect(error)
    })
  }

  /** Adds the changed channels whose delay has passed to the round. */
  #takeDue(now: number): void {
    for (const [channel, topic] of this.#unsaved) {
      if (channel.saves.nextMs > now || this.#paused.has(channel)) continue
      this.#unsaved.delete(channel)
      this.#round.set(channel, topic)
    }
  }

  *#saveRound(): Steps<void> {
    for (const [channel, topic] of this.#round) {
      this.#round.delete(channel)
      yield* this.#save(channel, topic)
      yield
    }
  }

  *#save(channel: CheckpointedChannel, topic: CheckpointedPart): Steps<void> {
    const save = this.#paused.get(channel) ?? {
      topic,
      steps: topic.saver.saveChannelInSteps(channel),
      stepCount: 0,
      isPaused: false,
      isOutdated: false,
    }
    this.#paused.delete(channel)
    try {
      while (save.steps.next().done !== true) {
        if (this.#pauseIfWaiting(channel, save)) return
        save.stepCount += 1
        yield
      }
    } finally {
      if (!save.isPaused) save.steps.return()
    }
    channel.saves.nextMs = this.#clock.now() + save.stepCount * DELAY_MS_PER_STEP
    if (save.isOutdated) this.#enqueue(topic, channel)
    if (!topic.isExiting) this.cleanUp(topic)
  }

  #pauseIfWaiting(channel: CheckpointedChannel, save: Save): boolean {
    const { pause } = channel.saves
    if (pause === undefined) return false
    save.isPaused = true
    this.#paused.set(channel, save)
    pause.onEnd = (): void => {
      if (this.#paused.get(channel) !== save) return
      save.isPaused = false
      this.#resume(channel, save.topic)
    }
    return true
  }

  /**
   * Continues a checkpoint after its pause. This does not start a full round, which would save all
   * other channels early.
   */
  #resume(channel: CheckpointedChannel, topic: CheckpointedPart): void {
    this.#round.set(channel, topic)
    if (this.#isInRound || this.#slicer.isStopped) return
    this.#isInRound = true
    this.#clock.soon(() => this.#run())
  }
}
