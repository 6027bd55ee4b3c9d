import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

import type { ConnectionMemory } from '../../net/connection-memory.ts'
import {
  type HttpReply,
  type HttpStream,
  type ReplyOptions,
  sendReply,
  sendStream,
} from '../reply.ts'
import { type BodyOutcome, readBody } from './body.ts'
import { RequestMemory } from './request-memory.ts'

/** Reads a request's body and writes its response, through Node's server or on the fast path. */
export interface Responder {
  readBody(maxBytes: number, done: (outcome: BodyOutcome) => void): void
  send(reply: HttpReply, options: ReplyOptions): void
  stream(stream: HttpStream, onClosed: () => void): void
}

/** In the callback of a write: whether that has failed or was cancelled. */
export function hasFailed(socket: Socket): boolean {
  return socket.destroyed || socket.errored !== null
}

export class NodeResponder implements Responder {
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #memory: RequestMemory

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    memory: ConnectionMemory | undefined,
  ) {
    this.#request = request
    this.#response = response
    this.#memory = new RequestMemory(memory, request)
  }

  readBody(maxBytes: number, done: (outcome: BodyOutcome) => void): void {
    readBody(this.#request, maxBytes, this.#memory, done)
  }

  send(reply: HttpReply, options: ReplyOptions): void {
    if (reply.onUnsent !== undefined) this.#watch(reply.onUnsent)
    sendReply(this.#response, reply, options)
    this.#memory.responded(this.#response)
  }

  #watch(onUnsent: () => void): void {
    const { socket } = this.#request
    if (this.#response.destroyed || !socket.writable) {
      onUnsent()
      return
    }
    // Node emits `finish` after a failed write too. Its own listener may close the connection.
    this.#response.once('close', onUnsent).prependOnceListener('finish', () => {
      if (!hasFailed(socket)) this.#response.off('close', onUnsent)
    })
  }

  stream(stream: HttpStream, onClosed: () => void): void {
    this.#memory.release()
    sendStream(this.#response, stream)
    this.#response.once('close', onClosed)
  }
}
