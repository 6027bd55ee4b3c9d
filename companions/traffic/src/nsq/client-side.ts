// Hot. Parses the client's stream into commands.
//
// command => NAME[SP param]*LF[ size(int32) body ]

import {
  isValidName,
  MAGIC_V1,
  MAGIC_V2,
  MAX_COMMAND_LINE_BYTES,
  MESSAGE_ID_BYTES,
  readUint32,
} from '@tsq/protocol'

import { Body } from './body.ts'
import { type ClientCommandName, commandAt } from './command-names.ts'
import { Cursor } from './cursor.ts'
import type { Reader } from './reader.ts'
import { containsPublish, findCommand, MAX_VALID_LINE_BYTES } from './resync/command-search.ts'
import { isHex } from './resync/frame-search.ts'
import { HTTP, LOOKUP } from './others/other-protocols.ts'
import type { SessionOptions } from './session-options.ts'
import type { ProtocolHandler } from './handlers/protocol-handler.ts'

const LF = 0x0a
const CR = 0x0d
const SP = 0x20
const MAGIC_BYTES = 4
const SIZE_BYTES = 4
const FIN_AND_SPACE = 0x4649_4e20
const FIN_BYTES = 4 + MESSAGE_ID_BYTES + 1
/** An IDENTIFY longer than this is not read. */
const MAX_IDENTIFY_BYTES = 64 * 1024
const MAX_PARAMETERS = 3
/** Longer lines are not compared with the one before. */
const MAX_SAME_BYTES = 128
/** Enough for the message count at the start of an MPUB. */
const MIN_KEPT_BYTES = 16

/** A guessed body with this many bytes left may come from a false size. */
const SUSPECT_BODY_BYTES = 64 * 1024

const MAGIC = 0
const LINE = 1
const SIZE = 2
const BODY = 3
const SEARCHING = 4

export class ClientSide implements Reader {
  isStopped = false
  isSure: boolean
  readonly cursor: Cursor
  readonly #session: ProtocolHandler
  readonly #options: SessionOptions
  readonly #body = new Body()
  #state = MAGIC
  /** An incomplete line or size. */
  #held: Buffer = Buffer.alloc(0)
  #heldLength = 0
  /** The command being parsed. */
  #command: ClientCommandName = 'NOP'
  #topic = ''
  #delay = Number.NaN
  #beganAt = 0
  /** The line of the current publish. The next one is usually identical, and is then not parsed again. */
  readonly #line = new Uint8Array(MAX_SAME_BYTES)
  #lineLength = 0
  /** Where the parameters of the current line begin and end. */
  readonly #from = new Int32Array(MAX_PARAMETERS)
  readonly #to = new Int32Array(MAX_PARAMETERS)
  #parameters = 0
  /** The tail of an unsuccessful search. It may begin a line that the next read completes. */
  #unsearched: Buffer | undefined
  /** Where the latest search found a command. */
  #foundAt = -1

  constructor(session: ProtocolHandler, options: SessionOptions, isMidStream: boolean) {
    this.#session = session
    this.#options = options
    this.isSure = !isMidStream
    this.cursor = new Cursor(isMidStream)
    if (isMidStream) this.#state = SEARCHING
  }

