import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

import type { BodyReader } from '../../net/body-budget.ts'
import type { ConnectionMemory, MemoryHolder } from '../../net/connection-memory.ts'

/** Shorter responses are not counted, because the kernel usually accepts them at once. */
export const MIN_COUNTED_BYTES = 16 * 1024

/** Unread responses by socket. When a connection closes, Node notifies only the first pipelined response. */
const unreadResponses = new WeakMap<Socket, Set<RequestMemory>>()

function unreadResponsesOn(socket: Socket): Set<RequestMemory> {
  const known = unreadResponses.get(socket)
  if (known !== undefined) return known
  const unread = new Set<RequestMemory>()
  unreadResponses.set(socket, unread)
  socket.once('close', () => {
    for (const memory of unread) memory.set(0)
  })
  return unread
}

/** Accounts for a request's memory: first its body, then the part of the response that the peer has not read. */
export class RequestMemory implements MemoryHolder, BodyReader {
  heldBytes = 0
  readonly #memory: ConnectionMemory | undefined
  readonly #request: IncomingMessage
  #isClosed = false

  constructor(memory: ConnectionMemory | undefined, request: IncomingMessage) {
    this.#memory = memory
    this.#request = request
  }

  set(bytes: number): void {
    if (!this.#isClosed) this.#memory?.set(this, bytes)
  }

  /** Records the size of an incomplete body, and pauses the request if it must wait for memory. */
  received(bytes: number): void {
    this.set(bytes)
    if (!this.#isClosed && this.#memory?.bodies.received(this, bytes) === false)
      this.#request.pause()
  }

  resumeBody(): void {
    this.#request.resume()
  }

  /** The body is no longer needed. */
  release(): void {
    this.set(0)
    this.#memory?.bodies.release(this)
  }

  /** Call once the response is written. */
  responded(response: ServerResponse): void {
    this.#memory?.bodies.release(this)
    const { socket } = this.#request
    const bytes = response.writableLength
    if (bytes <= MIN_COUNTED_BYTES || socket.destroyed) {
      this.set(0)
      return
    }
    this.set(bytes)
    const unread = unreadResponsesOn(socket)
    unread.add(this)
    response.once('close', () => {
      unread.delete(this)
      this.set(0)
    })
  }

  closeForMemory(): void {
    this.#isClosed = true
    this.#memory?.bodies.release(this)
    this.#request.socket.destroy()
  }
}
