import type { CaptureAccount } from '../account.ts'
import type { TlsSecrets } from '../nsq/tls/key-log.ts'
import type { Connection } from '../tcp/stream.ts'
import type { Exchange } from './exchange.ts'
import { type HttpContext, HttpSession } from './session.ts'

/** The memory for unfinished exchanges. Beyond it, a connection that holds more than its share gives them up. */
const MAX_HELD_BYTES = 256 << 20

export interface ExchangeListener {
  /** Called when an exchange has ended, or its connection has. The exchange belongs to the listener. */
  readonly onExchange: (exchange: Exchange) => void
}

export interface HttpDecoderOptions {
  /** How much of each body is kept. */
  readonly keptBytes: number
  readonly secrets?: TlsSecrets
  readonly maxHeldBytes?: number
}

/** Turns the bytes of connections into exchanges. */
export class HttpDecoder {
  readonly #sessions = new Set<HttpSession>()
  readonly #context: HttpContext
  #heldBytes = 0

  constructor(
    { onExchange }: ExchangeListener,
    { keptBytes, secrets, maxHeldBytes = MAX_HELD_BYTES }: HttpDecoderOptions,
    account: CaptureAccount,
  ) {
    this.#context = {
      account,
      secrets,
      keptBytes,
      onExchange,
      onRead: (session, addedBytes) => {
        this.#heldBytes += addedBytes
        const isOver = addedBytes > 0 && this.#heldBytes > maxHeldBytes
        if (!isOver || session.heldBytes <= maxHeldBytes / this.#sessions.size) return
        account.addProblem('exchanges were cut short because too many bytes were in progress')
        session.shed()
      },
      onEnd: (session) => {
        this.#heldBytes -= session.heldBytes
        this.#sessions.delete(session)
      },
    }
  }

  readonly onConnection = (connection: Connection): HttpSession => {
    const session = new HttpSession(connection, this.#context)
    this.#sessions.add(session)
    return session
  }

  /** Call it periodically while the key log grows. */
  advanceTo(): void {
    for (const session of this.#sessions) session.retryDeferred()
  }
}
