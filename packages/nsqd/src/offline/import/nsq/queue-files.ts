// The files of NSQ's nsqd on a data path.
//
//   nsqd.dat                                topics, channels, what is paused
//   <base>.diskqueue.meta.dat               depth LF read-file,read-position LF write-file,write-position LF
//   <base>.diskqueue.NNNNNN.dat[.bad]       records
//
// <base> is <topic>, or <topic>:<channel> (on Windows <topic>;<channel>).

import fs from 'node:fs'
import path from 'node:path'

import { exists } from '@tsq/daemon'

import { isValidName } from '@tsq/protocol'

export const METADATA_FILE = 'nsqd.dat'
const QUEUE_FILE = /^(.+)\.diskqueue\.(?:(\d{6,})\.dat(\.bad)?|meta\.dat)$/
const QUEUE_META = /^(-?\d+)\n(\d+),(\d+)\n(\d+),(\d+)\n/
const ALL_UNREAD = { readFile: 0, readPosition: 0, writeFile: Infinity, writePosition: 0 }
const MAX_LISTED = 5

/** A data file of a queue, and where its unread messages begin. */
export interface QueueFile {
  readonly file: string
  readonly fromByte: number
  readonly bytes: number
}

/** A queue's meta file. If it is damaged, every data file counts as unread. */
export interface QueueMeta {
  readonly file: string
  readonly readFile: number
  readonly readPosition: number
  readonly writeFile: number
  readonly writePosition: number
}

/** One queue on disk, of a topic or of a channel. */
export interface DiskQueue {
  readonly base: string
  readonly topic: string
  /** Undefined for the topic's own queue. */
  readonly channel: string | undefined
  /** Undefined if NSQ was killed before it wrote one, or has deleted the queue. */
  readonly meta: QueueMeta | undefined
  /** Of all its data files. */
  readonly names: readonly string[]
  /** From the read position on, in the order of writing. */
  readonly files: readonly QueueFile[]
  /**
   * The files that NSQ will never read: `.bad` ones, and those after its write position, which it
   * has lost in an earlier kill. Most `.bad` files are intact and finished, because NSQ 1.3.0 also
   * renames a file that it had read to the end before it began the next one.
   */
  readonly abandoned: readonly QueueFile[]
}

export interface NsqChannel {
  readonly name: string
  readonly isPaused: boolean
}

export interface NsqTopic {
  readonly name: string
  readonly isPaused: boolean
  readonly channels: readonly NsqChannel[]
}

/** `nsqd.dat` exists but is invalid. */
export class MetadataError extends Error {
  override readonly name = 'MetadataError'
  readonly code = 'ERR_METADATA'
}

/** Whether there are any files of NSQ's nsqd. */
export function hasNsqFiles(dataPath: string): boolean {
  return listNsqFiles(dataPath).length > 0
}

export function listNsqFiles(dataPath: string): string[] {
  return fs.readdirSync(dataPath).filter((name) => name === METADATA_FILE || QUEUE_FILE.test(name))
}

/** Undefined unless this is the name of a data file. */
export function parseDataFile(
  name: string,
): { base: string; number: number; isBad: boolean } | undefined {
  const [, base = '', number, bad] = QUEUE_FILE.exec(name) ?? []
  return number === undefined
    ? undefined
    : { base, number: Number(number), isBad: bad !== undefined }
}

export function isDataFile(name: string): boolean {
  return parseDataFile(name) !== undefined
}

/**
 * The topics and channels in `nsqd.dat`; none if that is missing.
 *
 * @throws {MetadataError}
 */
export function readMetadata(dataPath: string): NsqTopic[] {
  const file = path.join(dataPath, METADATA_FILE)
  if (!exists(file)) return []
  const content = fs.readFileSync(file, 'utf8')
  try {
    const { topics } = JSON.parse(content) as {
      topics: NsqTopicEntry[] | null
    }
    return (topics ?? []).map(({ name, paused, channels }) => ({
      name: String(name),
      isPaused: paused === true,
      channels: (channels ?? []).map((channel) => ({
        name: String(channel.name),
        isPaused: channel.paused === true,
      })),
    }))
  } catch (error) {
    throw new MetadataError(
      `failed to load metadata - failed to parse metadata in ${file} - ${(error as Error).message}`,
      { cause: error },
    )
  }
}

