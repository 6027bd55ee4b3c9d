import type { OnDefect } from '../base/assert.ts'
import type { Clock } from '../time/clock.ts'
import type { LogContext } from '../log/context.ts'
import { TimeSlicer } from '../time/time-slicer.ts'
import type { Ballast } from './ballast.ts'
import type { CompactedPart } from './compacted-part.ts'
import { runInBackground, runNow, type Task } from './task.ts'
import { TopicCompaction } from './topic-compaction.ts'

const INTERVAL_MS = 1_000
/** Reclaiming starts on no further segment once it has blocked the event loop for this long. */
const MAX_RECLAIM_MS = 1_000

interface Running {
  readonly topic: CompactedPart
  /** Undefined once the pass is cancelled. */
  task: Task<void> | undefined
}

/**
 * Compacts the logs of a broker and of its mounted data paths. Each round visits the topics that have
 * changed, one at a time.
 */
export class Compactor {
  /** Undefined until the disk reserve has measured the volume. */
  ballast: Ballast | undefined
  readonly #clock: Clock
  readonly #onDefect: OnDefect
  readonly #slicer: TimeSlicer
  readonly #topics = new Map<CompactedPart, TopicCompaction>()
  readonly #due = new Set<CompactedPart>()
  #running: Running | undefined
  /** Defined from the moment a round is scheduled until it ends. */
  #cancelTimer: (() => void) | undefined

  constructor(clock: Clock, onDefect: OnDefect) {
    this.#clock = clock
    this.#onDefect = onDefect
    this.#slicer = new TimeSlicer(clock)
  }

  /** All open topics that have files. */
  get topics(): CompactedPart[] {
    return [...this.#topics.keys()]
  }

  add(topic: CompactedPart, context: LogContext): void {
    this.#topics.set(topic, new TopicCompaction(topic, context))
    this.changed(topic)
  }

  /** Schedules a pass over a topic that may need fewer messages than before. */
  changed(topic: CompactedPart): void {
    if (this.#topics.get(topic)?.isWorthAPass !== true) return
    this.#due.add(topic)
    this.#schedule()
  }

  /** Stops compacting a topic. Must be called before its log is closed. */
  remove(topic: CompactedPart): void {
    this.#topics.delete(topic)
    this.#due.delete(topic)
    if (this.#running?.topic === topic) this.#cancel()
    if (this.#due.size > 0 || this.#running !== undefined) return
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }

  /** Frees about `wantedBytes` if it can, largest topics first. Blocks the event loop. */
  reclaim(wantedBytes: number): void {
    this.#cancel()
    const endMs = this.#clock.now() + MAX_RECLAIM_MS
    let leftBytes = wantedBytes
    const bySize = this.topics.map((topic) => ({ topic, bytes: topic.log.diskBytes }))
    for (const { topic, bytes } of bySize.toSorted((a, b) => b.bytes - a.bytes)) {
      const goalBytes = bytes - leftBytes
      const isEnough = (): boolean => topic.log.diskBytes <= goalBytes || this.#clock.now() > endMs
      if (isEnough()) return
      runNow(this.#topics.get(topic)!.reclaim(isEnough, this.ballast))
      leftBytes = topic.log.diskBytes - goalBytes
      this.changed(topic)
    }
  }

  /** Closes the sealed segments' files. XFS keeps space allocated beyond an open file's end. */
  closeSealed(): void {
    for (const compaction of this.#topics.values()) compaction.closeSealed()
  }

  /** Whether a pass is running. {@link reclaim} cancels it, which frees its draft. */
  get hasTask(): boolean {
    return this.#running?.task !== undefined
  }

  #cancel(): void {
    if (this.#running?.task === undefined) return
    this.#running.task.return()
    this.#running.task = undefined
    this.changed(this.#running.topic)
  }

  #schedule(): void {
    this.#cancelTimer ??= this.#clock.after(INTERVAL_MS, () =>
      this.#runNext([...this.#due].toReversed()),
    )
  }

  #runNext(round: CompactedPart[]): void {
    let topic = round.pop()
    while (topic !== undefined && !this.#due.delete(topic)) topic = round.pop()
    if (topic === undefined) {
      this.#running = undefined
      this.#cancelTimer = undefined
      if (this.#due.size > 0) this.#schedule()
      return
    }
    const compaction = this.#topics.get(topic)!
    const task = compaction.pass()
    const running: Running = { topic, task }
    this.#running = running
    runInBackground(task, this.#slicer, (error) => {
      if (compaction.isWaiting) this.changed(running.topic)
      this.#runNext(round)
      // A cancelled task cannot handle the failure of its last call.
      if (error !== undefined && running.task !== undefined) this.#onDefect(error)
    })
  }
}
