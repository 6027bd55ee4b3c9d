// Hot: every recorded publish is copied once, to here.

import { crc32c } from '@node-rs/crc32'

import type { CommandName } from '../../nsq/command-names.ts'
import {
  BLOCK_HEADER_BYTES,
  BLOCK_MAGIC,
  CHANNEL,
  CONNECTION,
  EXCHANGE,
  EXCHANGE_BYTES,
  NEXT_PUB,
  NEXT_PUB_BYTES,
  NO_DELAY,
  NOTE,
  OUTCOME,
  OUTCOME_BYTES,
  PUBLISH,
  PUBLISH_BYTES,
  PUBLISH_COMMANDS,
  RECORD_HEADER_BYTES,
  SERVER,
  TOPIC,
  writeSequence,
  writeTime,
  writeUint32,
} from './format.ts'
import type { RecordedConnection } from './recorded.ts'

const BLOCK_BYTES = 1 << 20
const BLOCK_AGE_US = 1_000_000
/** Room for the record headers and for the topic and connection records that a publish may need. */
const MAX_OVERHEAD_BYTES = 1_024
/** Longer bodies are copied faster by `set`, although that allocates a view. */
const LONG_BYTES = 48
const MAX_UINT32 = 0xffff_ffff

/** Collects records into blocks, which end at 1 MiB or after a second. */
export class BlockWriter {
  readonly #onBlock: (block: Buffer) => void
  readonly #describe: () => Omit<RecordedConnection, 'number'>
  #buffer: Buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES)
  #length = BLOCK_HEADER_BYTES
  #records = 0
  #beganAt = 0
  /** A run of OK responses that is not written yet. */
  #firstOk = 0
  #oks = 0
  /** The last publish of this block; 0 if there is none. */
  #lastSequence = 0
  #lastAt = 0
  #lastTopic: string | undefined
  #lastTopicNumber = 0
  #lastConnection = -1
  #lastServer = ''
  #nextChannel: Buffer | undefined
  /** The topics and connections that this block has defined. */
  readonly #topics = new Map<string, number>()
  readonly #connections = new Set<number>()

  /**
   * @param onBlock gets a block that is borrowed for the call
   * @param describe returns the connection of the publish or exchange being written
   */
  constructor(
    onBlock: (block: Buffer) => void,
    describe: () => Omit<RecordedConnection, 'number'>,
  ) {
    this.#onBlock = onBlock
    this.#describe = describe
  }

  /** The size of the block that is not written yet. */
  get pendingBytes(): number {
    return this.#length
  }

  /** Makes the next publish one to this channel only. */
  channel(name: string): void {
    this.#nextChannel = Buffer.from(name)
  }

