// The wire format of gossip messages. Times are Unix milliseconds.

import { isValidName } from '@tsq/protocol'

import { LAYOUT } from './node-meta.ts'
import { ByteReader, ByteWriter } from './bytes.ts'
import type { Change } from './directory.ts'
import type { NameTimes } from './names.ts'

/** Maximum number of topics accepted from one node. */
const MAX_TOPICS = 100_000
const VERSION_BYTES = 4

const KINDS = ['changes', 'ask', 'list', 'names'] as const
const CHANGE_KINDS = ['had', 'gone', 'known'] as const

export type Message =
  | {
      readonly kind: 'changes'
      readonly node: string
      /** The version of the node's list after these changes. Each change adds one. */
      readonly version: number
      readonly changes: readonly Change[]
    }
  /** `node` requests all names, or the receiver's list. */
  | { readonly kind: 'ask'; readonly node: string; readonly wantsNames: boolean }
  | {
      readonly kind: 'list'
      readonly node: string
      readonly version: number
      readonly at: number
      /** The sender's version of the receiver's list. */
      readonly known: number
      readonly topics: Map<string, Set<string>>
    }
  | { readonly kind: 'names'; readonly names: Iterable<NameTimes> }

/** What two members exchange in a periodic push/pull sync. */
export interface State {
  readonly node: string
  /** Checksum of the known names. */
  readonly digest: number
  /** The version of each node's list. */
  readonly versions: ReadonlyMap<string, number>
  /** All names if either member is joining; otherwise empty. */
  readonly names: Iterable<NameTimes>
}

// message => layout(uint8)  kind(uint8)  …
// changes => node  version(uint32)  change…          change => kind(uint8)  topic  channel  at(uint48)
// ask => node  wants names(uint8)
// list => node  version(uint32)  at(uint48)  known(uint32)  (topic  count(uint32)  channel…)…
// names => name…                                     name => topic  channel  had(uint48)  deleted(uint48)
// Texts have a length(uint8) before them.
export function encodeMessage(message: Message): Uint8Array {
  const writer = new ByteWriter().number(LAYOUT, 1).number(KINDS.indexOf(message.kind), 1)
  switch (message.kind) {
    case 'changes':
      writer.text(message.node).number(message.version, VERSION_BYTES)
      for (const change of message.changes) writer.append(encodeChange(change))
      break
    case 'ask':
      writer.text(message.node).number(Number(message.wantsNames), 1)
      break
    case 'list':
      writer.text(message.node).number(message.version, VERSION_BYTES)
      writer.time(message.at).number(message.known, VERSION_BYTES)
      for (const [topic, channels] of message.topics) {
        writer.text(topic).number(channels.size, 4)
        for (const channel of channels) writer.text(channel)
      }
      break
    case 'names':
      writeNames(writer, message.names)
  }
  return writer.bytes
}

/**
 * Says that the node with this HTTP address leaves without messages. It is a `changes` message of
 * version 0, which no list has.
 */
export function encodeDrained(httpAddress: string): Uint8Array {
  return encodeMessage({ kind: 'changes', node: httpAddress, version: 0, changes: [] })
}

export function isDrained({ version, changes }: Message & { readonly kind: 'changes' }): boolean {
  return version === 0 && changes.length === 0
}

export function encodeChange({ kind, topic, channel, at }: Change): Uint8Array {
  const writer = new ByteWriter().number(CHANGE_KINDS.indexOf(kind), 1)
  return writer.text(topic).text(channel).time(at).bytes
}

/**
 * @param latest later timestamps are rejected.
 * @throws {RangeError} for an invalid message.
 */
export function decodeMessage(bytes: Uint8Array, latest: number): Message {
  const reader = new ByteReader(bytes, latest)
  checkLayout(reader)
  const kind = KINDS[reader.number(1)]
  if (kind === undefined) throw new RangeError('unknown kind')
  if (kind === 'names') return { kind, names: readAll(reader, readName) }
  const node = reader.text()
  if (kind === 'ask') return { kind, node, wantsNames: reader.number(1) === 1 }
  const version = reader.number(VERSION_BYTES)
  if (kind === 'changes') return { kind, node, version, changes: readAll(reader, readChange) }
  const at = reader.time()
  const known = reader.number(VERSION_BYTES)
  return { kind, node, version, at, known, topics: readTopics(reader) }
}

// state => layout(uint8)  node  digest(uint32)  count(uint32)  (node  version(uint32))…  name…
export function encodeState({ node, digest, versions, names }: State): Uint8Array {
  const writer = new ByteWriter().number(LAYOUT, 1).text(node).number(digest, 4)
  writer.number(versions.size, 4)
  for (const [name, version] of versions) writer.text(name).number(version, VERSION_BYTES)
  writeNames(writer, names)
  return writer.bytes
}

/**
 * @param latest later timestamps are rejected.
 * @throws {RangeError} for an invalid message.
 */
export function decodeState(bytes: Uint8Array, latest: number): State {
  const reader = new ByteReader(bytes, latest)
  checkLayout(reader)
  const node = reader.text()
  const digest = reader.number(4)
  const versions = new Map<string, number>()
  for (let left = reader.number(4); left > 0; left--) {
    versions.set(reader.text(), reader.number(VERSION_BYTES))
  }
  return { node, digest, versions, names: readAll(reader, readName) }
}

function checkLayout(reader: ByteReader): void {
  const layout = reader.number(1)
  if (layout !== LAYOUT) throw new RangeError(`layout ${layout}, not ${LAYOUT}`)
}

function writeNames(writer: ByteWriter, names: Iterable<NameTimes>): void {
  for (const { topic, channel, had, deleted } of names) {
    writer.text(topic).text(channel).time(had).time(deleted)
  }
}

function readAll<T>(reader: ByteReader, read: (reader: ByteReader) => T): T[] {
  const all: T[] = []
  while (!reader.isAtEnd) all.push(read(reader))
  return all
}

function readChange(reader: ByteReader): Change {
  const kind = CHANGE_KINDS[reader.number(1)]
  if (kind === undefined) throw new RangeError('unknown change')
  const topic = checkedName(reader.text())
  return { kind, topic, channel: channelOrNone(reader.text()), at: reader.time() }
}

function readName(reader: ByteReader): NameTimes {
  const topic = checkedName(reader.text())
  const channel = channelOrNone(reader.text())
  return { topic, channel, had: reader.time(), deleted: reader.time() }
}

function readTopics(reader: ByteReader): Map<string, Set<string>> {
  const topics = new Map<string, Set<string>>()
  while (!reader.isAtEnd) {
    if (topics.size === MAX_TOPICS) throw new RangeError(`over ${MAX_TOPICS} topics`)
    const channels = new Set<string>()
    topics.set(checkedName(reader.text()), channels)
    for (let left = reader.number(4); left > 0; left--) channels.add(checkedName(reader.text()))
  }
  return topics
}

function checkedName(text: string): string {
  if (isValidName(text)) return text
  throw new RangeError(`invalid name ${JSON.stringify(text)}`)
}

function channelOrNone(text: string): string {
  return text === '' ? '' : checkedName(text)
}
