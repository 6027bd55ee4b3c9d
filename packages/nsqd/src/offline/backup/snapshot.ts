// A consistent view of a data path that nsqd is writing to, without its help. It equals the state after a crash, from
// which nsqd recovers, because of the order in which it is taken:
//
// 1. Read the state of each topic and open its segments. Open files outlive deletion and compaction.
// 2. Read all checkpoints and settings. What they list as pending is in the open segments, or in newer ones.
// 3. Open the newer segments and note all sizes. No checkpoint is ahead of its log, and a message that a checkpoint
//    has settled by dead-lettering is in the log of the dead letters. Also note where a segment's padding
//    begins: what nsqd writes there later is not part of the view.
// 4. Start again if a topic or channel was created or deleted in the meantime, or a segment was split or cut.
//
// On a full disk nsqd also changes segments in place. A backup fails if that happens before they are copied (overwritten.ts).

import fs from 'node:fs'
import path from 'node:path'

import {
  checkpointsIn,
  decodeName,
  decodeState,
  findPadding,
  FORMER_SETTINGS_FILE,
  isCompacted,
  isRefusedRangeName,
  parseSegmentName,
  readCheckpointFile,
  readEpochFile,
  readState,
  SCHEDULES_FOLDER,
  SETTINGS_FILE,
  STATE_FILE,
} from '@tsq/broker'
import { BackupError } from '@tsq/cluster'
import { parseTopicName } from '@tsq/protocol'
import { isMissing } from '@tsq/protocol/system-errors'

import { SHARED_NAMES_FILE } from '../../shared-topics/shared-names.ts'

import { NodeFiles } from '../../system/node-files.ts'

const MAX_ATTEMPTS = 50
const OWNER_FILE = 'owner.json'

/** Reads a small file. One that nsqd replaces is briefly under another name. */
type ReadFile = (files: NodeFiles, file: string) => Buffer | undefined

const readStateFile: ReadFile = (files, file) => readState(files, path.dirname(file))

/** Small files are held in memory, and segments are held open. */
export type SnapshotFile =
  | { readonly path: string; readonly bytes: number; readonly content: Buffer }
  | {
      readonly path: string
      readonly bytes: number
      readonly descriptor: number
      /** From here on the file held only padding bytes. */
      readonly paddingStart: number
      readonly modifiedMs: number
    }

export class Snapshot implements Disposable {
  readonly files: SnapshotFile[] = []
  readonly #dataPath: string
  readonly #system: NodeFiles
  /** Open segments by path. */
  readonly #descriptors = new Map<string, number>()
  /** Their sizes without padding, when they were opened. */
  readonly #openedBytes = new Map<string, number>()

