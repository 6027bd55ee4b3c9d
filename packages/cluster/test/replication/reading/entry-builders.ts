// Builds entry bodies and records for tests.

import {
  BATCH_HEADER_BYTES,
  encodeCheckpoint,
  FRESH_STATE,
  type TopicState,
  UnsettledMessages,
  writeBatchHeader,
} from '@tsq/broker'
import { MESSAGE_BODY_OFFSET, writeMessageHeader } from '@tsq/protocol'

import {
  type EntryKind,
  type StreamRecord,
  readRecord,
  RecordBuffer,
} from '../../../src/replication/record/record.ts'

export const WRITER = Buffer.from('12345678')

export interface MadeEntry {
  readonly kind: EntryKind
  readonly topic: number
  readonly body: Uint8Array
  readonly isMore?: boolean
}

export function recordBytes(entries: readonly MadeEntry[], term = 1): Buffer {
  const bytes = entries.reduce((sum, { body }) => sum + body.length + 100, 100)
  const buffer = new RecordBuffer(bytes)
  for (const { kind, topic, body, isMore } of entries) {
    buffer.add(kind, topic, [body], isMore === true)
  }
  return buffer.finish(term, WRITER)
}

export function recordOf(entries: readonly MadeEntry[], term = 1): StreamRecord {
  return readRecord(recordBytes(entries, term))!
}

/** Splits an entry into fragments of at most `bytes`. */
export function cut(entry: MadeEntry, bytes: number): MadeEntry[] {
  const parts: MadeEntry[] = []
  for (let at = 0; at === 0 || at < entry.body.length; at += bytes) {
    const isMore = at + bytes < entry.body.length
    parts.push({ ...entry, body: entry.body.subarray(at, at + bytes), isMore })
  }
  return parts
}

export function batchOf(
  firstSequence: number,
  bodies: readonly (string | Uint8Array)[],
  dueMs = 0,
  prefix = 17,
): Buffer {
  const frames = bodies.map((text, i) => {
    const body = Buffer.from(text)
    const header = Buffer.alloc(MESSAGE_BODY_OFFSET)
    const stamp = { high: 1, low: firstSequence + i }
    writeMessageHeader(header, 0, body.length, stamp, prefix, firstSequence + i)
    return Buffer.concat([header, body])
  })
  const batch = Buffer.concat([Buffer.alloc(BATCH_HEADER_BYTES), ...frames])
  const content = batch.subarray(BATCH_HEADER_BYTES)
  const count = bodies.length
  writeBatchHeader(batch, 0, content, { firstSequence, count, dueMs, hasHeaders: false }, 0)
  return batch
}

export function stateOf(name: string, epoch: number, state: Partial<TopicState> = {}): Buffer {
  return Buffer.from(JSON.stringify({ name, epoch, ...FRESH_STATE, ...state }))
}

export function checkpointOf(cursor: number, unsettled: readonly number[] = []): Buffer {
  const messages = new UnsettledMessages()
  for (const sequence of unsettled) messages.push(sequence, 0, 1)
  const location = { cursor, absorbed: cursor, isPaused: false, epoch: 0 }
  return Buffer.concat(encodeCheckpoint({ ...location, unsettled: messages, dropped: [] }))
}

export function channelOf(name: string, checkpoint: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([name.length]), Buffer.from(name), checkpoint])
}
