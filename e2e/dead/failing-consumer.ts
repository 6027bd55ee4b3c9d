import { decodeMessage, encodeRdy, encodeReq, encodeSub } from '@tsq/protocol'
import type { Random } from '@tsq/testing'

import { Connection } from '../crash/connection.ts'
import type { Names } from '../crash/numbered.ts'

const READY_COUNT = 60
const LONGEST_REQUEUE_MS = 50
/** The shortest timeout that nsqd allows. */
const MSG_TIMEOUT_MS = 1_000

/** Never succeeds: it requeues messages, lets them time out, or disconnects with some in flight. */
export class FailingConsumer {
  readonly closed: Promise<void>
  failure: Error | undefined
  readonly #connection: Connection

  /** @param maxAttempts No delivery may have a higher number. */
  constructor(
    port: number,
    { topic, channel }: Names,
    random: Random,
    maxAttempts: number,
    mayDisconnect: boolean,
  ) {
    this.#connection = new Connection(
      port,
      {
        response: () => {},
        error: (text) => {
          if (!text.startsWith('E_REQ_FAILED'))
            this.failure ??= new Error(`the consumer received ${text}`)
        },
        message: (data) => {
          const { id, attempts } = decodeMessage(data)
          if (attempts > maxAttempts) this.failure ??= new Error(`delivery ${attempts} of ${id}`)
          const what = random.next()
          if (what < 0.005 && mayDisconnect) this.close()
          else if (what < 0.98) this.#connection.send(encodeReq(id, delay(random)))
        },
      },
      { client_id: 'failing', msg_timeout: MSG_TIMEOUT_MS },
    )
    this.#connection.send(encodeSub(topic, channel))
    this.#connection.send(encodeRdy(READY_COUNT))
    this.closed = this.#connection.closed
  }

  close(): void {
    this.#connection.close()
  }
}

function delay(random: Random): number {
  return random.chance(0.7) ? 0 : random.between(1, LONGEST_REQUEUE_MS)
}
