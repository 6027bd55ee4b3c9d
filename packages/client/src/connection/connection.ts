// Hot: one connection to an nsqd, from the socket to complete frames. Shared by producers and
// consumers.
//
//   open ─► IDENTIFY ─► TLS? ─► deflate or snappy? ─► AUTH? ─► ready ─► closed
//
// Every path to `closed` goes through `destroy`, which notifies the handler once.

import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import {
  decodeReceipt,
  encodeAuth,
  encodeIdentify,
  encodeNop,
  FRAME_HEADER_BYTES,
  FRAME_TYPE_ERROR,
  FRAME_TYPE_MESSAGE,
  FRAME_TYPE_RESPONSE,
  MAGIC_V2,
  PARTITION_TAG_BYTES,
  portOfRefusal,
  readPartitionTag,
  RESPONSE_CLOSE_WAIT,
  RESPONSE_HEARTBEAT,
  secretHint,
} from '@tsq/protocol'
import { onAbort } from '../abort.ts'
import type { Address } from './address.ts'
import { identifyBody, type ConnectionOptions, type Extensions } from './connection-options.ts'
import { connectChannel } from '../diagnostics.ts'
import {
  ConnectionError,
  HandshakeError,
  type NsqError,
  PeerError,
  ServerError,
  type HandshakeErrorCode,
} from '../errors.ts'
import { readAuthInfo, readServerInfo, type AuthInfo, type ServerInfo } from './server-info.ts'
import { retryAfterPause, startTimeout } from '../timers.ts'
import { dial } from '../transport/dial.ts'
import { deflateLayer, snappyLayer, type Layer } from '../transport/compression.ts'
import { FrameReader, HTTP_RESPONSE } from '../transport/frame-reader.ts'
import { CommandBuffer } from '../transport/command-buffer.ts'
import { loadCodec } from '../transport/snappy-codec.ts'
import { SocketTransport, upgradeToTls } from '../transport/socket.ts'
import type { Transport, TransportSink } from '../transport/transport.ts'
import { maxIdleMs, Watchdog } from './watchdog.ts'
import { identifyHttpPort, WrongPortError } from './wrong-port.ts'

/**
 * Receives what a connection reads once the connection is ready. The methods are called from socket
 * events, so they must not throw.
 */
export interface ConnectionHandler {
  onOk(): void
  /** An `OK` that carries the id of the published message. */
  onReceipt(id: string): void
  onCloseWait(): void
  /** @param buffer may be kept; the message's data is at start…end. */
  onMessage(buffer: Buffer, start: number, end: number): void
  /** Returns true to keep reading after a fatal error, until nsqd closes the connection. */
  onServerError(error: ServerError): boolean | void
  onHeartbeat(): void
  /**
   * Called for a response that only an extension defines. Returns false if the response is not
   * expected.
   */
  onExtension?(text: string, data: Buffer): boolean
  /** Called once per watch interval while the connection is open. */
  onWatch(elapsedMs: number): void
  /**
   * Called after a pause of this process, during which the peer may have closed the connection.
   *
   * @param isStale whether the connection was idle for so long that nsqd or a proxy may have
   * dropped it.
   */
  onPause?(isStale: boolean, pausedMs: number): void
  /**
   * Called before buffered commands are written. If the result is false, the commands stay in the
   * buffer until the next flush.
   */
  mayFlush?(): boolean
  /** @param error why the connection closed; undefined if this side closed it. */
  onClose(error: NsqError | undefined): void
}

interface FrameWaiter {
  resolve(frame: string): void
  reject(error: Error): void
}

/** A connection that has sent nothing for this long counts as idle. */
const IDLE_MS = 2_000
const NOP = encodeNop()
const O = 0x4f
const K = 0x4b

