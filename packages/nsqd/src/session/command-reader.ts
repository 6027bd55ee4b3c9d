// Hot: splits everything that a connection sends into commands.

import { type Clock, READ_SHARE_MS, Switchover, type Reader, type Turn } from '@tsq/broker'
import { ReadBuffer } from '@tsq/daemon'
import { MAGIC_V2 } from '@tsq/protocol'

import { CLOSE, Input, NEED_MORE, PART, UPGRADE, WAIT } from './input.ts'

const MAGIC_BYTES = 4
const NO_BYTES = Buffer.alloc(0)
/**
 * How many commands run between two reads of the clock. Reading the clock costs about a tenth as
 * much as running a command.
 */
const CLOCK_CHECK_INTERVAL = 16
/** A read of up to this many bytes is handled at once, however much other connections send. */
const SHORT_BYTES = 8 * 1024

// The reasons to pause reading. They are bits, since several may apply at once.
/** The connection has used up its share of this turn. */
const SHARE_USED = 1
/** The current command waits for an auth server or the cluster. */
const COMMAND_WAITING = 2
/** The peer is not reading its responses. */
const PEER_STUCK = 4
/** The large commands of all connections have used up their memory. */
const MEMORY_SHORT = 8

/** Runs the commands and handles the reader's events. */
export interface Executor {
  /** The connection began with the protocol's magic. */
  onMagic(): void
  /** The connection did not begin with the protocol's magic, and must end. */
  refuseProtocol(): void
  /**
   * Runs a command whose line has been split into tokens. `CommandHandler` describes the result.
   */
  execute(input: Input): number
  /** A command threw `error`. The connection must end. */
  refuse(error: unknown, input: Input): void
  /**
   * A command line is too long, or the input ended in the middle of one. The connection must end.
   */
  refuseLine(): void
  /** The peer has finished sending, and all its commands have run. */
  ended(): void
  pauseReading(): void
  resumeReading(): void
}

/**
 * Splits a connection's input into commands and runs them in order. Commands are parsed in the read
 * buffer. Bytes are copied only if a command is incomplete, or if they arrive while the reader is
 * paused.
 *
 * A connection that sends a lot gets a share of each turn, and is not read from until its commands
 * have run.
 */
export class CommandReader implements Reader {
  /** When the last command arrived. */
  lastCommandMs: number
  readonly #executor: Executor
  readonly #turn: Turn
  readonly #clock: Clock
  readonly #input = new Input()
  readonly #held = new ReadBuffer()
  #hasMagic = false
  /** The reasons why reading is paused, as a set of bits such as `SHARE_USED`; 0 while reading. */
  #pauseReasons = 0
  /**
   * Whether TLS or compression is being started. Bytes that arrive meanwhile are discarded, as in
   * NSQ's nsqd.
   */
  #isUpgrading = false
  #isStopped = false
  /** When this turn of the event loop began to read. */
  #turnMs = 0
  /**
   * When this connection's share of the turn began. Undefined for short reads, which skip the
   * clock.
   */
  #shareFromMs: number | undefined
  /** Commands left until the next clock read. */
  #untilClockCheck = CLOCK_CHECK_INTERVAL

  constructor(executor: Executor, turn: Turn, clock: Clock) {
    this.#executor = executor
    this.#turn = turn
    this.#clock = clock
    this.lastCommandMs = clock.now()
  }

  get heldBytes(): number {
    return this.#held.length
  }

  /** Whether reading is paused. Commands may then have arrived that have not run yet. */
  get isPaused(): boolean {
    return this.#pauseReasons !== 0
  }

