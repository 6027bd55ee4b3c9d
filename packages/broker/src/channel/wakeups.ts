// Hot: the checks run for every slice that is delivered.

// The parts of a channel that read from disk. Each waits separately, so a slow read for one does not stop the others.
export const FOR_CURSOR = 1
export const FOR_REDELIVERY = 2
export const FOR_DEAD_LETTER = 4
export const FOR_DEFERRED_SCAN = 8
export const FOR_INDEX = 16
export const FOR_KEYED_DELIVERY = 32
export const FOR_SIZES = 64
export const FOR_RECHECK = 128
export const FOR_HELD = 256

/**
 * Knows why a channel is waiting, and runs it again.
 *
 * A channel works only in `ChannelLog.dispatch`. A component that stops with work left over must say why, in one of the ways
 * below, and is then certain to run again. No component keeps or clears a flag of its own.
 */
export class Wakeups {
  readonly #schedule: () => void
  #diskReaders = 0
  #hasCursorYielded = false
  #isWaitingForTimer = false

  /** @param schedule adds the channel to the next turn, unless it is there already. */
  constructor(schedule: () => void) {
    this.#schedule = schedule
  }

  /** There is new work, or a component has used up its share of this turn. */
  requestTurn(): void {
    this.#schedule()
  }

  /**
   * The cursor has skipped as many messages as a turn allows. It stays where it is until the next
   * one.
   */
  yieldCursor(): void {
    this.#hasCursorYielded = true
    this.#schedule()
  }

  /** The cursor waits for dead letters. Each requests a turn when it is stored. */
  restCursor(): void {
    this.#hasCursorYielded = true
  }

  get mayMoveCursor(): boolean {
    return !this.#hasCursorYielded && (this.#diskReaders & FOR_CURSOR) === 0
  }

  /** Call it before requesting the read, since the log may answer at once. */
  waitForDisk(reader: number): void {
    this.#diskReaders |= reader
  }

  isWaitingForDisk(reader: number): boolean {
    return (this.#diskReaders & reader) !== 0
  }

  /** Waits for the channel's next due time, even if that message has been removed by then. */
  waitForTimer(): void {
    this.#isWaitingForTimer = true
  }

  onTurn(): void {
    this.#hasCursorYielded = false
  }

  /**
   * The log has finished a read, or may retry one. It does not say which, so every reader looks
   * again.
   */
  onDiskRead(): void {
    this.#diskReaders = 0
    this.#schedule()
  }

  onTimer(): void {
    if (!this.#isWaitingForTimer) return
    this.#isWaitingForTimer = false
    this.#schedule()
  }
}