  read(view: Buffer, at: number): number {
    if (this.#session.isResyncing) this.#checkGuess(view, at)
    const earlier = this.#unsearched
    if (earlier === undefined) return this.#read(view, 0, at)
    this.#unsearched = undefined
    this.cursor.offset -= earlier.length
    return this.#read(Buffer.concat([earlier, view]), earlier.length, at) - earlier.length
  }

  /** @param readStart where the new bytes begin in `view` */
  #read(view: Buffer, readStart: number, at: number): number {
    let from = 0
    while (from < view.length && !this.isStopped) {
      switch (this.#state) {
        case LINE:
          from = this.#readLine(view, from, at)
          break
        case BODY:
          if (!this.isSure && containsPublish(view.subarray(from, from + this.#body.left))) {
            this.#session.suspect()
          }
          from += this.#body.take(view, from)
          if (this.#body.left === 0) this.#finishBody(at)
          break
        case SIZE:
          from = this.#readSize(view, from, at)
          break
        case MAGIC:
          from = this.#readMagic(view, from, at)
          break
        default:
          from = this.#search(view, from, readStart)
      }
    }
    this.cursor.offset += from
    if (this.#isBetween()) this.cursor.start = this.cursor.offset
    else if (this.#session.isResyncing) this.#session.resync.confidence.onPartialRead()
    return from
  }

  skip(length: number, at: number, isTimed = true): void {
    if (this.#state === BODY && length <= this.#body.left) {
      this.#body.miss(length, isTimed)
      if (this.#body.left > 0) return
      this.#finishBody(at)
      this.cursor.start = this.cursor.offset
    } else this.lose(at)
  }

  lose(at: number): void {
    this.#heldLength = 0
    this.#unsearched = undefined
    if (this.#state === SEARCHING) return
    const wasSure = this.isSure
    this.#state = SEARCHING
    this.isSure = false
    this.cursor.lose()
    this.#session.onDesync('client', wasSure, at)
  }

  /** Whether the next byte begins a command. */
  #isBetween(): boolean {
    return this.#state === LINE && this.#heldLength === 0
  }

  #readMagic(view: Buffer, from: number, at: number): number {
    if (this.#heldLength === 0 && HTTP.isRequest(view)) {
      this.#session.switchProtocol(HTTP, at)
      return from
    }
    const next = this.#hold(view, from, MAGIC_BYTES)
    if (this.#heldLength < MAGIC_BYTES) return next
    this.#heldLength = 0
    this.#state = LINE
    if (beginsWith(this.#held, MAGIC_V1)) this.#session.switchProtocol(LOOKUP, at)
    else if (!beginsWith(this.#held, MAGIC_V2)) this.lose(at)
    return next
  }

  /** Adds bytes to the held ones until there are `wanted`. Returns where it stopped. */
  #hold(view: Buffer, from: number, wanted: number): number {
    const taken = Math.min(wanted - this.#heldLength, view.length - from)
    const needed = this.#heldLength + taken
    if (needed > this.#held.length) {
      const grown = Buffer.allocUnsafe(Math.max(64, 2 * needed))
      this.#held.copy(grown, 0, 0, this.#heldLength)
      this.#held = grown
    }
    view.copy(this.#held, this.#heldLength, from, from + taken)
    this.#heldLength = needed
    return from + taken
  }

  #readLine(view: Buffer, start: number, at: number): number {
    let from = start
    if (this.#heldLength === 0) {
      const { cursor } = this
      this.#beganAt = at
      cursor.start = cursor.offset + from
      // Fast path: a consumer sends mostly FINs.
      while (
        from + FIN_BYTES <= view.length &&
        view[from + FIN_BYTES - 1] === LF &&
        readUint32(view, from) === FIN_AND_SPACE
      ) {
        this.#session.commands.onFinOrReq('FIN', view, from + 4, Number.NaN, at)
        from += FIN_BYTES
        cursor.start += FIN_BYTES
      }
      if (from === view.length) return from
      if (this.#lineLength > 0 && this.#isSameLine(view, from)) {
        this.#state = SIZE
        return from + this.#lineLength
      }
    }
    const end = view.indexOf(LF, from)
    const length = this.#heldLength + (end === -1 ? view.length : end + 1) - from
    if (length > MAX_COMMAND_LINE_BYTES) {
      this.lose(at)
      return from
    }
    if (end === -1) return this.#hold(view, from, length)
    if (this.#heldLength === 0) {
      this.#runLine(view, from, end, at)
      return end + 1
    }
    this.#hold(view, from, length)
    this.#heldLength = 0
    this.#runLine(this.#held, 0, length - 1, at)
    return end + 1
  }

  #isSameLine(view: Buffer, from: number): boolean {
    const length = this.#lineLength
    if (from + length > view.length) return false
    for (let i = 0; i < length; i++) if (view[from + i] !== this.#line[i]) return false
    return true
  }

  /** @param end where the LF is. */
  #runLine(source: Buffer, start: number, end: number, at: number): void {
    this.#lineLength = 0
    const command = this.#split(source, start, end)
    if (command === undefined || !(this.isSure || this.#isValid(command, source))) {
      this.lose(at)
      return
    }
    this.#command = command
    const session = this.#session
    const [first, second] = [this.#from[0]!, this.#from[1]!]
    switch (command) {
      case 'FIN':
      case 'REQ':
      case 'TOUCH':
        if (this.#parameters === 0 || this.#to[0]! - first !== MESSAGE_ID_BYTES) this.lose(at)
        else if (command === 'TOUCH') session.commands.onTouch(source, first, at)
        else session.commands.onFinOrReq(command, source, first, this.#delayOf(command, source), at)
        break
      case 'RDY':
        session.commands.onRdy(this.#number(source, 0), at)
        break
      case 'SUB':
        session.commands.onSub(
          session.names.find(source, first, this.#to[0]!),
          session.names.find(source, second, this.#to[1]!),
          at,
        )
        break
      case 'NOP':
      case 'CLS':
        session.commands.onNopOrCls(command, at)
        break
      case 'IDENTIFY':
      case 'AUTH':
      case 'PUB':
      case 'MPUB':
      case 'DPUB':
      case 'PUB_EXT':
      case 'MPUB_EXT':
        this.#topic = this.#parameters === 0 ? '' : session.names.find(source, first, this.#to[0]!)
        this.#delay = this.#delayOf(command, source)
        this.#state = SIZE
        if (end + 1 - start > MAX_SAME_BYTES) return
        this.#lineLength = end + 1 - start
        for (let i = start; i <= end; i++) this.#line[i - start] = source[i]!
    }
  }

  /** Finds the parameters of a line. Returns its command; undefined if that is unknown. */
  #split(source: Buffer, start: number, lineEnd: number): ClientCommandName | undefined {
    const end = lineEnd > start && source[lineEnd - 1] === CR ? lineEnd - 1 : lineEnd
    let nameEnd = start
    while (nameEnd < end && source[nameEnd] !== SP) nameEnd += 1
    this.#parameters = 0
    this.#from.fill(0)
    this.#to.fill(0)
    let from = nameEnd + 1
    while (from <= end && this.#parameters < MAX_PARAMETERS) {
      let to = from
      while (to < end && source[to] !== SP) to += 1
      this.#from[this.#parameters] = from
      this.#to[this.#parameters] = to
      this.#parameters += 1
      from = to + 1
    }
    return commandAt(source, start, nameEnd)
  }

  /** Microseconds; NaN where the command has no delay. */
  #delayOf(command: ClientCommandName, source: Buffer): number {
    return command === 'REQ' || command === 'DPUB' ? this.#number(source, 1) * 1_000 : Number.NaN
  }

  /** Parses a decimal parameter; NaN if it is invalid. An empty one is 0, as in nsqd. */
  #number(source: Buffer, index: number): number {
    let value = 0
    for (let i = this.#from[index]!; i < this.#to[index]!; i++) {
      const digit = source[i]! - 0x30
      if (digit < 0 || digit > 9) return Number.NaN
      value = value * 10 + digit
    }
    return value
  }

  #readSize(view: Buffer, from: number, at: number): number {
    let next = from + SIZE_BYTES
    let size: number
    if (this.#heldLength === 0 && next <= view.length) size = readUint32(view, from)
    else {
      next = this.#hold(view, from, SIZE_BYTES)
      if (this.#heldLength < SIZE_BYTES) return next
      size = readUint32(this.#held, 0)
      this.#heldLength = 0
    }
    if (size > this.#options.maxBodyBytes) {
      this.lose(at)
      return next
    }
    const isShort = this.#command === 'IDENTIFY'
    const kept = isShort ? MAX_IDENTIFY_BYTES : Math.max(MIN_KEPT_BYTES, this.#options.keptBytes)
    this.#body.begin(size, kept)
    this.#state = BODY
    if (size === 0) this.#finishBody(at)
    return next
  }

  #finishBody(at: number): void {
    const body = this.#body
    this.#state = LINE
    // The M that a search found may have been the last byte of a body.
    if (this.cursor.start === this.#foundAt && this.#command === 'MPUB' && !isBatch(body)) {
      this.#command = 'PUB'
      this.#lineLength = 0
    }
    if (this.#command === 'IDENTIFY') this.#session.commands.onIdentify(body, at)
    else if (this.#command === 'AUTH') this.#session.commands.onAuth(at)
    else
      this.#session.commands.onPublish(
        this.#command,
        this.#topic,
        this.#delay,
        body,
        this.#beganAt,
        at,
      )
  }

  /**
   * Runs before each read during a resync. A false size could swallow much of the stream, so a long guessed body is
   * abandoned when a read begins with a valid command.
   */
  #checkGuess(view: Buffer, at: number): void {
    const session = this.#session
    const isFirst = view.length === session.fromClient.bytesSeen
    if (isFirst && (beginsWith(view, MAGIC_V2) || beginsWith(view, MAGIC_V1))) {
      session.onMagic()
      if (this.isSure) this.#state = MAGIC
      return
    }
    session.resync.beforeClientRead(view, at)
    if (this.isSure || this.#state !== BODY) return
    if (this.#body.left < SUSPECT_BODY_BYTES || !this.#isCommand(view, 0)) return
    this.lose(at)
    this.#state = LINE
  }

  #search(view: Buffer, from: number, readStart: number): number {
    const found = findCommand(view, from, readStart, (start) => this.#isCommand(view, start))
    if (found === -1) {
      const line = Math.max(from, view.lastIndexOf(LF) + 1, view.length - MAX_VALID_LINE_BYTES)
      if (line < view.length) this.#unsearched = Buffer.from(view.subarray(line))
      return view.length
    }
    this.#state = LINE
    this.#foundAt = this.cursor.offset + found
    return found
  }

  /** Whether a complete line that nsqd would accept begins at `from`. */
  #isCommand(view: Buffer, from: number): boolean {
    const end = view.subarray(from, from + MAX_COMMAND_LINE_BYTES).indexOf(LF)
    if (end === -1) return false
    const command = this.#split(view, from, from + end)
    return command !== undefined && this.#isValid(command, view)
  }

  #isValid(command: ClientCommandName, source: Buffer): boolean {
    const count = this.#parameters
    switch (command) {
      case 'NOP':
      case 'CLS':
      case 'IDENTIFY':
      case 'AUTH':
        return count === 0
      case 'RDY':
        return count === 1 && this.#isNumber(source, 0)
      case 'FIN':
      case 'TOUCH':
        return count === 1 && this.#isId(source)
      case 'REQ':
        return count >= 2 && this.#isId(source) && this.#isNumber(source, 1)
      case 'SUB':
        return count >= 2 && this.#isName(source, 0) && this.#isName(source, 1)
      case 'DPUB':
        return count === 2 && this.#isName(source, 0) && this.#isNumber(source, 1)
      case 'PUB':
      case 'MPUB':
      case 'PUB_EXT':
      case 'MPUB_EXT':
        break
    }
    return count >= 1 && this.#isName(source, 0)
  }

  #isNumber(source: Buffer, index: number): boolean {
    return this.#to[index]! > this.#from[index]! && !Number.isNaN(this.#number(source, index))
  }

  #isId(source: Buffer): boolean {
    const from = this.#from[0]!
    return from + MESSAGE_ID_BYTES === this.#to[0] && isHex(source, from)
  }

  #isName(source: Buffer, index: number): boolean {
    return isValidName(source.toString('latin1', this.#from[index], this.#to[index]))
  }
}

/** Whether the body could hold as many messages as its first four bytes say. */
function isBatch({ source, start, end, size }: Body): boolean {
  if (end - start < SIZE_BYTES) return size > SIZE_BYTES
  const count = readUint32(source, start)
  return count > 0 && SIZE_BYTES + count * (SIZE_BYTES + 1) <= size
}

function beginsWith(bytes: Buffer, magic: string): boolean {
  return bytes.toString('latin1', 0, MAGIC_BYTES) === magic
}
