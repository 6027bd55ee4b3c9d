// Hot. Parses nsqd's stream into frames.
//
// frame => size(int32, counts what follows)  type(int32)  data
// message => timestamp(int64, ns)  attempts(uint16)  id(16 bytes)  body

import {
  FRAME_HEADER_BYTES,
  FRAME_SIZE_BYTES,
  FRAME_TYPE_ERROR,
  FRAME_TYPE_MESSAGE,
  MESSAGE_FRAME_HEADER_BYTES,
  readUint32,
  RESPONSE_HEARTBEAT,
} from '@tsq/protocol'

import { Body } from './body.ts'
import { Cursor } from './cursor.ts'
import type { Reader } from './reader.ts'
import { findFrame, isFrame, looksLikeMessage } from './resync/frame-search.ts'
import type { SessionOptions } from './session-options.ts'
import type { ProtocolHandler } from './handlers/protocol-handler.ts'

/** Responses are short, except for the JSON of IDENTIFY. Longer ones are truncated. */
const MAX_RESPONSE_BYTES = 64 * 1024
/** Enough for the fields between an extended message's id and its headers. */
const MIN_KEPT_BYTES = 16

/** A guessed body with this many bytes left may come from a false size. */
const SUSPECT_BODY_BYTES = 64 * 1024

const HEARTBEAT = Buffer.from(RESPONSE_HEARTBEAT)

const HEADER = 0
const DATA = 1
const SEARCHING = 2

export class ServerSide implements Reader {
  isStopped = false
  isSure: boolean
  readonly cursor: Cursor
  readonly #session: ProtocolHandler
  readonly #options: SessionOptions
  readonly #data = new Body()
  #state = HEADER
  /** Buffers a frame header that spans reads. */
  readonly #header = Buffer.alloc(MESSAGE_FRAME_HEADER_BYTES)
  #headerLength = 0
  #type = 0

  constructor(session: ProtocolHandler, options: SessionOptions, isMidStream: boolean) {
    this.#session = session
    this.#options = options
    this.isSure = !isMidStream
    this.cursor = new Cursor(isMidStream)
    if (isMidStream) this.#state = SEARCHING
  }

