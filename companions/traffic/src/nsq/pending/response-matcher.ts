// Hot: every publish and every response.

import { PendingCommands } from './pending-commands.ts'
import type { CommandName } from '../command-names.ts'

/** After this many microseconds of silence, no command is outstanding. */
const IDLE_US = 1_000_000
/** A client that has not pipelined within this many commands is assumed never to. */
const PIPELINING_SAMPLE = 10

/**
 * Finds the command that a response belongs to. nsqd responds in order, but after missing bytes an unknown number of
 * earlier commands is still open. Until the next pause, each response is then paired with the oldest known command,
 * without a latency. That pairing is right from the first moment at which the client has no command open.
 */
export class ResponseMatcher {
  /** Callers use its columns by position. */
  readonly pending = new PendingCommands()
  #isInSync: boolean
  #isPipelined = false
  #commands = 0
  #maxPending = 0
  /** The time of the latest command or response; infinite if unknown. */
  #lastAt = Number.POSITIVE_INFINITY

  /** @param isWhole whether the connection was captured from its start */
  constructor(isWhole: boolean) {
    this.#isInSync = isWhole
  }

  /** Adds a command. Returns its position in `pending`, or -1. @param topic empty unless it names one */
  addCommand(command: CommandName, topic: string, at: number): number {
    const isPause = at - this.#lastAt > IDLE_US
    const alwaysWaits = this.#commands >= PIPELINING_SAMPLE && this.#maxPending === 1
    this.#lastAt = at
    if (!this.#isInSync && (isPause || alwaysWaits)) this.settle()
    const position = this.pending.push(command, topic, this.#isInSync ? at : Number.NaN)
    if (position === -1) this.lose()
    if (this.pending.size > 1) this.#isPipelined = true
    if (!this.#isInSync) return position
    this.#commands += 1
    this.#maxPending = Math.max(this.#maxPending, this.pending.size)
    return position
  }

  /** Whether the next response may belong to another command than the one it is paired with. */
  get isUncertain(): boolean {
    return !this.#isInSync && (this.#isPipelined || this.pending.size === 0)
  }

  /** Matches a response. Returns the position of its command, or -1 if that is unknown. */
  matchResponse(at: number): number {
    this.#lastAt = at
    return this.pending.shift()
  }

  /** Call it when no command can be outstanding. */
  settle(): void {
    this.pending.clear()
    this.#isInSync = true
  }

  /** Call it when commands or responses are missing. */
  lose(): void {
    this.pending.clear()
    this.#isInSync = false
    this.#lastAt = Number.POSITIVE_INFINITY
  }
}
