// The format of `topics/.home`: lines of JSON.
//
// file => stream topic* purge-range* crc
//
// The last line is the CRC-32C of everything before it, since a wrong `record` would lose messages.

import { crc32c } from '@node-rs/crc32'

import type { Messages, RecordLocation } from './stream-index.ts'
import * as json from '../../json-codec.ts'

export const STATE_VERSION = 1

export interface SavedStream {
  readonly version: number
  readonly streamName: string
  readonly key: string
  readonly patterns?: string | undefined
  readonly term?: number | undefined
  readonly record: number
  readonly hasAll: boolean
  /** The last acknowledged record. */
  readonly last: number
  readonly owner: RecordLocation | undefined
}

export interface SavedTopic {
  readonly epoch: number
  readonly end: number
  /** Undefined if the file does not say. */
  readonly name?: string | undefined
  readonly isCovered: boolean
  readonly state: RecordLocation | undefined
  readonly settings?: RecordLocation | undefined
  readonly channels: readonly (readonly [name: string, location: RecordLocation])[]
}

export interface SavedPurgeRange {
  readonly last: number
  readonly bytes: number
  readonly messages: readonly (readonly [epoch: number, ranges: readonly Messages[]])[]
}

/** A line as a file has it. `decodeStateFile` fills in the field that may be missing. */
type Stored<Line, Field extends keyof Line> = Omit<Line, Field> & Partial<Pick<Line, Field>>

const LOCATION = json.object<RecordLocation>({
  record: ['record', json.number],
  bytes: ['bytes', json.number],
  channelEpoch: ['channelEpoch', json.optional(json.number)],
})

const MESSAGES = json.object<Messages>({
  from: ['from', json.number],
  to: ['to', json.number],
  bytes: ['bytes', json.number],
})

const STREAM = json.object<Stored<SavedStream, 'last'>>({
  version: ['version', json.number],
  streamName: ['home', json.string],
  key: ['key', json.string],
  patterns: ['patterns', json.optional(json.string)],
  term: ['term', json.optional(json.number)],
  record: ['record', json.number],
  last: ['last', json.optional(json.number)],
  hasAll: ['hasAll', json.boolean],
  owner: ['owner', json.optional(LOCATION)],
})

const TOPIC = json.object<Stored<SavedTopic, 'isCovered'>>({
  epoch: ['epoch', json.number],
  name: ['name', json.optional(json.string)],
  isCovered: ['isCovered', json.optional(json.boolean)],
  end: ['end', json.number],
  state: ['state', json.optional(LOCATION)],
  settings: ['settings', json.optional(LOCATION)],
  channels: ['channels', json.array(json.pair(json.string, LOCATION))],
})

const PURGE_RANGE = json.object<SavedPurgeRange>({
  last: ['last', json.number],
  bytes: ['bytes', json.number],
  messages: ['messages', json.array(json.pair(json.number, json.array(MESSAGES)))],
})

export function topicLine(topic: SavedTopic): string {
  return json.stringify(TOPIC, topic)
}

export function purgeRangeLine(purgeRange: SavedPurgeRange): string {
  return json.stringify(PURGE_RANGE, purgeRange)
}

/** @param lines from {@link topicLine}, followed by those from {@link purgeRangeLine}. */
export function encodeStateFile(head: SavedStream, lines: readonly string[]): Buffer {
  const text = `${[json.stringify(STREAM, head), ...lines].join('\n')}\n`
  return Buffer.from(`${text}${crc32c(text)}\n`)
}

/** Undefined if the file is damaged or has another version. */
export function decodeStateFile(
  content: Buffer,
): { head: SavedStream; lines: (SavedTopic | SavedPurgeRange)[] } | undefined {
  const texts = content.toString().trimEnd().split('\n')
  const crc = Number(texts.pop())
  if (crc !== crc32c(`${texts.join('\n')}\n`)) return undefined
  try {
    const [first, ...rest] = texts.map((text) => JSON.parse(text) as object)
    const head = STREAM.decode(first)
    if (head.version !== STATE_VERSION) return undefined
    const lines = rest.map((line) => {
      if (!('epoch' in line)) return PURGE_RANGE.decode(line)
      const topic = TOPIC.decode(line)
      return { ...topic, isCovered: topic.isCovered ?? head.hasAll }
    })
    const last = head.last ?? Math.max(head.record, head.owner?.record ?? 0)
    return { head: { ...head, last }, lines }
  } catch {
    return undefined
  }
}
