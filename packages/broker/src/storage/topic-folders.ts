// The folder `topics` of a data path, whose layout topic-folder.ts describes.

import path from 'node:path'

import { parseTopicName, type TopicName } from '@tsq/protocol'

import { decodeChecked, encodeChecked } from '../json/checked-json.ts'
import { canOpen, listPresent } from '../log/disk/absence.ts'
import type { LogFiles } from '../log/files.ts'
import type { PacedSyncs } from '../log/sync/paced-syncs.ts'
import { hasEarlierVersions, readReplaced, ReplacedFiles } from '../log/sync/replaced-files.ts'
import { doAll } from '../base/steps.ts'
import { ownIdPrefix } from './id-ranges.ts'
import { decodeName, encodeName, readState, STATE_FILE, TopicFolder } from './topic-folder.ts'
import { decodeState, FRESH_STATE, HEADERS_FORMAT, type NamedState } from './stored-state.ts'

export const CREATING_PREFIX = '+new-'
export const DELETING_PREFIX = '+deleted-'

/** How many epochs to skip if `.epoch` is damaged, to cover topics that were created and deleted after the remaining ones. */
const LOST_EPOCHS = 256
const MAX_RESERVED_EPOCHS = 64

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

  /**
   * Opens the folders of all topics. Removes those that a crash left partly created or partly deleted.
   *
   * @param startingEpoch where the epochs start if the data path has never had a topic.
   */
  open(onDamage: (text: string) => void, startingEpoch = 0): TopicFolder[] {
    const found = this.#read()
    if (found.length === 0 && this.#epoch === 0) this.#epoch = startingEpoch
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
  create(name: TopicName, nodeId: number): TopicFolder {
    const draft = this.draft(name)
    // With its id prefix, the topic need not replace this file as soon as it opens.
    draft.writeState({ ...FRESH_STATE, idPrefixes: [ownIdPrefix(nodeId, draft.epoch)] })
    const final = path.join(this.root, encodeName(name))
    // An earlier attempt may have left its folder, which has no messages, channels or settings.
    const left = this.#files.list(final)
    if (left.length > 0 && left.every((file) => file.startsWith(STATE_FILE)))
      this.#files.removeFolder(final)
    const folder = this.adopt(draft)
    folder.isNew = true
    return folder
  }

  /** A folder that is not a topic yet. The next start removes it unless it is adopted. */
  draft(name: TopicName): TopicFolder {
    const half = path.join(this.root, CREATING_PREFIX + encodeName(name))
    // The topic must not be created beneath the mount point of a detached volume.
    if (this.isMarked && !canOpen(this.#files, this.#runningFile))
      listPresent(this.#files, this.root)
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
    if (folder.isSynced) this.#files.syncFolder(this.root)
    folder.replica?.topicDeleted()
    this.#files.removeFolderLater(doomed)
  }

  /**
   * Revokes `old`, and returns its folder under a new epoch. The epoch is persisted when the
   * topic's state is next written.
   *
   * @param sync whether that write is synced.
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

function isEpoch(content: Buffer): boolean {
  return decodeEpoch(content) !== undefined
}

function decodeEpoch(content: Buffer): number | undefined {
  const known = decodeChecked(content) as { epoch?: unknown } | null | undefined
  return typeof known?.epoch === 'number' ? known.epoch : undefined
}
