// topics/
//   .epoch                    no topic that was ever created here has a higher epoch
//   .running                  exists while nsqd runs, and after a crash. Holds the number of consecutive unclean
//                             shutdowns, optionally followed by a space and a label
//   .schedules/<name>.json    a schedule and its progress, on a node without replication
//   <topic>/topic.json        its name, epoch, paused state, channels
//   <topic>/settings.json     the overrides of the topic and its channels; missing if there are none
//   <topic>/<channel>.channel a checkpoint
//   <topic>/<sequence>.log    a segment, and its .index; <sequence>.log.compacting while it is rewritten
//
// `.epoch`, `topic.json` and checkpoints may have earlier versions beside them (log/sync/replaced-files.ts).
//
// In file names upper-case letters are percent-encoded, since some file systems ignore case, and so is a leading dot.

import path from 'node:path'

import { isValidName, type TopicName, parseTopicName } from '@tsq/protocol'

import { decodeChecked, encodeChecked } from './checked-json.ts'
import type { TopicReplica } from './replicator.ts'
import { readCheckpoint } from './checkpoint/format/reading.ts'
import { listPresent } from './log/disk/absence.ts'
import type { LogFiles } from './log/files.ts'
import type { PacedSyncs } from './log/sync/paced-syncs.ts'
import {
  hasEarlierVersions,
  isBeingReplaced,
  originalOf,
  readReplaced,
  ReplacedFiles,
} from './log/sync/replaced-files.ts'
import type { LogContext } from './log/context.ts'
import { TopicFiles } from './log/topic-files.ts'
import { SETTINGS_FILE } from './settings/topic-settings.ts'
import { doAll, type Steps } from './steps.ts'
import {
  decodeState,
  FRESH_STATE,
  HEADERS_FORMAT,
  type NamedState,
  type TopicState,
} from './topic/stored-state.ts'

const CHANNEL_SUFFIX = '.channel'
export const STATE_FILE = 'topic.json'
/** Relative to the data path. It is among the topics, since older versions restore nothing else from a backup. */
export const SCHEDULES_FOLDER = 'topics/.schedules'
export const CREATING_PREFIX = '+new-'
export const DELETING_PREFIX = '+deleted-'

/** How many epochs to skip if `.epoch` is damaged, to cover topics that were created and deleted after the remaining ones. */
const LOST_EPOCHS = 256
const MAX_RESERVED_EPOCHS = 64

