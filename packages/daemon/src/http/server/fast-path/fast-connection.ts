// Hot: every request on the fast path passes through here.

import type { Socket } from 'node:net'

import type { BodyReader } from '../../../net/body-budget.ts'
import type { ConnectionMemory, MemoryHolder } from '../../../net/connection-memory.ts'
import { descriptorOf, writeDirectly } from '../../../net/direct-write.ts'
import { ReadBuffer } from '../../../net/read-buffer.ts'
import type { HttpReply, ReplyOptions } from '../../reply.ts'
import type { RequestHead } from '../../request.ts'
import type { Route } from '../../routes/routes.ts'
import { type BodyOutcome, maxBodyBytesOf } from '../body.ts'
import { type FairScheduler, SMALL_READ_BYTES } from '../fair-scheduler.ts'
import { type HttpTimeouts, refuseWith } from '../node-server.ts'
import { MIN_COUNTED_BYTES } from '../request-memory.ts'
import { hasFailed, type Responder } from '../responder.ts'
import { recognise } from './recognise.ts'
import type { ResponseEncoder } from './response-encoder.ts'

/** As much as one socket read. */
const MAX_PIECE_BYTES = 64 * 1024
const NO_BODY: BodyOutcome = { kind: 'body', body: Buffer.alloc(0) }

/** What the connections of one server share. */
export interface FastPathContext {
  /** By method, and then by path. */
  readonly routes: ReadonlyMap<string, ReadonlyMap<string, Route>>
  readonly timeouts: Required<HttpTimeouts>
  readonly scheduler: FairScheduler
  readonly memory: ConnectionMemory | undefined
  readonly encoder: ResponseEncoder
  /** Whether responses may bypass the socket's stream. */
  readonly writesDirectly: boolean
  serve(route: Route, request: RequestHead, responder: Responder): void
  /** Gives a socket to Node's parser. It is paused, and its unread input begins with a request. */
  handOver(socket: Socket): void
}

type Request = RequestHead & { complete: boolean }

/**
 * Serves a connection's requests, one at a time, until the first that is not recognised.
 *
 * Input that must wait is put back into the paused socket. The socket therefore reports its end only after the last
 * request, and Node's parser can take over between any two.
 */
export class FastConnection implements Responder, MemoryHolder, BodyReader {
  heldBytes = 0
  readonly #socket: Socket
  readonly #descriptor: number
  readonly #context: FastPathContext
  readonly #onLeft: () => void
  /** The current request, until its body is read and its response is written. */
  #request: Request | undefined
  #missingBytes = 0
  /** Set once the request has passed the gate and the guard. The body of a refused request is skipped. */
  #onBody: ((outcome: BodyOutcome) => void) | undefined
  /** The received part of a body that takes several reads. */
  #partial: ReadBuffer | undefined
  #waitsForMemory = false
  #response: 'pending' | 'writing' | 'written' = 'pending'
  /** Of the response that is being written. */
  #onUnsent: (() => void) | undefined
  #keepsAlive = true
  /** `held`: paused until the current request proceeds. `queued`: paused until the scheduler resumes it. */
  #input: 'flowing' | 'held' | 'queued' | 'gone' = 'flowing'
  #isItsTurn = false
  /** How long the connection has been waiting for a body or a response. */
  #waitedMs = 0