  /**
   * Runs the commands in `bytes`, or buffers them if they must wait.
   *
   * @param bytes borrowed for the call.
   */
  read(bytes: Buffer): void {
    if (this.#isStopped || this.#isUpgrading) return
    if (this.#pauseReasons !== 0) {
      // These bytes were already on their way when reading was paused.
      this.#held.append(bytes, 0, bytes.length)
    } else if (bytes.length > SHORT_BYTES && this.#turn.isCrowded) {
      this.#held.append(bytes, 0, bytes.length)
      this.#awaitShare()
    } else {
      this.#run(bytes)
    }
  }

  /**
   * Called when the peer has finished sending. Buffered commands run before the executor is told.
   */
  end(): void {
    this.#input.isEnded = true
    if (this.#pauseReasons === 0) this.#run(NO_BYTES)
  }

  readOn(): void {
    this.#release(SHARE_USED)
  }

  /** Resumes the command that was waiting for an auth server or the cluster. */
  retry(): void {
    this.lastCommandMs = this.#clock.now()
    this.#release(COMMAND_WAITING)
  }

  /** Stops reading while the peer is not reading its responses. */
  setPeerStuck(isStuck: boolean): void {
    if (isStuck) this.#pause(PEER_STUCK)
    else this.#release(PEER_STUCK)
  }

  /** Stops reading while the incomplete command waits for memory. */
  setMemoryShort(isShort: boolean): void {
    if (isShort) {
      this.#pause(MEMORY_SHORT)
      return
    }
    // The peer is not to blame for the silence.
    this.lastCommandMs = this.#clock.now()
    this.#release(MEMORY_SHORT)
  }

  setUpgrading(isUpgrading: boolean): void {
    this.#isUpgrading = isUpgrading
    this.lastCommandMs = this.#clock.now()
  }

  /**
   * Makes the reader check the connection's share of the turn right after the current command. Call
   * it before work that may take long.
   */
  checkClockSoon(): void {
    this.#untilClockCheck = 1
    this.#shareFromMs ??= this.#clock.now()
  }

  /** Stops the reader for good, and discards the commands that have not run. */
  stop(): void {
    this.#isStopped = true
    this.#held.clear()
  }

  #pause(reason: number): void {
    if (this.#pauseReasons === 0) this.#executor.pauseReading()
    this.#pauseReasons |= reason
  }

  #release(reason: number): void {
    if ((this.#pauseReasons & reason) === 0) return
    this.#pauseReasons &= ~reason
    if (this.#pauseReasons !== 0 || this.#isStopped) return
    this.#run(NO_BYTES)
    if (this.#pauseReasons === 0 && !this.#isStopped) this.#executor.resumeReading()
  }

  #awaitShare(): void {
    this.#pause(SHARE_USED)
    this.#turn.addReader(this)
  }

  /** Runs the commands in the held bytes and then those in `bytes`, as far as possible. */
  #run(bytes: Buffer): void {
    this.#turnMs = this.#turn.beginRead()
    const isLong = bytes.length + this.#held.length > SHORT_BYTES
    this.#shareFromMs = isLong ? this.#clock.now() : undefined
    this.#executeAll(bytes)
    if (this.#input.isEnded && this.#pauseReasons === 0 && !this.#isStopped) this.#executor.ended()
  }

  #executeAll(bytes: Buffer): void {
    const held = this.#held
    let rest = bytes
    while (held.length > 0) {
      // Copy only the bytes that the incomplete command lacks. Later commands are parsed in place.
      const taken = held.fill(rest, this.#input.needed)
      rest = rest.subarray(taken)
      const used = this.#parse(held.bytes, held.start, held.end)
      if (this.#isStopped) return
      held.dropTo(used)
      if (this.#isUpgrading) return
      if (this.#pauseReasons !== 0) {
        held.append(rest, 0, rest.length)
        return
      }
      if (rest.length === 0) return
    }
    const used = this.#parse(rest, 0, rest.length)
    if (!this.#isStopped) held.append(rest, used, rest.length)
  }

  /**
   * Runs the commands in `bytes` from `start` to `end`. Returns the offset of the first command
   * that did not finish, or `end` if all did.
   */
  #parse(bytes: Buffer, start: number, end: number): number {
    const input = this.#input
    input.bytes = bytes
    input.end = end
    input.needed = 0
    let at = start
    if (!this.#hasMagic) {
      if (!this.#readMagic(bytes, start, end)) return start
      at += MAGIC_BYTES
    }
    try {
      at = this.#executeFrom(at, end)
    } catch (error) {
      this.#executor.refuse(error, input)
    }
    if (at > start) this.lastCommandMs = this.#turnMs
    input.bytes = NO_BYTES
    return at
  }

  #executeFrom(start: number, end: number): number {
    const input = this.#input
    const executor = this.#executor
    let at = start
    while (at < end && !this.#isStopped) {
      let next = input.readLine(at)
      try {
        if (next >= 0) next = executor.execute(input)
      } catch (error) {
        if (!(error instanceof Switchover)) throw error
        void error.ended.then(() => this.retry())
        next = WAIT
      }
      if (next < 0) return this.#pauseAt(at, next, end)
      at = next
      this.#untilClockCheck -= 1
      if (this.#untilClockCheck > 0) continue
      this.#untilClockCheck = CLOCK_CHECK_INTERVAL
      const nowMs = this.#clock.now()
      this.#shareFromMs ??= nowMs
      if (nowMs - this.#shareFromMs < READ_SHARE_MS) continue
      this.#awaitShare()
      break
    }
    return at
  }

  /**
   * Handles a command that did not finish. Returns the offset at which parsing must resume.
   *
   * @param at where the command begins.
   * @param outcome why it did not finish.
   */
  #pauseAt(at: number, outcome: number, end: number): number {
    switch (outcome) {
      case NEED_MORE:
        return at
      case WAIT:
        this.#pause(COMMAND_WAITING)
        return at
      case PART:
        this.#awaitShare()
        return at
      case UPGRADE:
        return end
      case CLOSE:
        this.#executor.refuseLine()
        return at
      default:
        throw new RangeError(`no such outcome: ${outcome}`)
    }
  }

  #readMagic(bytes: Buffer, start: number, end: number): boolean {
    if (end - start < MAGIC_BYTES) return false
    if (bytes.toString('latin1', start, start + MAGIC_BYTES) !== MAGIC_V2) {
      this.#executor.refuseProtocol()
      return false
    }
    this.#hasMagic = true
    this.#executor.onMagic()
    return true
  }
}
