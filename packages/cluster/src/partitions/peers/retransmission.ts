// NATS drops the messages of a client that is reconnecting. So a request is retransmitted until it has a response, and the receiver
// executes it only once.
//
// As in NFSv4.1 sessions, each request in flight occupies one of its sender's slots and has a rising number. The receiver needs to
// remember only the last request of each slot.

import type { Clock } from '@tsq/broker'
import { backoffMs } from '@tsq/daemon'
import { LRUCache } from 'lru-cache'

import { NotDelivered } from '../../replication/transport.ts'

export const FIRST_INTERVAL_MS = 500
const BACKOFF = { firstMs: FIRST_INTERVAL_MS, maxMs: 2_000 }
/** A large request waits longer, as if sent at this rate. On a slow link, its copies would otherwise crowd out everything else. */
const SLOW_BYTES_PER_MS = 64
const SMALL_BYTES = 16 * 1024
const MAX_TRANSFER_MS = 4_000
/**
 * The maximum number of slots remembered for all senders together, including processes that have
 * exited. The least recently used is forgotten first.
 */
const MAX_SLOTS = 4_096

/**
 * Resolves to the first response.
 *
 * @param transmit sends one copy.
 * @param isWanted is checked before each retransmission.
 * @param bytes the size of a copy.
 * @throws {NotDelivered} if no copy can have arrived, or another error if the outcome is unknown.
 */
export function retransmit(
  clock: Clock,
  timeoutMs: number,
  transmit: (timeoutMs: number) => Promise<Buffer>,
  isWanted: () => boolean,
  bytes = 0,
): Promise<Buffer> {
  const transferMs =
    bytes <= SMALL_BYTES ? 0 : Math.min(bytes / SLOW_BYTES_PER_MS, MAX_TRANSFER_MS, timeoutMs / 4)
  const endMs = clock.now() + timeoutMs
  const mayRepeat = (): boolean => endMs - clock.now() >= 1 && isWanted()
  let copies = 0
  let reason = 'timeout'
  let cancel: (() => void) | undefined
  const response = new Promise<Buffer>((resolve, reject) => {
    const sendCopy = (): void => {
      copies += 1
      transmit(endMs - clock.now()).then(resolve, (error: Error) => {
        reason = error.message
        if (copies > 1) return
        if (error instanceof NotDelivered) reject(error)
        // The only copy has lost its connection, so no response can come. The next one takes another path.
        else if (mayRepeat()) sendCopy()
      })
    }
    const sendAndWait = (attempt: number): void => {
      const waitMs = Math.min(backoffMs(BACKOFF, attempt) + transferMs, endMs - clock.now())
      cancel = clock.after(waitMs, () => {
        if (mayRepeat()) sendAndWait(attempt + 1)
        else reject(new Error(reason))
      })
      sendCopy()
    }
    sendAndWait(0)
  })
  return response.finally(() => cancel?.())
}

/** The receiver's side. */
export class LastResponses {
  readonly #bySlot = new LRUCache<string, { number: number; response: Promise<Buffer> }>({
    max: MAX_SLOTS,
  })

  /** Undefined for a late copy of a request whose sender has moved on. */
  once(slot: string, number: number, execute: () => Promise<Buffer>): Promise<Buffer> | undefined {
    const last = this.#bySlot.peek(slot)
    if (last !== undefined && number <= last.number) {
      return number === last.number ? last.response : undefined
    }
    const response = execute()
    this.#bySlot.set(slot, { number, response })
    return response
  }
}