  /** @param onLeft called when the socket has closed or been handed over. */
  constructor(socket: Socket, context: FastPathContext, onLeft: () => void) {
    this.#socket = socket
    this.#descriptor = context.writesDirectly ? descriptorOf(socket) : -1
    this.#context = context
    this.#onLeft = onLeft
    socket.on('data', this.#onData).on('end', this.#onEnd)
    socket.on('error', this.#onError).on('close', this.#leave)
  }

  // ---- Input ----------------------------------------------------------------------------------------------------

  #wantsInput(): boolean {
    if (this.#request === undefined) return true
    if (this.#waitsForMemory) return false
    return this.#missingBytes > 0 && (this.#onBody !== undefined || this.#response !== 'pending')
  }

  readonly #onData = (bytes: Buffer): void => {
    // The last response has been sent.
    if (!this.#socket.writable) return
    const { scheduler } = this.#context
    const isSmall = bytes.length <= SMALL_READ_BYTES
    const mayGo = this.#isItsTurn || (scheduler.hasTime && (isSmall || !scheduler.isCrowded))
    if (mayGo && this.#wantsInput()) scheduler.spend(() => this.#read(bytes))
    else this.#holdBack(bytes, isSmall)
  }

  /** Reads at most one request. */
  #read(bytes: Buffer): void {
    let at = this.#request === undefined ? this.#readHead(bytes) : 0
    if (at === undefined) {
      this.#handOver(bytes)
      return
    }
    if (at < bytes.length && this.#missingBytes > 0 && this.#wantsInput()) {
      const end = Math.min(bytes.length, at + this.#missingBytes)
      this.#readBodyPart(bytes.subarray(at, end))
      at = end
    }
    if (at < bytes.length) this.#holdBack(bytes.subarray(at), false)
  }

  /** Starts a request and returns the size of its head, or undefined if it is for Node's parser. */
  #readHead(bytes: Buffer): number | undefined {
    const head = recognise(bytes)
    if (head === undefined) return undefined
    const route = this.#context.routes.get(head.method)?.get(head.path)
    if (route === undefined || head.bodyBytes > maxBodyBytesOf(route)) return undefined
    const { method, url, headers, headText, bodyBytes } = head
    const complete = bodyBytes === 0
    this.#request = { method, url, headers, headText, socket: this.#socket, complete }
    this.#missingBytes = bodyBytes
    this.#keepsAlive = head.keepsAlive
    this.#response = 'pending'
    this.#waitedMs = 0
    this.#context.serve(route, this.#request, this)
    return head.headBytes
  }

  readBody(_maxBytes: number, done: (outcome: BodyOutcome) => void): void {
    if (this.#missingBytes === 0) {
      done(NO_BODY)
      return
    }
    this.#onBody = done
    this.#proceed()
  }

  #readBodyPart(part: Buffer): void {
    const done = this.#onBody
    this.#missingBytes -= part.length
    if (done !== undefined && (this.#missingBytes > 0 || this.#partial !== undefined)) {
      this.#partial ??= new ReadBuffer()
      this.#partial.append(part)
      if (this.#missingBytes > 0) this.#countPartial(this.#partial.length)
    }
    if (this.#missingBytes > 0) return
    const body = this.#partial?.view() ?? part
    this.#partial = undefined
    this.#onBody = undefined
    this.#request!.complete = true
    this.#waitedMs = 0
    if (done === undefined) this.#proceed()
    else done({ kind: 'body', body })
  }

  #countPartial(bytes: number): void {
    const { memory } = this.#context
    if (memory === undefined) return
    memory.set(this, bytes)
    this.#waitsForMemory = !memory.bodies.received(this, bytes)
  }

  resumeBody(): void {
    this.#waitsForMemory = false
    this.#resumeLater(false)
  }

  #holdBack(bytes: Buffer, isSmall: boolean): void {
    if (!this.#socket.writable) return
    this.#socket.pause()
    this.#socket.unshift(bytes)
    if (this.#input === 'flowing') this.#input = 'held'
    this.#resumeLater(isSmall)
  }

  #resumeLater(isSmall: boolean): void {
    if (this.#input !== 'held' || !this.#wantsInput()) return
    this.#input = 'queued'
    this.#context.scheduler.wait(this.#resume, isSmall)
  }

  readonly #resume = (): void => {
    if (this.#input !== 'queued') return
    this.#input = 'flowing'
    this.#isItsTurn = true
    // While paused, this emits buffered input as one piece, which joins a head that two reads have split. Taking all of it
    // would make the socket read again for every request of a pipeline, however much is put back.
    this.#socket.read(Math.min(this.#socket.readableLength, MAX_PIECE_BYTES))
    this.#isItsTurn = false
    if (this.#input === 'flowing') this.#socket.resume()
  }

  readonly #onEnd = (): void => {
    if (this.#missingBytes > 0) refuseWith(400, this.#socket)
    else if (this.#request === undefined) this.#socket.end()
  }

  // ---- Output ---------------------------------------------------------------------------------------------------

  send(reply: HttpReply, options: ReplyOptions): void {
    if (this.heldBytes > 0) this.#releaseBody()
    if (this.#response !== 'pending' || !this.#socket.writable) {
      reply.onUnsent?.()
      return
    }
    this.#response = 'writing'
    this.#onUnsent = reply.onUnsent
    const bytes = this.#context.encoder.encode(reply, options, this.#keepsAlive)
    if (options.isLast) this.#keepsAlive = false
    writeDirectly(this.#socket, this.#descriptor, bytes, this.#onWritten)
    const unreadBytes = this.#socket.writableLength
    if (unreadBytes > MIN_COUNTED_BYTES) this.#context.memory?.set(this, unreadBytes)
    this.#proceed()
  }

  #releaseBody(): void {
    this.#context.memory?.set(this, 0)
    this.#context.memory?.bodies.release(this)
  }

  stream(): never {
    throw new TypeError('a route on the fast path cannot stream its response')
  }

  readonly #onWritten = (): void => {
    this.#response = 'written'
    if (this.heldBytes > 0) this.#context.memory?.set(this, 0)
    if (this.#onUnsent !== undefined && hasFailed(this.#socket)) this.#onUnsent()
    this.#onUnsent = undefined
    if (this.#keepsAlive && !this.#socket.readableEnded) this.#proceed()
    else this.#socket.destroySoon()
  }

  /** Ends the current request if it is done, and resumes reading if that is possible. */
  #proceed(): void {
    if (this.#response === 'written' && this.#missingBytes === 0) {
      this.#request = undefined
      this.#waitedMs = 0
    }
    this.#resumeLater(false)
  }

  // ---- Closing --------------------------------------------------------------------------------------------------

  /** Applies the timeouts of Node's server. Call it every `intervalMs`. */
  checkTimeouts(intervalMs: number): void {
    if (this.#request === undefined) return
    const { timeouts } = this.#context
    // The first interval is not counted, since the wait began at some point within it.
    const waitedMs = this.#waitedMs
    this.#waitedMs += intervalMs
    if (this.#missingBytes > 0) {
      if (waitedMs >= timeouts.requestTimeoutMs) refuseWith(408, this.#socket)
    } else if (waitedMs >= timeouts.idleTimeoutMs) this.#socket.destroy()
  }

  /** Closes the connection now if it is idle, and otherwise after its next response. */
  closeWhenIdle(): void {
    if (this.#request === undefined && this.#input === 'flowing') this.#socket.destroy()
    else this.#keepsAlive = false
  }

  closeForMemory(): void {
    this.#socket.destroy()
  }

  readonly #onError = (): void => {
    this.#socket.destroy()
  }

  #handOver(bytes: Buffer): void {
    this.#leave()
    this.#socket.pause()
    this.#socket.unshift(bytes)
    this.#socket.off('data', this.#onData).off('end', this.#onEnd)
    this.#socket.off('error', this.#onError).off('close', this.#leave)
    this.#context.handOver(this.#socket)
  }

  readonly #leave = (): void => {
    this.#input = 'gone'
    this.#releaseBody()
    this.#onLeft()
  }
}