  read(view: Buffer, at: number): number {
    if (!this.isSure) this.#checkGuess(view, at)
    let from = 0
    while (from < view.length && !this.isStopped) {
      if (this.#state === HEADER) from = this.#readHeader(view, from, at)
      else if (this.#state === DATA) {
        from += this.#data.take(view, from)
        if (this.#data.left === 0) this.#finish(at)
      } else from = this.#search(view, from, at)
    }
    this.cursor.offset += from
    if (this.isBetween) this.cursor.start = this.cursor.offset
    else if (this.#session.isResyncing) this.#session.resync.confidence.onPartialRead()
    return from
  }

  skip(length: number, at: number, isTimed = true): void {
    if (this.#state === DATA && length <= this.#data.left) {
      this.#data.miss(length, isTimed)
      if (this.#data.left > 0) return
      this.#finish(at)
      this.cursor.start = this.cursor.offset
    } else this.lose(at)
  }

  lose(at: number): void {
    this.#headerLength = 0
    if (this.#state === SEARCHING) return
    const wasSure = this.isSure
    this.#state = SEARCHING
    this.isSure = false
    this.cursor.lose()
    this.#session.onDesync('nsqd', wasSure, at)
  }

  /** Whether the next byte begins a frame. */
  get isBetween(): boolean {
    return this.#state === HEADER && this.#headerLength === 0
  }

  /**
   * Runs before each guessed read. A false size could swallow much of the stream, so a long guessed body is abandoned
   * when a read begins with a plausible frame.
   */
  #checkGuess(view: Buffer, at: number): void {
    if (this.#session.isOtherResponse(view, at)) return
    if (this.#state !== DATA) return
    if (this.#data.left < SUSPECT_BODY_BYTES || !isFrame(view, 0, at, this.#options.maxBodyBytes))
      return
    this.lose(at)
    this.#state = HEADER
  }

  #readHeader(view: Buffer, start: number, at: number): number {
    let from = start
    if (this.#headerLength === 0) {
      // Fast path: a consumer receives mostly complete messages.
      const { cursor } = this
      for (;;) {
        cursor.start = cursor.offset + from
        const body = from + MESSAGE_FRAME_HEADER_BYTES
        if (body > view.length || readUint32(view, from + FRAME_SIZE_BYTES) !== FRAME_TYPE_MESSAGE)
          break
        const end = from + FRAME_SIZE_BYTES + readUint32(view, from)
        if (end > view.length || end < body || !this.#isLikely(view, from, at)) break
        this.#data.set(view, body, end - body)
        this.#session.frames.onMessage(view, from, this.#data, at)
        from = end
      }
      if (from === view.length) return from
    }
    from = this.#hold(view, from, FRAME_HEADER_BYTES)
    if (this.#headerLength < FRAME_HEADER_BYTES) return from
    const size = readUint32(this.#header, 0)
    this.#type = readUint32(this.#header, FRAME_SIZE_BYTES)
    const isMessage = this.#type === FRAME_TYPE_MESSAGE
    const headerBytes = isMessage ? MESSAGE_FRAME_HEADER_BYTES : FRAME_HEADER_BYTES
    const dataBytes = FRAME_SIZE_BYTES + size - headerBytes
    const isTooLong = dataBytes > this.#options.maxBodyBytes
    if (dataBytes < 0 || isTooLong || this.#type > FRAME_TYPE_MESSAGE) {
      this.lose(at)
      return from
    }
    from = this.#hold(view, from, headerBytes)
    if (this.#headerLength < headerBytes) return from
    if (isMessage && !this.#isLikely(this.#header, 0, at)) {
      this.lose(at)
      return from
    }
    const kept = Math.max(MIN_KEPT_BYTES, this.#options.keptBytes)
    this.#data.begin(dataBytes, isMessage ? kept : MAX_RESPONSE_BYTES)
    this.#headerLength = 0
    this.#state = DATA
    if (dataBytes === 0) this.#finish(at)
    return from
  }

  /** While the position is guessed, every message header must be plausible. */
  #isLikely(source: Buffer, frameAt: number, at: number): boolean {
    return this.isSure || looksLikeMessage(source, frameAt, at)
  }

  /** Adds to the header until it has `wanted` bytes. Returns where it stopped. */
  #hold(view: Buffer, from: number, wanted: number): number {
    const taken = Math.min(wanted - this.#headerLength, view.length - from)
    if (taken <= 0) return from
    // For so few bytes a loop is faster than a native copy.
    for (let i = 0; i < taken; i++) this.#header[this.#headerLength + i] = view[from + i]!
    this.#headerLength += taken
    return from + taken
  }

  #finish(at: number): void {
    this.#state = HEADER
    if (this.#type === FRAME_TYPE_MESSAGE)
      this.#session.frames.onMessage(this.#header, 0, this.#data, at)
    else if (this.#type === FRAME_TYPE_ERROR) this.#session.frames.onError(this.#data, at)
    else if (isHeartbeat(this.#data)) this.#session.frames.onHeartbeat(at)
    else this.#session.frames.onResponse(this.#data, at)
  }

  #search(view: Buffer, from: number, at: number): number {
    const found = findFrame(view, from, at, this.#options.maxBodyBytes)
    if (found === -1) return view.length
    this.#state = HEADER
    this.cursor.start = this.cursor.offset + found
    return found
  }
}

function isHeartbeat(data: Body): boolean {
  if (data.size !== HEARTBEAT.length || data.end - data.start !== HEARTBEAT.length) return false
  for (let i = 0; i < HEARTBEAT.length; i++) {
    if (data.source[data.start + i] !== HEARTBEAT[i]) return false
  }
  return true
}