/** The file's format. */
interface NsqChannelEntry {
  readonly name: unknown
  readonly paused?: unknown
}

interface NsqTopicEntry extends NsqChannelEntry {
  readonly channels?: NsqChannelEntry[] | null
}

/** Every queue that has files, and the names of unknown files. */
export function findQueues(dataPath: string): { queues: DiskQueue[]; invalidNames: string[] } {
  const byBase = new Map<string, string[]>()
  const invalidNames: string[] = []
  for (const name of fs.readdirSync(dataPath).toSorted()) {
    const base = QUEUE_FILE.exec(name)?.[1]
    if (base === undefined) continue
    if (splitBase(base) === undefined) {
      invalidNames.push(name)
      continue
    }
    const names = byBase.getOrInsert(base, [])
    if (isDataFile(name)) names.push(name)
  }
  const queues = Array.from(byBase, ([base, names]) => readQueue(dataPath, base, names))
  return { queues, invalidNames }
}

function readQueue(dataPath: string, base: string, names: readonly string[]): DiskQueue {
  const meta = readMeta(path.join(dataPath, `${base}.diskqueue.meta.dat`))
  const { readFile, readPosition, writeFile, writePosition } = meta ?? ALL_UNREAD
  const files: QueueFile[] = []
  const abandoned: QueueFile[] = []
  let lastFile = writeFile
  for (const name of names.toSorted(byNumber)) {
    const { number, isBad } = parseDataFile(name)!
    if (isBad || number > lastFile) {
      abandoned.push(queueFile(dataPath, name, 0))
    } else if (number >= readFile) {
      // Messages before the read position have been delivered, or copied to the channels.
      const file = queueFile(dataPath, name, number === readFile ? readPosition : 0)
      files.push(file)
      // The meta file is out of date, so NSQ may have continued in the next data file.
      if (number > writeFile || (number === writeFile && file.bytes > writePosition)) lastFile += 1
    }
  }
  return { base, ...splitBase(base)!, meta, names, files, abandoned }
}

/** The names of the files that have unread bytes. */
export function unreadNames(files: readonly QueueFile[]): string[] {
  return files
    .filter(({ bytes, fromByte }) => bytes > fromByte)
    .map(({ file }) => path.basename(file))
}

/** The first few names, for a message. */
export function listSome(names: readonly string[]): string {
  const more = names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : ''
  return names.slice(0, MAX_LISTED).join(', ') + more
}

export function unreadBytes(files: readonly QueueFile[]): number {
  return files.reduce((sum, { bytes, fromByte }) => sum + bytes - fromByte, 0)
}

function byNumber(a: string, b: string): number {
  return parseDataFile(a)!.number - parseDataFile(b)!.number
}

function queueFile(dataPath: string, name: string, fromByte: number): QueueFile {
  const file = path.join(dataPath, name)
  const bytes = fs.statSync(file).size
  return { file, fromByte: Math.min(fromByte, bytes), bytes }
}

function readMeta(file: string): QueueMeta | undefined {
  if (!exists(file)) return undefined
  const match = QUEUE_META.exec(fs.readFileSync(file, 'latin1'))
  if (match === null) return { file, ...ALL_UNREAD }
  const [readFile = 0, readPosition = 0, writeFile = 0, writePosition = 0] = match
    .slice(2)
    .map(Number)
  return { file, readFile, readPosition, writeFile, writePosition }
}

function splitBase(base: string): { topic: string; channel: string | undefined } | undefined {
  const at = base.search(/[:;]/)
  const topic = at === -1 ? base : base.slice(0, at)
  const channel = at === -1 ? undefined : base.slice(at + 1)
  if (!isValidName(topic) || (channel !== undefined && !isValidName(channel))) return undefined
  return { topic, channel }
}
