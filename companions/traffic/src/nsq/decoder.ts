import { CaptureAccount } from '../account.ts'
import type { Connection } from '../tcp/stream.ts'
import { NsqEvent } from './event.ts'
import { Names } from './names.ts'
import { DEFAULT_SESSION_OPTIONS, type SessionOptions } from './session-options.ts'
import { NsqSession, type SessionContext } from './session.ts'

/** The interval between checks for timed-out messages, in microseconds of capture time. */
const TIMEOUT_CHECK_US = 250_000

/**
 * Turns the bytes of connections into events.
 *
 * ```ts
 * const decoder = new NsqDecoder((event) => console.log(event.kind, event.topic))
 * reassembly.onConnection = decoder.onConnection
 * ```
 */
export class NsqDecoder {
  readonly #sessions = new Set<NsqSession>()
  readonly #context: SessionContext
  #nextCheckAt = 0

  /** @param listener gets the same reused object for every event */
  constructor(
    listener: (event: NsqEvent) => void,
    options: Partial<SessionOptions> = {},
    account = new CaptureAccount(),
  ) {
    this.#context = {
      account,
      backlogMemory: { bytes: 0 },
      names: new Names(),
      event: new NsqEvent(),
      listener: (event) => {
        if (event.kind === 'close') this.#sessions.delete(event.session as NsqSession)
        listener(event)
      },
      onTime: (at) => {
        if (at >= this.#nextCheckAt) this.advanceTo(at)
      },
      options: { ...DEFAULT_SESSION_OPTIONS, ...options },
    }
  }

  readonly onConnection = (connection: Connection): NsqSession => {
    const session = new NsqSession(connection, this.#context)
    this.#sessions.add(session)
    return session
  }

  get sessions(): ReadonlySet<NsqSession> {
    return this.#sessions
  }

  /** Advances the clock and reports timed-out messages. Incoming bytes do this automatically. */
  advanceTo(now: number): void {
    this.#nextCheckAt = now + TIMEOUT_CHECK_US
    for (const session of this.#sessions) session.advanceTo(now)
  }
}
