// topics/
//   .epoch                    no topic that was ever created here has a higher epoch
//   .running                  exists while nsqd runs, and after a crash. Holds the number of consecutive unclean
//                             shutdowns, optionally followed by a space and a label
//   .schedules/<name>.json    a schedule and its progress, on a node without replication
//   <topic>/topic.json        its name, epoch, paused state, channels
//   <topic>/deleted-channels  channels that topic.json still lists; only in a topic with many channels
//   <topic>/settings.json     the overrides of the topic and its channels; missing if there are none
//   <topic>/<channel>.channel a checkpoint
//   <topic>/<sequence>.log    a segment, and its .index; <sequence>.log.compacting while it is rewritten
//   <topic>/<from>-<to>.refused  empty; names messages whose publishes a failed sync has refused
//
// `.epoch`, `topic.json` and checkpoints may have earlier versions beside them (log/sync/replaced-files.ts).
//
// In file names upper-case letters are percent-encoded, since some file systems ignore case, and so is a leading dot.

import path from 'node:path'

import { isValidName, type TopicName } from '@tsq/protocol'

import { encodeChecked } from '../json/checked-json.ts'
import type { TopicReplica } from '../log/replicator.ts'
import { readCheckpoint } from '../checkpoint/format/reading.ts'
import { canOpen, listPresent } from '../log/disk/absence.ts'
import type { LogFiles } from '../log/files.ts'
import {
  hasEarlierVersions,
  isBeingReplaced,
  originalOf,
  readReplaced,
  ReplacedFiles,
} from '../log/sync/replaced-files.ts'
import type { Done } from '../log/sync/sync-later.ts'
import type { LogContext } from '../log/context.ts'
import { TopicFiles } from '../log/topic-files.ts'
import { SETTINGS_FILE } from '../settings/topic-settings.ts'
import { doAll, type Steps } from '../base/steps.ts'
import {
  applyDeletions,
  DELETED_CHANNELS_FILE,
  encodeDeletion,
  MANY_CHANNELS,
} from './deleted-channels.ts'
import { decodeState, type TopicState } from './stored-state.ts'

const CHANNEL_SUFFIX = '.channel'
export const STATE_FILE = 'topic.json'
/** Relative to the data path. It is among the topics, so that a backup of those includes it. */
export const SCHEDULES_FOLDER = 'topics/.schedules'

interface Saved {
  state: TopicState
  isSynced: boolean
  /** Whether the folder's own name, and that of its parent, are known to be durable. */
  isNameSynced: boolean
  replica?: TopicReplica | undefined
  /** Defined while the file of deleted channels may exist. */
  deletions?: Deletions | undefined
}

interface Deletions {
  /** The channels that this process has added to the file. */
  readonly names: Set<string>
  lineCount: number
  /** False if the file may end in a torn line, or is about to be removed. */
  canAppend: boolean
}

/** The folder of one topic. Its files are replaced atomically or appended to, so a crash leaves the old content intact. */
export class TopicFolder {
  readonly path: string
  readonly name: TopicName
  readonly epoch: number
  /** The topic's state could not be read. */
  isStateLost = false
  /** The folder was just created and holds only `topic.json`, which may not be synced. Cleared once the topic has opened. */
  isNew = false
  /**
   * Whether to skip writes that would not change a file. Comparing takes a tenth of the time of writing, which matters
   * when nsqd shuts down with thousands of idle topics. At run time most saves do change the file.
   */
  skipsUnchanged = false
  /** Whether it is the local copy of a partition. Every term rebuilds that, so nothing is synced. */
  isRebuilt = false
  /** Whether the state and whole checkpoints go only to the replica. Only for the local copy of a partition. */
  skipsFiles = false
  readonly #files: LogFiles
  /** Shared with the views that {@link open} returns. */
  #saved: Saved
  /** What the `topic.json` of a new folder holds, until the first {@link writeState}. That need only have it synced. */
  #firstState: Buffer | undefined
  #handle: TopicFiles | undefined
  /** Set in a view from {@link open}, unless the folder is a copy that is rebuilt after a crash. */
  #replaced: ReplacedFiles | undefined
  /**
   * The paths of the checkpoints, by channel. With {@link #replaced}, it has every checkpoint that
   * may exist: those that {@link open} found, and those that were written since.
   */
  #channelFiles: Map<string, string> | undefined

  constructor(
    files: LogFiles,
    folder: string,
    name: TopicName,
    epoch: number,
    state: TopicState,
    sync: boolean,
  ) {
    this.#files = files
    this.path = folder
    this.name = name
    this.epoch = epoch
    this.#saved = { state, isSynced: sync, isNameSynced: sync }
  }

  /** The replica. It receives the state and the settings after their files are written. */
  get replica(): TopicReplica | undefined {
    return this.#saved.replica
  }

