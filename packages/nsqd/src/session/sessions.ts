import type { Broker } from '@tsq/broker'
import { ConnectionMemory } from '@tsq/daemon'

import { Session, type SessionHost } from './session.ts'
import type { Transport } from './transport.ts'
import { whyKeyIsUnused } from './unused-keys.ts'

/** How long peers may take to read their last bytes when all sessions are closed. */
const CLOSE_MS = 1_000

/** Sessions on a broker. By default they use its clock, and need neither AUTH nor TLS. */
export function sessionsFor(
  broker: Broker,
  host: Pick<SessionHost, 'options' | 'logger'> & Partial<SessionHost>,
): Sessions {
  return new Sessions({
    turn: broker.turn,
    clock: broker.clock,
    auth: undefined,
    isTlsRequired: false,
    leaseRoute: (topic, channel, sender) => broker.leaseRoute?.(topic, channel, sender),
    topic: (name, isUnlisted) => broker.topicForClient(name, isUnlisted),
    topicForEvents: (name) => broker.topicForEvents(name),
    maxDelayOf: (name) => broker.maxDelayOf(name),
    whyKeyIsUnused: (name) => whyKeyIsUnused({ broker }, name),
    isDeclared: (name, orConfigured) =>
      broker.find(name)?.settings.isDeclared === true ||
      (orConfigured &&
        broker.topicRules.of(name).some(({ overrides }) => 'track_ids' in overrides)),
    ...host,
    memory: host.memory ?? new ConnectionMemory(host.options.connectionBytes),
  })
}

/** All open sessions, of connections of every kind. */
export class Sessions implements Iterable<Session> {
  readonly #host: SessionHost
  readonly #open = new Set<Session>()
  #lastId = 0
  #onEmpty: (() => void) | undefined

  constructor(host: SessionHost) {
    this.#host = host
  }

  get size(): number {
    return this.#open.size
  }

  [Symbol.iterator](): Iterator<Session> {
    return this.#open.values()
  }

  /** An id for a subscriber that no other has. */
  nextId(): number {
    return ++this.#lastId
  }

  /** Starts a session, which owns the transport from now on. Nothing may have been read from the connection. */
  open(transport: Transport): Session {
    const forget = (): void => this.#forget(session)
    const session = new Session(this.nextId(), transport, this.#host, forget)
    this.#open.add(session)
    return session
  }

  /**
   * Sends the outstanding responses and closes every session. The caller must keep the process alive until then.
   *
   * @param answered resolves when no response is worth waiting for any longer.
   */
  async close(answered?: Promise<void>): Promise<void> {
    for (const session of this.#open) session.end()
    if (answered !== undefined) await answered
    if (this.#open.size > 0) await this.#emptied()
    const waiting = [...this.#open].filter(({ hasPendingReplies }) => hasPendingReplies)
    for (const session of waiting) session.stopWaiting()
    if (waiting.length > 0 && this.#open.size > 0) await this.#emptied()
    for (const session of this.#open) session.close()
  }

  /** Resolves when the last session has closed, or after {@link CLOSE_MS}. */
  #emptied(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#host.clock.after(CLOSE_MS, resolve)
      this.#onEmpty = (): void => {
        cancel()
        resolve()
      }
    })
  }

  #forget(session: Session): void {
    this.#open.delete(session)
    if (this.#open.size === 0) this.#onEmpty?.()
  }
}