  /**
   * @param system replaced by tests that change the data path between two reads.
   * @throws {BackupError}, or what the file system reports.
   */
  static take(dataPath: string, system = new NodeFiles()): Snapshot {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const snapshot = new Snapshot(dataPath, system)
      let isConsistent = false
      try {
        isConsistent = snapshot.#capture()
        if (isConsistent) return snapshot
      } finally {
        if (!isConsistent) snapshot[Symbol.dispose]()
      }
    }
    throw new BackupError(
      `topics or channels changed during each of ${MAX_ATTEMPTS} attempts; try again`,
    )
  }

  private constructor(dataPath: string, system: NodeFiles) {
    this.#dataPath = dataPath
    this.#system = system
  }

  /** Closes a segment that has been copied, so that nsqd can free its space. */
  release(file: string): void {
    const descriptor = this.#descriptors.get(file)
    if (this.#descriptors.delete(file)) fs.closeSync(descriptor!)
  }

  [Symbol.dispose](): void {
    for (const file of this.#descriptors.keys()) this.release(file)
  }

  #capture(): boolean {
    // First, so that a run during the snapshot is repeated after a restore, and not lost.
    for (const name of this.#list(SCHEDULES_FOLDER)) {
      if (name.endsWith('.json')) this.#copy(`${SCHEDULES_FOLDER}/${name}`)
    }
    const roots = this.#roots()
    const topics = this.#topicsIn(roots)
    const shapes = topics.map((topic) =>
      shapeOf(this.#copy(`${topic}/${STATE_FILE}`, readStateFile)),
    )
    for (const topic of topics) this.#openSegments(topic)
    for (const topic of topics) {
      const names = this.#list(topic)
      for (const name of checkpointsIn(names)) this.#copy(`${topic}/${name}`, readCheckpointFile)
      if (names.includes(SETTINGS_FILE)) this.#copy(`${topic}/${SETTINGS_FILE}`)
    }
    for (const topic of topics) this.#openSegments(topic)
    for (const [file, descriptor] of this.#descriptors) this.#addSegment(file, descriptor)
    for (const topic of topics) {
      const names = this.#list(topic).filter((name) => isRefusedRangeName(name))
      // Only the name counts, and nsqd may change it before the file could be read.
      for (const name of names) this.#add(`${topic}/${name}`, Buffer.alloc(0))
    }
    for (const root of roots) this.#copyRootFiles(root)
    return (
      this.#topicsIn(this.#roots()).join() === topics.join() &&
      this.files.every((file) => file.bytes >= (this.#openedBytes.get(file.path) ?? 0)) &&
      !topics.some((topic) => this.#hasMissedSplit(topic)) &&
      topics.every(
        (topic, i) => shapeOf(this.#read(`${topic}/${STATE_FILE}`, readStateFile)) === shapes[i],
      )
    )
  }

  /** Whether messages may have moved from an open segment to a new one before its size was noted. */
  #hasMissedSplit(topic: string): boolean {
    return this.#list(topic).some((name) => {
      const file = `${topic}/${name}`
      if (parseSegmentName(name) === undefined || this.#descriptors.has(file)) return false
      try {
        return isCompacted(this.#system, path.join(this.#dataPath, file))
      } catch (error) {
        if (isMissing(error)) return true
        throw error
      }
    })
  }

  /** The node's own topics, and those of each failed node whose stream it has restored completely. */
  #roots(): string[] {
    const adopted = this.#list('adopted').map((name) => `adopted/${name}`)
    const complete = adopted.filter((folder) => this.#read(`${folder}/${OWNER_FILE}`) !== undefined)
    return ['topics', ...complete.map((folder) => `${folder}/topics`)]
  }

  #topicsIn(roots: readonly string[]): string[] {
    return roots.flatMap((root) =>
      this.#list(root)
        .filter((name) => !name.startsWith('.') && parseTopicName(decodeName(name)) !== undefined)
        .map((name) => `${root}/${name}`),
    )
  }

  /** Leaves out `.home`, with which a restored node would claim the replica stream of the original. */
  #copyRootFiles(root: string): void {
    this.#copy(`${root}/.epoch`, readEpochFile)
    if (root !== 'topics') {
      this.#copy(`${path.posix.dirname(root)}/${OWNER_FILE}`)
      return
    }
    this.#copy(FORMER_SETTINGS_FILE)
    this.#copy(SHARED_NAMES_FILE)
    // Marks a crash, so that nsqd skips the message ids that follow, but drops the label that names the stream.
    const crashes = Number.parseInt(this.#read(`${root}/.running`)?.toString() ?? '', 10) || 0
    this.#add(`${root}/.running`, Buffer.from(`${crashes}\n`))
  }

  /** Newest first: compaction merges segments into the oldest, so one that has vanished is found in a later open. */
  #openSegments(topic: string): void {
    for (const name of this.#list(topic).toReversed()) {
      const file = `${topic}/${name}`
      if (parseSegmentName(name) === undefined || this.#descriptors.has(file)) continue
      try {
        const descriptor = this.#system.open(path.join(this.#dataPath, file), 'read')
        this.#descriptors.set(file, descriptor)
        const { size } = fs.fstatSync(descriptor)
        this.#openedBytes.set(file, findPadding(this.#system, descriptor, size))
      } catch (error) {
        if (!isMissing(error)) throw error
      }
    }
  }

  #addSegment(file: string, descriptor: number): void {
    const system = this.#system
    const modifiedMs = fs.fstatSync(descriptor).mtimeMs
    const size = system.size(descriptor)
    const found = findPadding(system, descriptor, size)
    // nsqd may have removed the padding meanwhile.
    const bytes = Math.min(size, system.size(descriptor))
    this.files.push({
      path: file,
      bytes,
      descriptor,
      paddingStart: Math.min(found, bytes),
      modifiedMs,
    })
  }

  #copy(file: string, read?: ReadFile): Buffer | undefined {
    const content = this.#read(file, read)
    if (content !== undefined) this.#add(file, content)
    return content
  }

  #add(file: string, content: Buffer): void {
    this.files.push({ path: file, bytes: content.length, content })
  }

  #read(file: string, read: ReadFile = (files, at) => files.readWhole(at)): Buffer | undefined {
    return read(this.#system, path.join(this.#dataPath, file))
  }

  #list(folder: string): string[] {
    return this.#system.list(path.join(this.#dataPath, folder)).toSorted()
  }
}

/** The part of a topic's state that must match its other files. The rest may be older than they are. */
function shapeOf(content: Buffer | undefined): string {
  const state = decodeState(content)
  return JSON.stringify([state?.epoch, state?.version, state?.channels])
}
