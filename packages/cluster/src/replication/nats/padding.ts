// Padding has a stream of its own, because a server that is over its limit cannot purge a stream. It can only delete one.

import { PermissionViolationError } from '@nats-io/transport-node'

import { codeOf, ERROR, type NatsRequests, parseResponse } from './api.ts'
import { type Padding, PaddingUnavailable, StorageFull } from './reserve.ts'

const PREFIX = 'TSQ-RESERVE_'
const RESERVE_BYTES = 4 * 1024 * 1024
/** After NATS was full, publishes resume only if this much fits. */
const RESUME_BYTES = 6 * 1024 * 1024

export class StreamPadding implements Padding {
  readonly #nats: NatsRequests
  readonly #messageBytes: number
  readonly #needsLimit: boolean

  /** @param needsLimit whether the account may require `max_bytes`. */
  constructor(nats: NatsRequests, messageBytes: number, needsLimit = false) {
    this.#needsLimit = needsLimit
    this.#nats = nats
    this.#messageBytes = messageBytes
  }

  async store(streamName: string, wasFull: boolean): Promise<void> {
    const name = PREFIX + streamName
    const subject = `tsq.reserve.${streamName}`
    const keep = Math.floor(RESERVE_BYTES / this.#messageBytes)
    const count = wasFull ? Math.floor(RESUME_BYTES / this.#messageBytes) : keep
    try {
      // With `max_bytes` a server that lacks the room refuses the stream, instead of filling up again.
      const { state } = await this.#nats.streams
        .add({
          name,
          subjects: [subject],
          storage: 'file',
          num_replicas: 3,
          max_bytes: wasFull || this.#needsLimit ? RESUME_BYTES : -1,
        })
        .catch((error: unknown) => {
          if (codeOf(error) !== ERROR.nameInUse) throw error
          return this.#nats.streams.info(name)
        })
      const message = Buffer.alloc(this.#messageBytes)
      for (let i = state.messages; i < count; i++)
        parseResponse(await this.#nats.request(subject, message))
      if (wasFull) await this.#nats.streams.purge(name, { keep })
    } catch (error) {
      throw classify(error as Error)
    }
  }

  async remove(streamName: string): Promise<void> {
    try {
      await this.#nats.streams.delete(PREFIX + streamName)
    } catch (error) {
      if (codeOf(error) !== ERROR.noStream) throw classify(error as Error)
    }
  }
}

function classify(error: Error): Error {
  const code = codeOf(error)
  if (error.message.includes('insufficient storage')) return new StorageFull(error.message)
  const isUnavailable =
    error.cause instanceof PermissionViolationError ||
    code === ERROR.tooManyStreams ||
    code === ERROR.maxBytesRequired ||
    code === ERROR.tooFewServers
  return isUnavailable ? new PaddingUnavailable(error.message, { cause: error }) : error
}