/** The folder of one topic. Its files are replaced atomically or appended to, so a crash leaves the old content intact. */
export class TopicFolder {
  readonly path: string
  readonly name: TopicName
  readonly epoch: number
  /** The topic's state could not be read. */
  isStateLost = false
  /** The replica. It receives the state and the settings after their files are written. */
  replica: TopicReplica | undefined
  /**
   * Whether to skip writes that would not change a file. Comparing takes a tenth of the time of writing, which matters
   * when nsqd shuts down with thousands of idle topics. At run time most saves do change the file.
   */
  skipsUnchanged = false
  readonly #files: LogFiles
  readonly #sync: boolean
  /** Shared with the views that {@link open} returns. */
  #saved: { state: TopicState }
  #handle: TopicFiles | undefined
  /** Set in a view from {@link open}, unless the folder is a copy that is rebuilt after a crash. */
  #replaced: ReplacedFiles | undefined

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
    this.#saved = { state }
    this.#sync = sync
  }

  /** Begins an incarnation of the topic, and revokes any earlier one. Returns its handle, and the folder as seen through it. */
  open(shared: LogContext): { files: TopicFiles; folder: TopicFolder } {
    this.revoke()
    // A detached volume may uncover a folder of the same name, which an earlier nsqd has left.
    const identity = this.#files.identify?.(this.path)
    const isOwnFolder = (): boolean => this.#files.identify?.(this.path) === identity
    const probeFolder = (): void => files.probe(this.path)
    const files: TopicFiles = new TopicFiles({ ...shared, isOwnFolder, probeFolder })
    this.#handle = files
    const folder = new TopicFolder(files, this.path, this.name, this.epoch, this.state, this.#sync)
    folder.#saved = this.#saved
    folder.replica = this.replica
    if (shared.options.isRebuilt !== true) {
      const replaced = new ReplacedFiles(files, shared.fileSyncs)
      files.onRevoked = (): void => replaced.stop()
      folder.#replaced = replaced
      folder.#recover(replaced)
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
      if (name === STATE_FILE) replaced.recover(file, readState(this.#files, this.path))
      else replaced.recover(file, this.#readChannel(name, names))
    }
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

  /** A higher version is durable when this returns. @throws file system errors. */
  writeState(state: TopicState): void {
    const content = this.encode(state)
    const sync = this.#sync || state.version > this.#saved.state.version
    doAll(this.#replace(path.join(this.path, STATE_FILE), [content], sync))
    this.#saved.state = state
    this.replica?.takeState(content)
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
    // Always synced. Otherwise a power cut soon after a small change could lose all settings.
    this.#files.replace(path.join(this.path, SETTINGS_FILE), content, true)
    this.replica?.takeSettings(content)
  }

  /** The checkpoints by channel; undefined for one that should be there and is not. */
  readChannels(): Map<string, Buffer | undefined> {
    const channels = new Map<string, Buffer | undefined>()
    for (const name of this.#saved.state.channels) channels.set(name, undefined)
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
    // An earlier release leaves the earlier versions behind when it deletes a channel.
    const exists =
      names.has(name) ||
      isBeingReplaced(name, names) ||
      this.state.channels.includes(channelOf(name) ?? '')
    return exists ? readCheckpointFile(this.#files, file) : undefined
  }

  /**
   * Writes a channel's checkpoint. That a channel exists, and whether it is paused, must be as durable as its
   * messages. Other checkpoints are synced in the background: a stale one only causes finished messages to be redelivered.
   *
   * @param mustBeDurable whether this checkpoint must survive a power cut, with `--ack-after=fsync`.
   */
  *writeChannelInSteps(
    name: string,
    checkpoint: readonly Uint8Array[],
    mustBeDurable: boolean,
  ): Steps<void> {
    yield* this.#replace(this.#channelFile(name), checkpoint, this.#sync && mustBeDurable)
  }

  *#replace(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    if (!sync && this.#isUnchanged(file, parts)) return
    if (this.#replaced === undefined) yield* this.#files.replaceInSteps(file, parts, sync)
    else yield* this.#replaced.replace(file, parts, sync)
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
    const files = this.#files
    const file = this.#channelFile(name)
    const descriptor = files.open(file, 'append')
    try {
      if (files.size(descriptor) !== bytes)
        throw new Error(`${file} was changed by another program`)
      const content = Buffer.concat(frame)
      for (let at = 0; at < content.length;) at += files.writev(descriptor, [content.subarray(at)])
      if (this.#sync && mustBeDurable) {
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

  removeChannel(name: string): void {
    const files = this.#replaced ?? this.#files
    files.remove(this.#channelFile(name))
    // A removal also succeeds while the volume is detached.
    this.#list()
    // Otherwise a power cut could restore the channel, which would then accumulate a backlog without consumers.
    if (this.#sync) this.#files.syncFolder(this.path)
    this.replica?.channelDeleted(name)
  }

  #channelFile(name: string): string {
    return path.join(this.path, encodeName(name) + CHANNEL_SUFFIX)
  }
}

/** The folders of all topics on a data path. */
export class TopicFolders {
  readonly root: string
  readonly #files: LogFiles
  readonly #sync: boolean
  readonly #epochAfter: (name: TopicName, last: number) => number
  #epoch: number
  /** What this process has last written to `.epoch`. */
  #storedEpoch = 0
  #ephemeralCount = 0
  readonly #isEpochLost: boolean
  readonly #replaced: ReplacedFiles | undefined
  /** The folders whose removal has got as far as renaming them. */
  readonly #renamed = new WeakSet<TopicFolder>()
  #uncleanStops = 0
  #label = ''
  /** Whether the file `.running` has been written. Nothing may be published before. */
  isMarked = false

  /**
   * @param sync whether a write must be durable when the call returns.
   * @param epochAfter the epoch for a new topic, larger than the last one given to any.
   * @param syncs syncs `.epoch` in the background. Needed if topics are created without `sync` and outlive a crash.
   */
  constructor(
    files: LogFiles,
    dataPath: string,
    sync: boolean,
    epochAfter = (_name: TopicName, last: number): number => last + 1,
    syncs?: PacedSyncs,
  ) {
    this.#files = files
    this.#sync = sync
    this.#epochAfter = epochAfter
    this.root = path.join(dataPath, 'topics')
    files.makeFolder(this.root)
    if (sync) files.syncFolder(dataPath)
    const last = readEpochFile(files, this.#epochFile)
    this.#replaced = syncs && new ReplacedFiles(files, syncs)
    if (syncs !== undefined && hasEarlierVersions('.epoch', new Set(files.list(this.root))))
      this.#replaced?.recover(this.#epochFile, last)
    const known = last === undefined ? 0 : decodeEpoch(last)
    this.#epoch = known ?? 0
    this.#isEpochLost = known === undefined
  }

  get #epochFile(): string {
    return path.join(this.root, '.epoch')
  }

  get #runningFile(): string {
    return path.join(this.root, '.running')
  }

  /** Returns the number of consecutive unclean shutdowns before this start. */
  begin(keepsLabel: (label: string) => boolean = () => false): number {
    const left = this.#files.readWhole(this.#runningFile)
    const [, count, label = ''] = /^(\d+)(?: (.+))?\n?$/.exec(left?.toString('latin1') ?? '') ?? []
    this.#uncleanStops = left === undefined ? 0 : 1 + Number(count ?? 0)
    this.#label = keepsLabel(label) ? label : ''
    return this.#uncleanStops
  }

  get label(): string {
    return this.#label
  }

  /** Stores one line of text in `.running`. @throws file system errors. */
  setLabel(label: string): void {
    if (label === this.#label) return
    if (this.isMarked) this.#writeRunning(label)
    this.#label = label
  }

  #writeRunning(label: string): void {
    const line = `${this.#uncleanStops} ${label}`.trimEnd()
    this.#files.replace(this.#runningFile, Buffer.from(`${line}\n`), true)
  }

  /** Creates `.running`. @throws on a full disk, for example. */
  mark(): void {
    if (this.isMarked) return
    this.#writeRunning(this.#label)
    this.isMarked = true
  }

  /** Syncs `.epoch` if it has changed, for a shutdown. */
  async flush(): Promise<void> {
    await this.#replaced?.flush()
  }

  /** Records a clean shutdown. */
  end(): void {
    this.#files.remove(this.#runningFile)
  }

  /** Opens the folders of all topics. Removes those that a crash left partly created or partly deleted. */
  open(onDamage: (text: string) => void): TopicFolder[] {
    const found = this.#read()
    for (const { state } of found) this.#epoch = Math.max(this.#epoch, state?.epoch ?? 0)
    if (this.#isEpochLost) {
      onDamage(
        `${this.#epochFile} is damaged: skipping ${LOST_EPOCHS} epochs to keep message ids unique`,
      )
      this.#epoch += LOST_EPOCHS
    }
    return found.map(({ folder, name, state }) => {
      if (state !== undefined) {
        return new TopicFolder(this.#files, folder, name, state.epoch, state, this.#sync)
      }
      onDamage(
        `${folder}/${STATE_FILE} is damaged, edited or missing, and will be rebuilt: topic ${name} keeps its messages and starts unpaused`,
      )
      const epoch = this.#epochForLost()
      const lost = { ...FRESH_STATE, version: HEADERS_FORMAT }
      const opened = new TopicFolder(this.#files, folder, name, epoch, lost, this.#sync)
      opened.isStateLost = true
      return opened
    })
  }

  /** Lists the topics on disk. `state` is undefined if it is damaged. */
  #read(): { folder: string; name: TopicName; state: NamedState | undefined }[] {
    const found = []
    const isUsed = this.isMarked || this.#epoch > 0
    const entries = isUsed ? listPresent(this.#files, this.root) : this.#files.list(this.root)
    // A new data path has at least this folder, unless its volume is detached.
    if (entries.length === 0) listPresent(this.#files, path.dirname(this.root))
    for (const entry of entries) {
      if (entry.startsWith('.')) continue
      const folder = path.join(this.root, entry)
      if (entry.startsWith(CREATING_PREFIX) || entry.startsWith(DELETING_PREFIX)) {
        this.#removeAbandoned(folder)
        continue
      }
      const name = parseTopicName(decodeName(entry))
      if (name === undefined) continue
      const state = decodeState(readState(this.#files, folder))
      found.push({ folder, name, state })
    }
    return found
  }

  /** A new epoch for a topic whose state is lost. */
  #epochForLost(): number {
    try {
      this.#useEpoch(this.#epoch + 1)
    } catch {
      // The disk is full, for example. The next new topic persists the epoch.
    }
    return this.#epoch
  }

  #removeAbandoned(folder: string): void {
    try {
      this.#files.removeFolder(folder)
    } catch {
      // The next start tries again.
    }
  }

  /** The folder of an existing topic. */
  find(name: TopicName): string | undefined {
    const folder = encodeName(name)
    return this.#files.list(this.root).includes(folder) ? path.join(this.root, folder) : undefined
  }

  /** Can be called again after a failure, also one to open the topic. */
  create(name: TopicName): TopicFolder {
    const draft = this.draft(name)
    draft.writeState(FRESH_STATE)
    const final = path.join(this.root, encodeName(name))
    // An earlier attempt may have left its folder, which has no messages, channels or settings.
    const left = this.#files.list(final)
    if (left.length > 0 && left.every((file) => file.startsWith(STATE_FILE)))
      this.#files.removeFolder(final)
    return this.adopt(draft)
  }

  /** A folder that is not a topic yet. The next start removes it unless it is adopted. */
  draft(name: TopicName): TopicFolder {
    const half = path.join(this.root, CREATING_PREFIX + encodeName(name))
    // The topic must not be created beneath the mount point of a detached volume.
    if (this.isMarked) listPresent(this.#files, this.root)
    this.#files.removeFolder(half)
    this.#files.makeFolder(half)
    const epoch = this.#useEpoch(this.#epochAfter(name, this.#epoch))
    return new TopicFolder(this.#files, half, name, epoch, FRESH_STATE, this.#sync)
  }

  /** Turns a draft into a topic. */
  adopt(draft: TopicFolder): TopicFolder {
    const final = path.join(this.root, encodeName(draft.name))
    this.#files.rename(draft.path, final)
    if (this.#sync) this.#files.syncFolder(this.root)
    return new TopicFolder(this.#files, final, draft.name, draft.epoch, draft.state, this.#sync)
  }

  /** Can be called again after a failure. */
  remove(folder: TopicFolder): void {
    folder.revoke()
    const doomed = path.join(
      this.root,
      `${DELETING_PREFIX}${folder.epoch}-${encodeName(folder.name)}`,
    )
    if (!this.#renamed.has(folder)) this.#files.rename(folder.path, doomed)
    this.#renamed.add(folder)
    if (this.#sync) this.#files.syncFolder(this.root)
    folder.replica?.topicDeleted()
    this.#files.removeFolderLater(doomed)
  }

  /**
   * Revokes `old`, and returns its folder under a new epoch. The epoch is persisted when the
   * topic's state is next written.
   */
  renew(old: TopicFolder): TopicFolder {
    old.revoke()
    const { path: folder, name, state } = old
    const epoch = this.#useEpoch(this.#epochAfter(name, this.#epoch))
    const renewed = new TopicFolder(this.#files, folder, name, epoch, state, this.#sync)
    renewed.isStateLost = old.isStateLost
    return renewed
  }

  /**
   * An epoch for a topic without a folder. Some programs create one for every reply, so each write reserves further epochs. A restart
   * skips the unused ones, which are never more than those that were used.
   */
  ephemeralEpoch(): number {
    const reserved = Math.min(this.#ephemeralCount++, MAX_RESERVED_EPOCHS)
    if (this.#epoch < this.#storedEpoch) return ++this.#epoch
    return this.#useEpoch(this.#epoch + 1, reserved)
  }

  /** The highest epoch given to a topic so far. */
  get lastEpoch(): number {
    return this.#epoch
  }

  #useEpoch(epoch: number, reserved = 0): number {
    this.#epoch = epoch
    // A write that fails may still have lowered the stored epoch.
    this.#storedEpoch = 0
    const content = encodeChecked({ epoch: epoch + reserved })
    if (this.#replaced === undefined) this.#files.replace(this.#epochFile, content, this.#sync)
    else doAll(this.#replaced.replace(this.#epochFile, [content], this.#sync))
    this.#storedEpoch = epoch + reserved
    return epoch
  }
}

/** Reads the newest intact version of the `topic.json` in a folder. @throws file system errors, and `NewerFormat`. */
export function readState(files: Pick<LogFiles, 'readWhole'>, folder: string): Buffer | undefined {
  return readReplaced(files, path.join(folder, STATE_FILE), isState)
}

/** Reads the newest intact version of a checkpoint. @throws file system errors. */
export function readCheckpointFile(
  files: Pick<LogFiles, 'readWhole'>,
  file: string,
): Buffer | undefined {
  return readReplaced(files, file, isIntactCheckpoint)
}

/**
 * Reads `.epoch`. If only an earlier version is intact, returns that with a higher epoch, since topics may
 * have been created after it.
 *
 * @throws file system errors.
 */
export function readEpochFile(
  files: Pick<LogFiles, 'readWhole'>,
  file: string,
): Buffer | undefined {
  const newest = files.readWhole(file)
  if (newest !== undefined && isEpoch(newest)) return newest
  const earlier = readReplaced(files, file, isEpoch)
  const epoch = earlier && decodeEpoch(earlier)
  return epoch === undefined ? earlier : encodeChecked({ epoch: epoch + LOST_EPOCHS })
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

function isEpoch(content: Buffer): boolean {
  return decodeEpoch(content) !== undefined
}

/** The channel whose checkpoint has this file name, or undefined. */
function channelOf(file: string): string | undefined {
  return file.endsWith(CHANNEL_SUFFIX)
    ? decodeName(file.slice(0, -CHANNEL_SUFFIX.length))
    : undefined
}

function decodeEpoch(content: Buffer): number | undefined {
  const known = decodeChecked(content) as { epoch?: unknown } | null | undefined
  return typeof known?.epoch === 'number' ? known.epoch : undefined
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
