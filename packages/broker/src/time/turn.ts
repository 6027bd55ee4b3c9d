// Hot: runs once in each turn of the event loop in which anything happened.

import { type OnDefect, rethrow } from '../base/assert.ts'
import type { Clock } from './clock.ts'

/** A topic part with appended messages, which the turn's first phase commits. */
export interface Committer {
  commit(): void
}

/** A channel that may have messages to deliver, which the turn's second phase dispatches. */
export interface Dispatchable {
  isDirty: boolean
  dispatch(): void
}

/** A connection with buffered output, which the turn's last phase flushes. */
export interface Flusher {
  flush(): void
  close(): void
}

/** A connection that has read more commands than it may run in one turn. */
export interface Reader {
  readOn(): void
}

const commit = (topic: Committer): void => topic.commit()
const dispatch = (channel: Dispatchable): void => {
  channel.isDirty = false
  channel.dispatch()
}
const flush = (session: Flusher): void => {
  try {
    session.flush()
  } catch (error) {
    // Close so that the peer reconnects, instead of waiting for responses that may never come.
    session.close()
    throw error
  }
}
const readOn = (reader: Reader): void => reader.readOn()

/** How long one connection's commands run before other connections get a turn. */
export const READ_SHARE_MS = 1
/** The time per turn for resuming connections that exceeded their share. */
const READERS_MS = 3
/** Once reading has taken this long in a turn, only short reads are handled at once. */
const CROWDED_MS = 5
/**
 * After this many consecutive reads from the same one or two connections, each read becomes a turn
 * of its own: there is nothing to batch it with.
 */
const QUIET_READS = 16

/**
 * Batches the work of one iteration ("turn") of the event loop. After all sockets have been read it
 * runs three phases: commit topics, dispatch channels, flush sessions. A turn therefore costs one
 * write per topic and one per connection, however many commands arrived, and no response is sent
 * before its commit.
 *
 * A connection that exceeds its share of a turn resumes afterwards, a few milliseconds at a time,
 * while other connections are served in between.
 *
 * While only one or two connections are active, each of their reads is a turn of its own
 * ({@link beginAlone}).
 *
 * Each topic, channel and session keeps a flag, so that it is listed only once in a turn. If one of
 * them throws, the others still run.
 */
export class Turn {
  /**
   * Whether this turn consists of a single read, because at most two connections are active. It is
   * cleared once the turn's topics are committed.
   */
  isAlone = false
  #topics: Committer[] = []
  #fetched: Dispatchable[] = []
  #channels: Dispatchable[] = []
  #sessions: Flusher[] = []
  readonly #readers: Reader[] = []
  #isReading = false
  /** When this turn's first read began. Valid only while `#isReading` is set. */
  #readingSinceMs = 0
  #isScheduled = false
  /**
   * The two connections that were read last, and the number of consecutive reads that came from
   * them.
   */
  #lastSource = 0
  #otherSource = 0
  #quietReads = 0
  readonly #clock: Pick<Clock, 'now' | 'soon'>
  readonly #onDefect: OnDefect
  readonly #run = (): void => this.run()

  constructor(clock: Pick<Clock, 'now' | 'soon'>, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#onDefect = onDefect
  }

  addTopic(topic: Committer): void {
    this.#topics.push(topic)
    this.#wake()
  }

  addChannel(channel: Dispatchable): void {
    channel.isDirty = true
    this.#channels.push(channel)
    this.#wake()
  }

  /**
   * Schedules the delivery of messages that another node has sent. This delivery runs before the
   * channels do, so that each channel sees how much room its consumers have left, and can fetch
   * more in the same turn.
   */
  addFetched(fetched: Dispatchable): void {
    fetched.isDirty = true
    this.#fetched.push(fetched)
    this.#wake()
  }

  addSession(session: Flusher): void {
    this.#sessions.push(session)
    this.#wake()
  }

  /**
   * Schedules a connection to continue with its unread commands, at the end of this turn or in a
   * later one.
   */
  addReader(reader: Reader): void {
    this.#readers.push(reader)
    this.#wake()
  }

  /**
   * Tries to make the next read a turn of its own. Call this only if that read is all that the
   * current callback of the event loop does.
   *
   * If the result is true, the caller must call {@link run} after the read. Running the turn at
   * once saves a callback, and the peer gets its response while the other connection is being read.
   *
   * @param source identifies the connection.
   */
  beginAlone(source: number): boolean {
    if (source !== this.#lastSource) {
      if (source !== this.#otherSource) this.#quietReads = 0
      this.#otherSource = this.#lastSource
      this.#lastSource = source
    }
    if (this.#quietReads < QUIET_READS) this.#quietReads += 1
    if (!this.beginIfQuiet()) return false
    this.isAlone = true
    return true
  }

  /**
   * Tries to make work other than a read, such as the end of a sync, a turn of its own. As with
   * {@link beginAlone}, the caller must call {@link run} afterwards if it returns true.
   */
  beginIfQuiet(): boolean {
    if (this.#quietReads < QUIET_READS || this.#isScheduled) return false
    this.#isScheduled = true
    return true
  }

  /**
   * Called for every read. Returns when this turn's first read began, so that only that read
   * queries the clock.
   */
  beginRead(): number {
    if (!this.#isReading) {
      this.#isReading = true
      this.#readingSinceMs = this.#clock.now()
      // The turn must end even if no other work is scheduled.
      this.#wake()
    }
    return this.#readingSinceMs
  }

  /** Whether this turn has been reading for so long that a long burst should wait. */
  get isCrowded(): boolean {
    return this.#isReading && this.#clock.now() - this.#readingSinceMs > CROWDED_MS
  }

  run(): void {
    this.#isScheduled = false
    const topics = this.#topics
    if (topics.length > 0) {
      this.#topics = []
      for (const topic of topics) this.#attempt(commit, topic)
    }
    this.isAlone = false
    const fetched = this.#fetched
    if (fetched.length > 0) {
      this.#fetched = []
      for (const one of fetched) this.#attempt(dispatch, one)
    }
    const channels = this.#channels
    if (channels.length > 0) {
      this.#channels = []
      for (const channel of channels) this.#attempt(dispatch, channel)
    }
    const sessions = this.#sessions
    if (sessions.length > 0) {
      this.#sessions = []
      for (const session of sessions) this.#attempt(flush, session)
    }
    this.#isReading = false
    if (this.#readers.length > 0) this.#readOn()
  }

  #attempt<T>(act: (member: T) => void, member: T): void {
    try {
      act(member)
    } catch (error) {
      this.#onDefect(error)
    }
  }

  #readOn(): void {
    const readers = this.#readers
    const endMs = this.#clock.now() + READERS_MS
    do this.#attempt(readOn, readers.shift()!)
    while (readers.length > 0 && this.#clock.now() < endMs)
    if (readers.length > 0) this.#wake()
  }

  #wake(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.soon(this.#run)
  }
}
