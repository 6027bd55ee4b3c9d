import { type OnDefect, rethrow } from '../assert.ts'
import type { Clock } from '../clock.ts'
import type { Channel } from '../channel/channel.ts'
import type { TopicSaver } from './topic-saver.ts'
import type { Steps } from '../steps.ts'

interface CheckpointedPart {
  readonly isExiting: boolean
  readonly saver: TopicSaver
  deleteUnneeded(): void
}

const INTERVAL_MS = 1_000
/** Checkpoints are written for about this long, then the event loop gets a pause. */
const STRETCH_MS = 4
const PAUSE_MS = 10
/**
 * How long a channel rests for each step that its checkpoint took; a step is a fraction of a millisecond of work.
 * Steps are counted rather than timed. Otherwise a slow disk would keep a small channel from being saved for seconds,
 * and after a kill everything finished in them would come again.
 */
const REST_MS_A_STEP = 4

/**
 * Writes checkpoints of the channels that have changed, in rounds about a second apart. A channel with many unsettled
 * messages skips rounds. The work is spread out, so that deliveries never wait long, and channels that do not change
 * cost nothing.
 */
export class Checkpointer {
  readonly #clock: Clock
  readonly #onDefect: OnDefect
  readonly #unsaved = new Map<Channel, CheckpointedPart>()
  /** The channels still to be saved in this round. */
  readonly #round = new Map<Channel, CheckpointedPart>()
  #steps: Steps<void> | undefined
  #cancel: (() => void) | undefined
  #isClosed = false

  constructor(clock: Clock, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#onDefect = onDefect
  }

  add(topic: CheckpointedPart, channel: Channel): void {
    this.#unsaved.set(channel, topic)
    if (this.#steps === undefined) this.#later(INTERVAL_MS)
  }

  /** The same for a channel that waits for its checkpoint. The next round begins at once. */
  hurry(topic: CheckpointedPart, channel: Channel): void {
    channel.nextSaveMs = 0
    if (this.#steps !== undefined) {
      this.#round.set(channel, topic)
      return
    }
    this.#unsaved.set(channel, topic)
    this.#cancel?.()
    this.#cancel = undefined
    this.#later(0)
  }

  drop(channel: Channel): void {
    this.#unsaved.delete(channel)
    this.#round.delete(channel)
  }

  close(): void {
    this.#isClosed = true
    this.#cancel?.()
    this.#steps?.return()
    this.#unsaved.clear()
    this.#round.clear()
  }

  #later(ms: number): void {
    if (this.#cancel !== undefined || this.#isClosed) return
    this.#cancel = this.#clock.after(ms, () => {
      this.#cancel = undefined
      this.#run()
    })
  }

  /** Works on the round for a few milliseconds. */
  #run(): void {
    const start = this.#clock.now()
    this.#steps ??= this.#saveAll(start)
    let isDone: boolean
    do {
      isDone = this.#isDoneAfterStep(this.#steps)
    } while (!isDone && this.#clock.now() - start <= STRETCH_MS)
    if (!isDone) {
      this.#later(PAUSE_MS)
      return
    }
    this.#steps = undefined
    if (this.#unsaved.size + this.#round.size > 0) this.#later(INTERVAL_MS)
  }

  /** A defect ends the round. The channels after it are saved in the next. */
  #isDoneAfterStep(steps: Steps<void>): boolean {
    try {
      return steps.next().done === true
    } catch (error) {
      this.#onDefect(error)
      return true
    }
  }

  *#saveAll(now: number): Steps<void> {
    for (const [channel, topic] of this.#unsaved) {
      if (channel.nextSaveMs > now) continue
      this.#unsaved.delete(channel)
      this.#round.set(channel, topic)
    }
    for (const [channel, topic] of this.#round) {
      this.#round.delete(channel)
      yield* this.#save(channel, topic)
      yield
    }
  }

  *#save(channel: Channel, topic: CheckpointedPart): Steps<void> {
    let steps = 0
    for (const _ of topic.saver.saveChannelInSteps(channel)) {
      steps += 1
      yield
    }
    channel.nextSaveMs = this.#clock.now() + steps * REST_MS_A_STEP
    if (!topic.isExiting) topic.deleteUnneeded()
  }
}
