import { type OnDefect, rethrow } from '../assert.ts'
import type { Clock } from '../clock.ts'
import type { CheckpointedChannel } from '../channel/interfaces.ts'
import type { TopicSaver } from './topic-saver.ts'
import type { Steps } from '../steps.ts'
import { TimeSlicer } from '../time-slicer.ts'

interface CheckpointedPart {
  readonly isExiting: boolean
  readonly saver: TopicSaver
  deleteUnneeded(): void
}

const INTERVAL_MS = 1_000
/**
 * The minimum delay until a channel's next checkpoint, per step of its last one. A step is a fraction of a millisecond
 * of work. Steps are counted rather than timed: otherwise a slow disk would delay a small channel's checkpoints for
 * seconds, and a crash would redeliver everything finished in that time.
 */
const DELAY_MS_PER_STEP = 4

/**
 * Writes checkpoints of the channels that have changed, in rounds about a second apart. A channel with many unsettled
 * messages skips rounds. The work is spread out, so that deliveries never wait long, and channels that do not change
 * cost nothing.
 */
export class Checkpointer {
  readonly #clock: Clock
  readonly #onDefect: OnDefect
  readonly #unsaved = new Map<CheckpointedChannel, CheckpointedPart>()
  /** The channels still to be saved in this round. */
  readonly #round = new Map<CheckpointedChannel, CheckpointedPart>()
  readonly #slicer: TimeSlicer
  #isInRound = false
  #cancel: (() => void) | undefined

  constructor(clock: Clock, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#onDefect = onDefect
    this.#slicer = TimeSlicer.paced(clock)
  }

  add(topic: CheckpointedPart, channel: CheckpointedChannel): void {
    this.#unsaved.set(channel, topic)
    if (!this.#isInRound) this.#later(INTERVAL_MS)
  }

  /** Like {@link add}, for a channel that is waiting for its checkpoint. Starts the next round immediately. */
  saveAtOnce(topic: CheckpointedPart, channel: CheckpointedChannel): void {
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
  }

  close(): void {
    this.#slicer.stop()
    this.#cancel?.()
    this.#unsaved.clear()
    this.#round.clear()
  }

  #later(ms: number): void {
    if (this.#cancel !== undefined || this.#slicer.isStopped) return
    this.#cancel = this.#clock.after(ms, () => {
      this.#cancel = undefined
      this.#run()
    })
  }

  /** An exception ends the round. The remaining channels are saved in the next one. */
  #run(): void {
    const endRound = (): void => {
      this.#isInRound = false
      if (this.#unsaved.size + this.#round.size > 0) this.#later(INTERVAL_MS)
    }
    this.#isInRound = true
    this.#slicer.start(this.#saveAll(this.#clock.now()), endRound, (error) => {
      endRound()
      if (!this.#slicer.isStopped) this.#onDefect(error)
    })
  }

  *#saveAll(now: number): Steps<void> {
    for (const [channel, topic] of this.#unsaved) {
      if (channel.saves.nextMs > now) continue
      this.#unsaved.delete(channel)
      this.#round.set(channel, topic)
    }
    for (const [channel, topic] of this.#round) {
      this.#round.delete(channel)
      yield* this.#save(channel, topic)
      yield
    }
  }

  *#save(channel: CheckpointedChannel, topic: CheckpointedPart): Steps<void> {
    let steps = 0
    for (const _ of topic.saver.saveChannelInSteps(channel)) {
      steps += 1
      yield
    }
    channel.saves.nextMs = this.#clock.now() + steps * DELAY_MS_PER_STEP
    if (!topic.isExiting) topic.deleteUnneeded()
  }
}