  /**
   * @param delay microseconds, or NaN
   * @param source has the body, from `start` to `end`; copied
   */
  publish(
    sequence: number,
    at: number,
    connection: number,
    topic: string,
    delay: number,
    command: CommandName,
    source: Uint8Array,
    start = 0,
    end = source.length,
  ): void {
    const length = end - start
    this.#makeRoom(PUBLISH_BYTES + length + MAX_OVERHEAD_BYTES)
    if (connection !== this.#lastConnection) this.#useConnection(connection, at)
    if (topic !== this.#lastTopic) this.#useTopic(topic, at)
    if (this.#nextChannel !== undefined) this.#useChannel(this.#nextChannel, at)
    const time = Math.floor(at)
    const passed = time - this.#lastAt
    const isNext = this.#lastSequence > 0 && sequence === this.#lastSequence + 1
    this.#lastSequence = sequence
    this.#lastAt = time
    let offset: number
    if (command === 'PUB' && isNext && passed >= 0 && passed <= MAX_UINT32) {
      offset = this.#begin(NEXT_PUB, NEXT_PUB_BYTES + length, at)
      writeUint32(this.#buffer, offset, passed)
      writeUint32(this.#buffer, offset + 4, connection)
      this.#buffer[offset + 8] = this.#lastTopicNumber
      this.#buffer[offset + 9] = this.#lastTopicNumber >>> 8
      offset += NEXT_PUB_BYTES
    } else {
      offset = this.#begin(PUBLISH, PUBLISH_BYTES + length, at)
      const buffer = this.#buffer
      writeSequence(buffer, offset, sequence)
      writeTime(buffer, offset + 8, at)
      buffer.writeUInt32LE(connection, offset + 16)
      buffer.writeUInt16LE(this.#lastTopicNumber, offset + 20)
      buffer.writeUInt32LE(
        Number.isNaN(delay) ? NO_DELAY : Math.min(delay / 1_000, NO_DELAY - 1),
        offset + 22,
      )
      buffer[offset + 26] = PUBLISH_COMMANDS.indexOf(command)
      offset += PUBLISH_BYTES
    }
    copyBytes(source, start, end, this.#buffer, offset)
  }

  /** @param code of the error; empty for OK */
  outcome(sequence: number, at: number, code: string): void {
    // Most responses are OK and in order. A run of those is one record.
    if (code !== '' || sequence !== this.#firstOk + this.#oks) this.#writeOks(at)
    if (code !== '') {
      this.#outcome(sequence, 1, at, code)
      return
    }
    if (this.#oks === 0) this.#firstOk = sequence
    this.#oks += 1
  }

  /** @param parts the JSON and the two bodies; copied */
  exchange(at: number, connection: number, parts: readonly [Buffer, Buffer, Buffer]): void {
    const bytes = parts.reduce((sum, { length }) => sum + length, EXCHANGE_BYTES)
    this.#makeRoom(bytes + MAX_OVERHEAD_BYTES)
    if (connection !== this.#lastConnection) this.#useConnection(connection, at)
    let offset = this.#begin(EXCHANGE, bytes, at)
    writeUint32(this.#buffer, offset, connection)
    writeUint32(this.#buffer, offset + 4, parts[0].length)
    writeUint32(this.#buffer, offset + 8, parts[1].length)
    offset += EXCHANGE_BYTES
    for (const part of parts) offset += part.copy(this.#buffer, offset)
  }

  note(at: number, text: string): void {
    const bytes = Buffer.from(text)
    this.#makeRoom(bytes.length + MAX_OVERHEAD_BYTES)
    const offset = this.#begin(NOTE, 8 + bytes.length, at)
    writeTime(this.#buffer, offset, at)
    bytes.copy(this.#buffer, offset + 8)
  }

  /** Writes the block if it is a second old, or the clock was set back. */
  tick(at: number): void {
    if (this.#records + this.#oks > 0 && Math.abs(at - this.#beganAt) >= BLOCK_AGE_US) this.finish()
  }

  /** Writes the current block. */
  finish(): void {
    this.#writeOks(this.#beganAt)
    if (this.#records === 0) return
    const block = this.#buffer.subarray(0, this.#length)
    const payload = block.subarray(BLOCK_HEADER_BYTES)
    BLOCK_MAGIC.copy(block)
    block.writeUInt32LE(payload.length, 4)
    block.writeUInt32LE(crc32c(payload), 8)
    block.writeUInt32LE(this.#records, 12)
    writeTime(block, 16, this.#beganAt)
    this.#onBlock(block)
    if (this.#buffer.length > BLOCK_BYTES) this.#buffer = Buffer.allocUnsafeSlow(BLOCK_BYTES)
    this.#length = BLOCK_HEADER_BYTES
    this.#records = 0
    this.#topics.clear()
    this.#connections.clear()
    this.#lastSequence = 0
    this.#lastConnection = -1
    this.#lastServer = ''
    this.#lastTopic = undefined
  }

  #writeOks(at: number): void {
    const count = this.#oks
    this.#oks = 0
    if (count > 0) this.#outcome(this.#firstOk, count, at, '')
  }

  #outcome(sequence: number, count: number, at: number, code: string): void {
    const offset = this.#begin(OUTCOME, OUTCOME_BYTES + code.length, at)
    writeSequence(this.#buffer, offset, sequence)
    this.#buffer.writeUInt32LE(count, offset + 8)
    this.#buffer.write(code, offset + OUTCOME_BYTES, 'latin1')
  }

  /** Ends the block if that many more bytes would not fit. */
  #makeRoom(bytes: number): void {
    if (this.#length + bytes > BLOCK_BYTES) this.finish()
  }

  #useConnection(number: number, at: number): void {
    this.#lastConnection = number
    if (this.#connections.has(number)) return
    const { client, nsqd, clientId, server } = this.#describe()
    const json = server === undefined ? '' : JSON.stringify(server)
    if (json !== this.#lastServer) {
      const bytes = Buffer.from(json)
      const serverAt = this.#begin(SERVER, bytes.length, at)
      bytes.copy(this.#buffer, serverAt)
      this.#lastServer = json
    }
    const text = Buffer.from(`${client}\n${nsqd}\n${clientId}`)
    const offset = this.#begin(CONNECTION, 4 + text.length, at)
    this.#connections.add(number)
    this.#buffer.writeUInt32LE(number, offset)
    text.copy(this.#buffer, offset + 4)
  }

  #useTopic(name: string, at: number): void {
    this.#lastTopic = name
    this.#lastTopicNumber = this.#topics.get(name) ?? this.#topics.size
    if (this.#topics.has(name)) return
    const offset = this.#begin(TOPIC, 2 + name.length, at)
    this.#topics.set(name, this.#lastTopicNumber)
    this.#buffer.writeUInt16LE(this.#lastTopicNumber, offset)
    this.#buffer.write(name, offset + 2, 'latin1')
  }

  #useChannel(name: Buffer, at: number): void {
    const offset = this.#begin(CHANNEL, name.length, at)
    name.copy(this.#buffer, offset)
    this.#nextChannel = undefined
  }

  /** Appends a record header, and returns the offset of the content. */
  #begin(kind: number, bytes: number, at: number): number {
    const needed = this.#length + RECORD_HEADER_BYTES + bytes
    if (needed > this.#buffer.length) {
      const grown = Buffer.allocUnsafeSlow(needed)
      this.#buffer.copy(grown, 0, 0, this.#length)
      this.#buffer = grown
    }
    if (this.#records === 0) this.#beganAt = at
    writeUint32(this.#buffer, this.#length, RECORD_HEADER_BYTES - 4 + bytes)
    this.#buffer[this.#length + 4] = kind
    this.#buffer[this.#length + 5] = 0
    this.#length = needed
    this.#records += 1
    return needed - bytes
  }
}

function copyBytes(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
): void {
  if (end - start > LONG_BYTES) {
    target.set(new Uint8Array(source.buffer, source.byteOffset + start, end - start), at)
  } else for (let i = start, to = at; i < end; i++, to++) target[to] = source[i]!
}