  set replica(replica: TopicReplica | undefined) {
    this.#saved.replica = replica
  }

  /** Whether a write that a client waits for must be durable when the call returns. */
  get isSynced(): boolean {
    return this.#saved.isSynced
  }

  set isSynced(isSynced: boolean) {
    this.#saved.isSynced = isSynced
  }

  /** The folder may have been created before its topic asked for syncs. */
  #syncName(): void {
    if (!this.isSynced || this.#saved.isNameSynced) return
    const root = path.dirname(this.path)
    this.#files.syncFolder(root)
    this.#files.syncFolder(path.dirname(root))
    this.#saved.isNameSynced = true
  }

  /** Begins an incarnation of the topic, and revokes any earlier one. Returns its handle, and the folder as seen through it. */
  open(shared: LogContext): { files: TopicFiles; folder: TopicFolder } {
    this.revoke()
    // A detached volume may uncover a folder of the same name, which an earlier nsqd has left.
    const identity = this.#files.identify?.(this.path)
    const isOwnFolder = (): boolean => this.#files.identify?.(this.path) === identity
    const probeFolder = (): void => files.probe(this.path)
    const syncFolderName = (): void => this.#syncName()
    const files: TopicFiles = new TopicFiles({
      isOwnFolder,
      probeFolder,
      syncFolderName,
      ...shared,
    })
    this.#handle = files
    const folder = new TopicFolder(
      files,
      this.path,
      this.name,
      this.epoch,
      this.state,
      this.isSynced,
    )
    folder.#saved = this.#saved
    folder.isRebuilt = shared.options.isRebuilt === true
    if (!folder.isRebuilt) {
      const replaced = new ReplacedFiles(files, shared.fileSyncs)
      files.onRevoked = (): void => replaced.stop()
      folder.#replaced = replaced
      if (this.isNew) folder.#firstState = this.encode(this.state)
      else folder.#recover(replaced)
    }
    return { files, folder }
  }

  /** A folder lists as empty while its volume is detached, which must not pass for a topic without files. */
  #list(): string[] {
    const names = this.#files.list(this.path)
    if (names.length === 0) listPresent(this.#files, path.dirname(this.path))
    return names
  }