export class Connection implements TransportSink {
  readonly address: Address
  readonly commandBuffer: CommandBuffer
  server: ServerInfo | undefined
  auth: AuthInfo | undefined
  /**
   * The shortest response time so far, which approximates one round trip. Longer response times
   * include processing time.
   */
  roundTripMs = Infinity
  /** Local `ip:port`; empty on a unix socket. */
  localKey = ''
  /** The partition tag of the response that is being handled, if the response has one. */
  partitionTag: number | undefined
  readonly #options: ConnectionOptions & Extensions
  readonly #reader: FrameReader
  /** The socket below TLS. */
  readonly #dialled: Duplex
  #socket: Duplex
  #transport: Transport
  #layer: Layer | undefined
  #handler: ConnectionHandler | undefined
  #waiter: FrameWaiter | undefined
  #failure: NsqError | undefined
  #isClosed = false
  #watchdog: Watchdog | undefined

  private constructor(address: Address, options: ConnectionOptions & Extensions, socket: Duplex) {
    this.address = address
    this.#options = options
    this.#dialled = socket
    this.#socket = socket
    this.#transport = new SocketTransport(socket)
    this.commandBuffer = new CommandBuffer(this.#transport)
    this.#reader = new FrameReader(options.maxFrameBytes, (type, buffer, start, end) => {
      this.#onFrame(type, buffer, start, end)
    })
  }

  /**
   * Connects and completes the handshake.
   *
   * @throws {ConnectionError | HandshakeError | PeerError} on failure, or the signal's reason on
   *   abort.
   */
  static open(
    address: Address,
    options: ConnectionOptions & Extensions,
    signal?: AbortSignal,
  ): Promise<Connection> {
    return retryAfterPause(() => Connection.#attempt(address, options, signal))
  }

  static async #attempt(
    address: Address,
    options: ConnectionOptions & Extensions,
    signal?: AbortSignal,
  ): Promise<Connection> {
    const dialledAt = performance.now()
    const socket = await dial(address, { ...options, signal })
    const connection = new Connection(address, options, socket)
    connection.recordRoundTrip(dialledAt)
    const stopListening = onAbort(signal, () => connection.destroy())
    const timeout = startTimeout(options.handshakeTimeoutMs, () => {
      const text = `no handshake with ${address.key} within ${options.handshakeTimeoutMs} ms`
      connection.destroy(
        new ConnectionError('ERR_HANDSHAKE_TIMEOUT', text, { address: address.key }),
      )
    })
    try {
      connection.#listen(socket)
      signal?.throwIfAborted()
      await connection.#handshake()
      if (connection.#isClosed) throw connection.#failure ?? connection.#lost()
      // Give up the connection after a long pause of this process. A response that waited in the
      // socket meanwhile does not prove that nsqd has kept the connection.
      timeout.check()
      if (timeout.pausedMs >= maxIdleMs(options)) throw connection.#lost()
    } catch (error) {
      const failure = connection.#failure
      connection.destroy()
      signal?.throwIfAborted()
      const found =
        failure?.message === HTTP_RESPONSE ? await identifyHttpPort(address, signal) : undefined
      signal?.throwIfAborted()
      if (found !== undefined)
        throw new WrongPortError(address.key, found, 'unexpected HTTP response: ')
      throw failure ?? error
    } finally {
      timeout.stop()
      stopListening()
    }
    if (connectChannel.hasSubscribers) {
      connectChannel.publish({ address: address.key, server: connection.server })
    }
    return connection
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Whether a pause of this process has just ended. If so, a disconnect does not mean that nsqd is
   * down.
   */
  get followsPause(): boolean {
    this.checkForPause()
    return this.#watchdog?.followsPause === true
  }

  /** Calls the handler's `onPause` if a pause has ended that no timer has detected yet. */
  checkForPause(): void {
    this.#watchdog?.checkForPause()
  }

  /**
   * Sends a NOP at once if the connection is idle. nsqd drops a client two heartbeat intervals after
   * its last command, and an idle client's last command may already be one interval old.
   */
  keepAlive(): void {
    if ((this.#watchdog?.idleMs ?? 0) < IDLE_MS) return
    this.commandBuffer.bytes(NOP)
    this.commandBuffer.flush()
  }

  /** How long an nsqd that sends fast heartbeats has been silent; undefined for any other nsqd. */
  get silentMs(): number | undefined {
    return this.server?.fastHeartbeats ? this.#watchdog?.silentMs : undefined
  }

  /** Records that the response to a request sent at `sentAt` has just arrived. */
  recordRoundTrip(sentAt: number): void {
    this.roundTripMs = Math.min(this.roundTripMs, performance.now() - sentAt)
  }

  /**
   * Passes all further frames to `handler`. Call this in the turn of the event loop in which `open`
   * resolved.
   *
   * @param timeoutMs the shortest timeout that the handler counts in `onWatch`.
   */
  attach(handler: ConnectionHandler, timeoutMs = Infinity): void {
    this.#handler = handler
    if (this.#isClosed) {
      queueMicrotask(() => handler.onClose(this.#failure))
      return
    }
    const watchdog = new Watchdog(this.address.key, this.#options, this.#transport, timeoutMs, {
      onTick: (elapsedMs) => handler.onWatch(elapsedMs),
      onTimeout: (error) => this.destroy(error),
      onPause: (isStale, pausedMs) => {
        if (this.#isClosed) return
        handler.onPause?.(isStale, pausedMs)
        // Probe with a NOP, which a peer that has dropped the connection answers with a reset. The
        // NOP is deferred, because another command may be half written.
        if (isStale) queueMicrotask(() => this.commandBuffer.bytes(NOP))
      },
    })
    this.#watchdog = watchdog
    this.commandBuffer.mayFlush = () => {
      watchdog.checkForPause()
      if (!this.#socket.writable || handler.mayFlush?.() === false) return false
      watchdog.onWrite()
      return true
    }
    this.#resume()
  }

  /** Sends what is buffered, then closes. */
  end(): void {
    this.commandBuffer.flush()
    if (this.#transport.pendingBytes() === 0 || this.#isClosed) {
      this.destroy()
      return
    }
    // No timeout is needed here, because the watchdog closes a socket that never drains.
    this.commandBuffer.close()
    if (this.#layer === undefined) {
      this.#socket.end(() => this.destroy())
      return
    }
    const poll = setInterval(() => {
      if (this.#transport.pendingBytes() > 0 && !this.#isClosed) return
      clearInterval(poll)
      this.destroy()
    }, 5)
  }

  /**
   * Like {@link destroy}, but also discards the bytes that the kernel has not delivered. Those
   * would otherwise reach nsqd when the network recovers.
   */
  reset(error: NsqError): void {
    if (this.localKey !== '' && this.#dialled instanceof Socket) this.#dialled.resetAndDestroy()
    this.destroy(error)
  }

  /** Closes at once. The first call's error is the one reported. */
  destroy(error?: NsqError): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#failure = error
    this.#watchdog?.stop()
    this.commandBuffer.close()
    this.#layer?.close()
    this.#socket.destroy()
    this.#waiter?.reject(error ?? this.#lost())
    this.#waiter = undefined
    this.#handler?.onClose(error)
  }

  onBytes(chunk: Buffer): void {
    if (this.#isClosed) return
    try {
      this.#reader.push(chunk)
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      this.destroy(new PeerError(error.message, { address: this.address.key }))
    }
  }

  onFailure(cause: Error): void {
    const text = `failed to decompress data from ${this.address.key}: ${cause.message}`
    this.destroy(new PeerError(text, { address: this.address.key, cause }))
  }

  // --- the handshake

  async #handshake(): Promise<void> {
    const options = this.#options
    this.commandBuffer.bytes(Buffer.from(MAGIC_V2))
    this.commandBuffer.bytes(encodeIdentify(identifyBody(options)))
    this.commandBuffer.flush()
    const startedAt = performance.now()
    const reply = await this.#response('ERR_IDENTIFY', 'failed to IDENTIFY - ')
    this.recordRoundTrip(startedAt)
    const server = readServerInfo(reply)
    if (server === undefined) throw this.#unexpected('IDENTIFY', reply)
    this.server = server
    this.commandBuffer.supportsHeaders = server.headers
    this.commandBuffer.limits = server.limits
    this.#checkGranted(server)
    if (server.tls && options.tls !== false) await this.#startTls()
    if (server.snappy && options.snappy) await this.#startSnappy()
    else if (server.deflate && options.deflate) await this.#startDeflate()
    if (server.authRequired) await this.#authenticate()
  }

  #checkGranted(server: ServerInfo): void {
    const options = this.#options
    const refused: string[] = []
    const needsTls = options.requireTls || (server.authRequired && options.authSecret !== '')
    if (options.tls !== false && !server.tls && needsTls) refused.push('TLS')
    if (options.requireCompression) {
      if (options.deflate && !server.deflate) refused.push('deflate')
      if (options.snappy && !server.snappy) refused.push('snappy')
    }
    if (refused.length === 0) return
    const text = `${this.address.key} did not enable ${refused.join(' and ')}`
    throw new HandshakeError('ERR_FEATURE_REFUSED', text, { address: this.address.key })
  }

  async #startTls(): Promise<void> {
    if (this.#reader.rest().length > 0) throw this.#unexpected('IDENTIFY', 'bytes before TLS')
    this.#socket.removeAllListeners('data')
    const given = typeof this.#options.tls === 'object' ? this.#options.tls : undefined
    const secure = await upgradeToTls(this.#socket, this.address, given)
    if (this.#isClosed) {
      secure.destroy()
      throw this.#failure ?? this.#lost()
    }
    this.#socket.removeAllListeners('close')
    this.#socket = secure
    this.#transport = new SocketTransport(secure)
    this.commandBuffer.use(this.#transport)
    this.#listen(secure)
    await this.#expectOk('TLS')
  }

  async #startSnappy(): Promise<void> {
    const codec = await loadCodec()
    await this.#startLayer('snappy', (below) => snappyLayer(below, this, codec))
  }

  async #startDeflate(): Promise<void> {
    const level = this.#options.deflateLevel
    await this.#startLayer('deflate', (below) => deflateLayer(below, this, level))
  }

  /**
   * Starts a compression layer. Bytes that were already read past the last response belong to the
   * new layer.
   */
  async #startLayer(name: string, make: (below: Transport) => Layer): Promise<void> {
    if (this.#isClosed) throw this.#failure ?? this.#lost()
    const layer = make(this.#transport)
    this.#layer = layer
    this.#transport = layer
    this.commandBuffer.use(layer)
    const rest = this.#reader.rest()
    this.#reader.stop()
    if (rest.length > 0) layer.receive(rest)
    await this.#expectOk(name)
  }

  async #expectOk(step: string): Promise<void> {
    const reply = await this.#response('ERR_IDENTIFY', `${step} failed - `)
    if (reply !== 'OK') throw this.#unexpected(step, reply)
  }

  async #authenticate(): Promise<void> {
    const { authSecret } = this.#options
    const address = this.address.key
    if (authSecret === '') {
      throw new HandshakeError(
        'ERR_AUTH_REQUIRED',
        `${address} requires AUTH, but authSecret is not set`,
        {
          address,
        },
      )
    }
    this.commandBuffer.bytes(encodeAuth(authSecret))
    const reply = await this.#response('ERR_AUTH', 'error authenticating: ', secretHint(authSecret))
    this.auth = readAuthInfo(reply)
    if (this.auth === undefined) throw this.#unexpected('AUTH', reply)
  }

  /**
   * Reads the next frame and returns its text; throws for an error frame. The reader stops after
   * that frame.
   */
  async #response(code: HandshakeErrorCode, textBefore: string, textAfter = ''): Promise<string> {
    if (this.#isClosed) throw this.#failure ?? this.#lost()
    const frame = new Promise<string>((resolve, reject) => {
      this.#waiter = { resolve, reject }
    })
    this.#resume()
    try {
      return await frame
    } catch (cause) {
      if (!(cause instanceof ServerError)) throw cause
      throw new HandshakeError(code, textBefore + cause.message + textAfter, {
        address: this.address.key,
        cause,
      })
    }
  }

  /** Continues after the frame at which the reader stopped. */
  #resume(): void {
    const rest = this.#reader.rest()
    if (rest.length > 0) this.onBytes(rest)
  }

  #unexpected(step: string, reply: string): PeerError {
    const shown = JSON.stringify(reply.slice(0, 100))
    return new PeerError(`${this.address.key} answered ${step} with ${shown}`, {
      address: this.address.key,
    })
  }

  #lost(cause?: unknown): ConnectionError {
    // A port that expects TLS closes the connection without a response.
    const hint =
      this.server === undefined
        ? " before any response; is it nsqd's TCP port (4150 by default)?"
        : ''
    const text = `connection to ${this.address.key} lost${hint}`
    return new ConnectionError('ERR_CONNECTION_LOST', text, { address: this.address.key, cause })
  }

  // --- socket events

  #listen(socket: Duplex): void {
    let cause: Error | undefined
    const { localAddress, localPort } = socket instanceof Socket ? socket : {}
    this.localKey = localAddress === undefined ? '' : `${localAddress}:${localPort}`
    socket.on('data', (chunk: Buffer) => {
      if (this.#watchdog !== undefined) this.#watchdog.hasRead = true
      if (this.#layer === undefined) this.onBytes(chunk)
      else this.#layer.receive(chunk)
    })
    socket.on('error', (error) => {
      cause = error
    })
    socket.on('close', () => this.destroy(this.#lost(cause)))
  }

  #onFrame(type: number, buffer: Buffer, start: number, end: number): void {
    if (this.#isClosed) return
    const handler = this.#handler
    if (handler === undefined) {
      this.#onHandshakeFrame(type, buffer, start, end)
    } else if (type === FRAME_TYPE_MESSAGE) {
      handler.onMessage(buffer, start, end)
    } else if (type === FRAME_TYPE_RESPONSE) {
      const tag = this.#options.partitionTags ? readPartitionTag(buffer, start, end) : undefined
      this.partitionTag = tag
      if (tag !== undefined) end -= PARTITION_TAG_BYTES
      if (end - start === 2 && buffer[start] === O && buffer[start + 1] === K) handler.onOk()
      else this.#onRareResponse(buffer.subarray(start, end), handler)
    } else if (type === FRAME_TYPE_ERROR) {
      const error = new ServerError(buffer.toString('utf8', start, end), this.address.key)
      const readsOn = handler.onServerError(error) === true
      if (error.fatal && !readsOn) this.destroy(error)
    } else {
      this.destroy(new PeerError(`unknown frame type ${type}`, { address: this.address.key }))
    }
  }

  #onHandshakeFrame(type: number, buffer: Buffer, start: number, end: number): void {
    const text = buffer.toString('utf8', start, end)
    if (text === RESPONSE_HEARTBEAT) {
      this.commandBuffer.bytes(NOP)
      return
    }
    // There is always a waiter, because the reader is stopped between two steps of the handshake.
    const waiter = this.#waiter
    this.#waiter = undefined
    this.#reader.stop()
    if (type === FRAME_TYPE_RESPONSE) waiter?.resolve(text)
    else if (type === FRAME_TYPE_ERROR) waiter?.reject(new ServerError(text, this.address.key))
    else waiter?.reject(this.#foreignFrame(type, buffer.subarray(start - FRAME_HEADER_BYTES, end)))
  }

  #foreignFrame(type: number, frame: Buffer): PeerError {
    const found = portOfRefusal(frame)
    if (found !== undefined) return new WrongPortError(this.address.key, found)
    return this.#unexpected('the handshake', `a frame of type ${type}`)
  }

  #onRareResponse(data: Buffer, handler: ConnectionHandler): void {
    const text = data.toString()
    const receipt = decodeReceipt(data)
    if (receipt !== undefined) {
      handler.onReceipt(receipt.id)
    } else if (text === RESPONSE_HEARTBEAT) {
      this.commandBuffer.bytes(NOP)
      handler.onHeartbeat()
    } else if (text === RESPONSE_CLOSE_WAIT) {
      handler.onCloseWait()
    } else if (handler.onExtension?.(text, data) !== true) {
      this.destroy(this.#unexpected('a command', text))
    }
  }
}
