// Hot: every recorded publish is read here.

import { crc32c } from '@node-rs/crc32'

import type { CommandName } from '../../nsq/command-names.ts'
import {
  BLOCK_HEADER_BYTES,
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
  readSequence,
  readTime,
  readUint32,
  RECORD_HEADER_BYTES,
  SERVER,
  TOPIC,
} from './format.ts'
import type {
  Recorded,
  RecordedConnection,
  RecordedPublish,
  RecordedServer,
  Records,
} from './recorded.ts'

/**
 * Publishes decoded at a time. In larger batches the objects would survive long enough to make garbage collection
 * costly.
 */
const BATCH_SIZE = 256

/** Returns undefined if the checksum is wrong. */
export function openBlock(block: Buffer): Records | undefined {
  const payload = block.subarray(BLOCK_HEADER_BYTES)
  return crc32c(payload) === block.readUInt32LE(8) ? new Block(payload) : undefined
}

class Block implements Records {
  readonly others: Exclude<Recorded, RecordedPublish>[] = []
  bytes = 0
  from = Number.POSITIVE_INFINITY
  to = 0
  isInOrder = true
  readonly #payload: Buffer
  readonly #topics: string[] = []
  readonly #connections = new Map<number, RecordedConnection>()
  #server: RecordedServer | undefined

  constructor(payload: Buffer) {
    this.#payload = payload
    let time = 0
    for (let at = 0; at < payload.length;) {
      const end = at + 4 + readUint32(payload, at)
      const kind = payload[at + 4]!
      const start = at + RECORD_HEADER_BYTES
      if (kind === NEXT_PUB) {
        time += readUint32(payload, start)
        this.#add(time, end - start - NEXT_PUB_BYTES)
      } else if (kind === PUBLISH) {
        time = readTime(payload, start + 8)
        this.#add(time, end - start - PUBLISH_BYTES)
      } else this.#read(kind, payload.subarray(start, end))
      at = end
    }
  }

  *publishes(): Generator<readonly RecordedPublish[]> {
    const payload = this.#payload
    let publishes: RecordedPublish[] = []
    let sequence = 0
    let time = 0
    let channel: string | undefined
    let connection: RecordedConnection | undefined
    for (let at = 0; at < payload.length;) {
      const end = at + 4 + readUint32(payload, at)
      const kind = payload[at + 4]!
      const start = at + RECORD_HEADER_BYTES
      at = end
      let bodyAt = start + NEXT_PUB_BYTES
      let connectionAt = start + 4
      let command: CommandName = 'PUB'
      let delayMs: number | undefined
      if (kind === NEXT_PUB) {
        sequence += 1
        time += readUint32(payload, start)
      } else if (kind === PUBLISH) {
        sequence = readSequence(payload, start)
        time = readTime(payload, start + 8)
        bodyAt = start + PUBLISH_BYTES
        connectionAt = start + 16
        const delay = readUint32(payload, start + 22)
        if (delay !== NO_DELAY) delayMs = delay
        command = PUBLISH_COMMANDS[payload[start + 26]!]!
      } else {
        if (kind === CHANNEL) channel = payload.toString('utf8', start, end)
        continue
      }
      const number = readUint32(payload, connectionAt)
      if (connection?.number !== number) connection = this.#connections.get(number)!
      publishes.push({
        kind: 'publish',
        sequence,
        at: time,
        connection,
        topic: this.#topics[payload[connectionAt + 4]! | (payload[connectionAt + 5]! << 8)]!,
        delayMs,
        command,
        body: payload.subarray(bodyAt, end),
      })
      if (channel !== undefined) publishes.push({ ...publishes.pop()!, channel })
      channel = undefined
      if (publishes.length < BATCH_SIZE) continue
      yield publishes
      publishes = []
    }
    if (publishes.length > 0) yield publishes
  }

  #add(time: number, bytes: number): void {
    this.bytes += bytes
    if (time < this.from) this.from = time
    if (time >= this.to) this.to = time
    else this.isInOrder = false
  }

  #read(kind: number, content: Buffer): void {
    if (kind === TOPIC) this.#topics[content.readUInt16LE()] = content.toString('latin1', 2)
    else if (kind === CONNECTION) {
      const number = content.readUInt32LE()
      const [client = '', nsqd = '', ...id] = content.toString('utf8', 4).split('\n')
      const connection = { number, client, nsqd, clientId: id.join('\n') }
      const server = this.#server
      this.#connections.set(number, server === undefined ? connection : { ...connection, server })
    } else if (kind === SERVER) {
      this.#server = content.length === 0 ? undefined : JSON.parse(content.toString())
    } else if (kind === OUTCOME) {
      const sequence = readSequence(content, 0)
      const count = content.readUInt32LE(8)
      const code = content.toString('latin1', OUTCOME_BYTES)
      this.others.push({ kind: 'outcome', sequence, count, code })
    } else if (kind === EXCHANGE) {
      const requestAt = EXCHANGE_BYTES + readUint32(content, 4)
      const responseAt = requestAt + readUint32(content, 8)
      this.others.push({
        kind: 'exchange',
        connection: this.#connections.get(readUint32(content, 0))!,
        json: content.subarray(EXCHANGE_BYTES, requestAt),
        requestBody: content.subarray(requestAt, responseAt),
        responseBody: content.subarray(responseAt),
      })
    } else if (kind === NOTE) {
      const text = content.toString('utf8', 8)
      this.others.push({ kind: 'note', at: readTime(content, 0), text })
    }
  }
}
