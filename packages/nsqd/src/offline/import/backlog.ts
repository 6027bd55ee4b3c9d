import fs from 'node:fs'

import { crc32c } from '@node-rs/crc32'
import { readUint32 } from '@tsq/protocol'

import type { QueueFile } from './nsq/queue-files.ts'
import {
  isHexId,
  LENGTH_BYTES,
  RECORD_ATTEMPTS_OFFSET,
  RECORD_ID_OFFSET,
  RecordScanner,
  type UnreadRange,
} from './nsq/record-scanner.ts'
import { SortedRows } from './sorted-rows.ts'

// The words of a record's row. The first four identify its message.
const TIME_HIGH = 0
const TIME_LOW = 1
const ID_HIGH = 2
const ID_LOW = 3
const KEY_WORDS = 4
const FILE = 4
/** Bits 32-47 of the offset, and then 16 bits of attempts. */
const OFFSET_HIGH_AND_ATTEMPTS = 5
const OFFSET_LOW = 6
const BYTES = 7

const TWO_32 = 2 ** 32
const STEP_BYTES = 1024 * 1024

/** Stands for the topic's own queue where the index of a channel is expected. */
export const TOPIC_QUEUE = -1

/** A message, of which several queues may have a record. */
export class BacklogMessage {
  /** Where one of its records is. */
  fileIndex = 0
  offset = 0
  recordBytes = 0
  records = 0
  /** After a kill, a message of the topic's queue may be in the channels' queues too. */
  isInTopic = false
  wasDelivered = false
  /** How many entries of the next two arrays are used. */
  channelCount = 0
  readonly channels: number[] = []
  readonly attempts: number[] = []

  reset(): void {
    this.records = 0
    this.channelCount = 0
    this.isInTopic = false
    this.wasDelivered = false
  }

  /** The records of one queue must be added one after the other. */
  addRecord(channel: number, attempts: number): void {
    this.records += 1
    this.wasDelivered ||= attempts > 0
    const last = this.channelCount - 1
    if (channel === TOPIC_QUEUE) {
      this.isInTopic = true
    } else if (last >= 0 && this.channels[last] === channel) {
      // If a message is in a queue twice, the later attempt counts.
      this.attempts[last] = Math.max(this.attempts[last]!, attempts)
    } else {
      this.channels[this.channelCount] = channel
      this.attempts[this.channelCount++] = attempts
    }
  }
}

/** An index of the records in all queues of a topic. A large one is kept in a temporary file. */
export class Backlog implements Disposable {
  readonly unread: UnreadRange[] = []
  readonly files: QueueFile[] = []
  readonly #channelOfFile: number[] = []
  readonly #rows: SortedRows

  constructor(temporaryFile: string) {
    this.#rows = new SortedRows(temporaryFile)
  }

  /** Adds the unread records of a file. Add a queue's files one after the other. Yields the bytes read by each step. */
  *addFile(queueFile: QueueFile, channel: number): Generator<number> {
    const fileIndex = this.files.push(queueFile) - 1
    this.#channelOfFile.push(channel)
    const { file, fromByte, bytes } = queueFile
    const descriptor = fs.openSync(file, 'r')
    try {
      const scanner = new RecordScanner(file, descriptor, fromByte, bytes)
      let stepStart = fromByte
      while (scanner.next()) {
        this.#addRecord(scanner, fileIndex)
        if (scanner.offset - stepStart < STEP_BYTES) continue
        yield scanner.offset - stepStart
        stepStart = scanner.offset
      }
      for (const range of scanner.unread) this.unread.push(range)
      yield bytes - stepStart
    } finally {
      fs.closeSync(descriptor)
    }
  }

  #addRecord(scanner: RecordScanner, fileIndex: number): void {
    const header = scanner.header()
    const { words } = this.#rows
    const row = this.#rows.add()
    words[row + TIME_HIGH] = readUint32(header, LENGTH_BYTES)
    words[row + TIME_LOW] = readUint32(header, LENGTH_BYTES + 4)
    if (isHexId(header, RECORD_ID_OFFSET)) {
      words[row + ID_HIGH] = readHexWord(header, RECORD_ID_OFFSET)
      words[row + ID_LOW] = readHexWord(header, RECORD_ID_OFFSET + 8)
    } else {
      words[row + ID_HIGH] = TWO_32 - 1
      words[row + ID_LOW] = crc32c(header.subarray(RECORD_ID_OFFSET))
    }
    words[row + FILE] = fileIndex
    words[row + OFFSET_HIGH_AND_ATTEMPTS] =
      (Math.floor(scanner.offset / TWO_32) << 16) | header.readUInt16BE(RECORD_ATTEMPTS_OFFSET)
    words[row + OFFSET_LOW] = scanner.offset % TWO_32
    words[row + BYTES] = LENGTH_BYTES + scanner.length
  }

  /** Each message once, in the order of publishing. It is always the same object. */
  *messages(): Generator<BacklogMessage> {
    const { words } = this.#rows
    const message = new BacklogMessage()
    const key = new Uint32Array(KEY_WORDS)
    for (const row of this.#rows.inOrder()) {
      if (replaceKey(key, words, row) && message.records > 0) {
        yield message
        message.reset()
      }
      const fileIndex = words[row + FILE]!
      const packed = words[row + OFFSET_HIGH_AND_ATTEMPTS]!
      if (message.records === 0) {
        message.fileIndex = fileIndex
        message.offset = (packed >>> 16) * TWO_32 + words[row + OFFSET_LOW]!
        message.recordBytes = words[row + BYTES]!
      }
      message.addRecord(this.#channelOfFile[fileIndex]!, packed & 0xffff)
    }
    if (message.records > 0) yield message
  }

  [Symbol.dispose](): void {
    this.#rows[Symbol.dispose]()
  }
}

/** Copies a row's key. Returns whether it differs from the previous one. */
function replaceKey(key: Uint32Array, words: Uint32Array, row: number): boolean {
  let differs = false
  for (let i = 0; i < KEY_WORDS; i++) {
    differs ||= key[i] !== words[row + i]
    key[i] = words[row + i]!
  }
  return differs
}

/** Reads eight lower-case hex digits. */
function readHexWord(bytes: Buffer, offset: number): number {
  let word = 0
  for (let i = offset; i < offset + 8; i++) {
    const digit = bytes[i]!
    word = word * 16 + (digit <= 0x39 ? digit - 0x30 : digit - 0x61 + 10)
  }
  return word
}