  /** Restores the files of which a crash has left earlier versions. */
  #recover(replaced: ReplacedFiles): void {
    const names = new Set(this.#list())
    for (const name of new Set([...names].flatMap((one) => originalOf(one) ?? []))) {
      const file = path.join(this.path, name)
      if (name === STATE_FILE) replaced.recover(file, readReplaced(this.#files, file, isState))
      else replaced.recover(file, this.#readChannel(name, names))
    }
    for (const file of checkpointsIn(names)) this.#channelFile(channelOf(file)!)
    if (names.has(DELETED_CHANNELS_FILE))
      this.#saved.deletions ??= { names: new Set(), lineCount: 0, canAppend: false }
  }

  /** @param listener called when a sync in the background has failed. The file must then be written again. */
  onSyncFailure(listener: (channel: string | undefined, error: Error) => void): void {
    if (this.#replaced === undefined) return
    this.#replaced.onSyncFailure = (file, error): void =>
      listener(channelOf(path.basename(file)), error)
  }

  /** Syncs the files that have changed, for a shutdown. */
  async flush(): Promise<void> {
    await this.#replaced?.flush()
  }

  /** Revokes the latest handle. A topic that failed to open has not done that itself. */
  revoke(): void {
    this.#handle?.revoke()
  }

  /** The state that was last written. */
  get state(): TopicState {
    return this.#saved.state
  }

  /** Whether a start would expect this channel's checkpoint. */
  lists(channel: string): boolean {
    return !this.#isDeleted(channel) && this.state.channels.includes(channel)
  }

  #isDeleted(channel: string): boolean {
    return this.#saved.deletions?.names.has(channel) === true
  }

  /** Whether deletions may be recorded outside `topic.json`, until the next {@link writeState}. */
  get hasDeletions(): boolean {
    return this.#saved.deletions !== undefined
  }

  /**
   * Takes a deleted channel off a long list without rewriting `topic.json`. Returns false if the
   * caller must write the state instead.
   */
  tryUnlist(name: string): boolean {
    const { channels, quotas = [], replays = [], filters = [] } = this.state
    const deletions = this.#saved.deletions ?? {
      names: new Set<string>(),
      lineCount: 0,
      canAppend: true,
    }
    if (this.#replaced === undefined || !deletions.canAppend) return false
    if (channels.length - deletions.lineCount <= MANY_CHANNELS) return false
    // A new channel of the same name must not inherit these after a crash.
    if ([...quotas, ...replays, ...filters].some(({ channel }) => channel === name)) return false
    this.#saved.deletions = deletions
    try {
      this.#append(path.join(this.path, DELETED_CHANNELS_FILE), encodeDeletion(name), true)
      deletions.names.add(name)
      deletions.lineCount += 1
      return true
    } catch {
      // Writing the state reports what is wrong with the disk, and is retried.
      deletions.canAppend = false
      return false
    }
  }

  /** A higher version is durable when this returns. @throws file system errors. */
  writeState(state: TopicState): void {
    const content = this.encode(state)
    const { deletions } = this.#saved
    if (deletions !== undefined) deletions.canAppend = false
    const isUpgrade = state.version > this.#saved.state.version && !this.isRebuilt
    // The file of deleted channels may go only once the new list is durable.
    const sync = this.isSynced || isUpgrade || deletions !== undefined
    const stateFile = path.join(this.path, STATE_FILE)
    // The first state of a folder was synced only if its name was.
    const isFirstEnough = !sync || this.#saved.isNameSynced
    const isWritten = isFirstEnough && this.#firstState?.equals(content) === true
    this.#firstState = undefined
    if (!isWritten) doAll(this.#replace(stateFile, [content], sync))
    else if (!sync) this.#replaced?.changed(stateFile)
    this.#saved.state = state
    this.replica?.takeState(content)
    if (deletions === undefined) return
    deletions.names.clear()
    this.#remove(path.join(this.path, DELETED_CHANNELS_FILE))
    this.#files.syncFolder(this.path)
    this.#saved.deletions = undefined
  }

  /** What `topic.json` holds for a state. */
  encode({ version, ...state }: TopicState): Buffer {
    const { name, epoch } = this
    return encodeChecked({ version, name, epoch, ...state })
  }

  /** Undefined if there are none. */
  readSettings(): Buffer | undefined {
    return this.#files.readWhole(path.join(this.path, SETTINGS_FILE))
  }

  writeSettings(content: Buffer): void {
    // Synced at every level. Otherwise a power cut soon after a small change could lose all settings.
    this.#files.replace(path.join(this.path, SETTINGS_FILE), content, !this.isRebuilt)
    this.replica?.takeSettings(content)
  }

  /** The checkpoints by channel; undefined for one that should be there and is not. */
  readChannels(): Map<string, Buffer | undefined> {
    const channels = new Map<string, Buffer | undefined>()
    if (this.isNew) return channels
    for (const name of this.#saved.state.channels)
      if (!this.#isDeleted(name)) channels.set(name, undefined)
    const names = new Set(this.#list())
    for (const file of checkpointsIn(names)) {
      const name = channelOf(file)
      if (name === undefined || !isValidName(name)) continue
      const content = this.#readChannel(file, names)
      if (content !== undefined) channels.set(name, content)
    }
    return channels
  }

  /** Reads the newest intact version of a checkpoint. @param names all names in the folder. */
  #readChannel(name: string, names: ReadonlySet<string>): Buffer | undefined {
    const file = path.join(this.path, name)
    if (!hasEarlierVersions(name, names)) return this.#files.readWhole(file)
    if (names.has(name) || this.lists(channelOf(name) ?? ''))
      return readCheckpointFile(this.#files, file)
    // The earlier versions of a deleted channel's file may have been left behind.
    if (!isBeingReplaced(name, names)) return undefined
    // The channel exists even if no version is intact. Empty content is read as damaged.
    return readCheckpointFile(this.#files, file) ?? Buffer.alloc(0)
  }

  /**
   * Writes a channel's checkpoint. That a channel exists, and whether it is paused, must be as durable as its
   * messages. Other checkpoints are synced in the background: a stale one only causes finished messages to be redelivered.
   *
   * @param mustBeDurable whether this checkpoint must survive a power cut, in a synced log.
   */
  *writeChannelInSteps(
    name: string,
    checkpoint: readonly Uint8Array[],
    mustBeDurable: boolean,
  ): Steps<void> {
    const isNew = this.#channelFiles?.has(name) !== true
    yield* this.#replace(this.#channelFile(name), checkpoint, this.isSynced && mustBeDurable, isNew)
  }

  *#replace(file: string, parts: readonly Uint8Array[], sync: boolean, isNew = false): Steps<void> {
    if (this.skipsFiles || (!sync && this.#isUnchanged(file, parts))) return
    if (sync) this.#syncName()
    if (this.#replaced === undefined) yield* this.#files.replaceInSteps(file, parts, sync)
    else yield* this.#replaced.replace(file, parts, sync, isNew)
  }

  /**
   * Calls back once what was written to a checkpoint is as durable as the log's level requires, or
   * its sync has failed. It does not block.
   */
  syncChannel(name: string, done: Done): void {
    if (!this.isSynced || this.#replaced === undefined) done(null)
    else this.#replaced.syncNow(this.#channelFile(name), done)
  }

  /** Whether changes may be appended to a checkpoint. After a failed sync only a new file can be trusted. */
  canAppendToChannel(name: string): boolean {
    return this.#replaced?.isDoubtful(this.#channelFile(name)) !== true
  }

  /**
   * Adds a frame of changes to a channel's checkpoint. After a failure the checkpoint must be rewritten.
   *
   * @param bytes the length of the file so far.
   */
  appendToChannel(
    name: string,
    bytes: number,
    frame: readonly Uint8Array[],
    mustBeDurable: boolean,
  ): void {
    this.#append(this.#channelFile(name), Buffer.concat(frame), mustBeDurable, bytes)
  }

  /** @param bytes the length that the file must have so far, if that matters. */
  #append(file: string, content: Buffer, mustBeDurable: boolean, bytes?: number): void {
    const files = this.#files
    const descriptor = files.open(file, 'append')
    try {
      if (bytes !== undefined && files.size(descriptor) !== bytes)
        throw new Error(`${file} was changed by another program`)
      for (let at = 0; at < content.length;) at += files.writev(descriptor, [content.subarray(at)])
      if (this.isSynced && mustBeDurable) {
        files.sync(descriptor)
        // The rename that put the file there may not have been synced.
        files.syncFolder(this.path)
      }
    } finally {
      files.close(descriptor)
    }
    this.#replaced?.changed(file)
  }

  /** An unchanged file is not necessarily synced. */
  #isUnchanged(file: string, content: readonly Uint8Array[]): boolean {
    if (!this.skipsUnchanged || this.#replaced?.isDoubtful(file) === true) return false
    try {
      return this.#files.readWhole(file)?.equals(Buffer.concat(content)) === true
    } catch {
      // The file is written instead.
      return false
    }
  }

  #remove(file: string): void {
    const files = this.#replaced ?? this.#files
    files.remove(file)
    // A removal also succeeds while the volume is detached.
    if (!canOpen(this.#files, path.join(this.path, STATE_FILE))) this.#list()
  }

  removeChannel(name: string): void {
    this.#remove(this.#channelFile(name))
    this.#channelFiles?.delete(name)
    // Otherwise a power cut could restore the channel, which would then accumulate a backlog without consumers.
    if (this.isSynced) this.#files.syncFolder(this.path)
    this.replica?.channelDeleted(name)
  }

  #channelFile(name: string): string {
    let file = this.#channelFiles?.get(name)
    if (file === undefined) {
      file = path.join(this.path, encodeName(name) + CHANNEL_SUFFIX)
      this.#channelFiles ??= new Map()
      this.#channelFiles.set(name, file)
    }
    return file
  }
}

/**
 * Reads the newest intact version of the `topic.json` in a folder, without the channels that were deleted since.
 *
 * @throws file system errors, and `NewerFormat`.
 */
export function readState(files: Pick<LogFiles, 'readWhole'>, folder: string): Buffer | undefined {
  // In this order, because a running nsqd removes the deletions after it has written the state.
  const deletions = files.readWhole(path.join(folder, DELETED_CHANNELS_FILE))
  const content = readReplaced(files, path.join(folder, STATE_FILE), isState)
  return content && deletions ? applyDeletions(content, deletions) : content
}

/** Reads the newest intact version of a checkpoint. @throws file system errors. */
export function readCheckpointFile(
  files: Pick<LogFiles, 'readWhole'>,
  file: string,
): Buffer | undefined {
  return readReplaced(files, file, isIntactCheckpoint)
}

/** The checkpoint files of which a folder with these names has some version. */
export function checkpointsIn(names: Iterable<string>): string[] {
  const originals = new Set(Array.from(names, (name) => originalOf(name) ?? name))
  return [...originals].filter((name) => name.endsWith(CHANNEL_SUFFIX))
}

function isState(content: Buffer): boolean {
  return decodeState(content) !== undefined
}

function isIntactCheckpoint(content: Buffer): boolean {
  return readCheckpoint(content) !== undefined
}

/** The channel whose checkpoint has this file name, or undefined. */
function channelOf(file: string): string | undefined {
  return file.endsWith(CHANNEL_SUFFIX)
    ? decodeName(file.slice(0, -CHANNEL_SUFFIX.length))
    : undefined
}

export function encodeName(name: string): string {
  const text = name.replace(/[A-Z]/g, (letter) => `%${letter.charCodeAt(0).toString(16)}`)
  // `.` and `..` are valid names of topics, but not of new folders.
  return text.startsWith('.') ? `%2e${text.slice(1)}` : text
}

export function decodeName(file: string): string {
  return file.replace(/%([0-9a-f]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  )
}
