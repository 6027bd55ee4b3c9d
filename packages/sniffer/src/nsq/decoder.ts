import { CaptureAccount } from '../account.ts'
import type { Connection } from '../tcp/stream.ts'
import { NsqEvent } from './event.ts'
import { Names } from './names.ts'
import { DEFAULT_SESSION_OPTIONS, type SessionOptions } from './session-options.ts'
import { Session, type SessionContext } from './session.ts'

/** How often messages that timed out are looked for, in capture time. */
const LOOK_EVERY = 250_000

/**
 * Turns the bytes of connections into events.
 *
 * ```ts
 * const decoder = new NsqDecoder((event) => console.log(event.kind, event.topic))
 * reassembly.onConnection = decoder.onConnection
 * ```
 */
export class NsqDecoder {
  readonly #sessions = new Set<Session>()
  readonly #context: SessionContext
  #nextLookAt = 0

  /** @param listener gets the same object each time, changed. */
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
        if (event.kind === 'close') this.#sessions.delete(event.session)
        listener(event)
      },
      onTime: (at) => {
        if (at >= this.#nextLookAt) this.passTime(at)
      },
      options: { ...DEFAULT_SESSION_OPTIONS, ...options },
    }
  }

  readonly onConnection = (connection: Connection): Session => {
    const session = new Session(connection, this.#context)
    this.#sessions.add(session)
    return session
  }

  get sessions(): ReadonlySet<Session> {
    return this.#sessions
  }

  /** Time has passed: messages may have timed out. Bytes do this by themselves. */
  passTime(now: number): void {
    this.#nextLookAt = now + LOOK_EVERY
    for (const session of this.#sessions) session.passTime(now)
  }
}
