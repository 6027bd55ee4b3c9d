// Replaces small files without waiting for a sync, and without risking their only good copy.
//
// After a power cut, a file that was renamed without a sync may be empty or zero-filled, while the
// file that it replaced is gone. The last synced version is therefore kept under another name until
// a newer version has been synced in the background:
//
//   <file>          the newest version. It is all that a restart needs, unless the power was cut
//   <file>.synced   the last synced version; exists only while <file> is not synced
//   <file>.syncing  a version that was replaced during its sync; becomes <file>.synced afterwards
//   <file>.found    the version that a start found beside <file>.synced; it may or may not be synced
//   <file>.new      the next version, for the instant in which <file> is renamed

import path from 'node:path'

import { isMissing } from '@tsq/protocol/system-errors'

import { doAll, type Steps } from '../../base/steps.ts'
import { isAbsent } from '../disk/absence.ts'
import type { LogFiles } from '../files.ts'
import type { PacedSyncs, SyncTask } from './paced-syncs.ts'
import { type Done, syncFileLater, syncFolderLater } from './sync-later.ts'

const SYNCED = '.synced'
const SYNCING = '.syncing'
const FOUND = '.found'
const NEW = '.new'
/** A file of this size is written without a pause, in which a sync could begin. */
const AT_ONCE_BYTES = 64 * 1024
/** The newest first. */
const EARLIER = [SYNCING, FOUND, SYNCED] as const

/** Tells a whole version of a file from what a power cut has left of one. */
export type IsIntact = (content: Buffer) => boolean

/** The file of which this is an earlier version, or undefined. */
export function originalOf(name: string): string | undefined {
  const suffix = EARLIER.find((one) => name.endsWith(one))
  return suffix && name.slice(0, -suffix.length)
}

/** Whether a folder's names show that a crash has interrupted the replacement of this file. */
export function isBeingReplaced(name: string, names: ReadonlySet<string>): boolean {
  return names.has(name + NEW)
}

export function hasEarlierVersions(name: string, names: ReadonlySet<string>): boolean {
  return EARLIER.some((suffix) => names.has(name + suffix))
}

/**
 * Reads the newest intact version of a file. Without one, returns the file as it is, or undefined if
 * it is missing. Changes nothing, and also works beside a process that is replacing the file.
 *
 * @throws file system errors.
 */
export function readReplaced(
  files: Pick<LogFiles, 'readWhole'>,
  file: string,
  isIntact: IsIntact,
): Buffer | undefined {
  for (const suffix of ['', ...EARLIER]) {
    const content = files.readWhole(file + suffix)
    if (content !== undefined && isIntact(content)) return content
  }
  return files.readWhole(file)
}

/** The state of a file that has changed since its last sync. */
interface Unsynced {
  readonly task: SyncTask
  /** Whether the last synced version is kept under another name. */
  isKept: boolean
  /** Where the version that is being synced is now; undefined between syncs. */
  syncing: 'in place' | 'set aside' | 'gone' | undefined
  /** Whether the file has changed since the latest sync began. */
  isChanged: boolean
  /** Whether the sync of this version has failed. A second sync would prove nothing. */
  isDoubtful: boolean
  /** Called, and then forgotten, when the sync in progress has ended. */
  readonly afterSync: (() => void)[]
}

/** The replaced files of one folder. */
export class ReplacedFiles {
  /** Called when a sync has failed. The last synced version is kept until the file is replaced again. */
  onSyncFailure: (file: string, error: Error) => void = () => undefined
  readonly #files: LogFiles
  readonly #syncs: PacedSyncs
  readonly #unsynced = new Map<string, Unsynced>()
  /** The kinds of earlier versions that may exist. Most topics never have the other two. */
  #suffixes: readonly string[] = [SYNCED]
  /** The files that {@link syncNow} has synced with their folder, and that were only appended to since. */
  #withSyncedName: Set<string> | undefined
  #isStopped = false

  constructor(files: LogFiles, syncs: PacedSyncs) {
    this.#files = files
    this.#syncs = syncs
  }

  /**
   * Takes over a file of which a crashed process has left earlier versions.
   *
   * @param content its newest intact version, which is written again; undefined if the file was deleted.
   */
  recover(file: string, content: Buffer | undefined): void {
    this.#suffixes = EARLIER
    if (content === undefined) {
      this.#forget(file)
      return
    }
    const files = this.#files
    const newest = ['', SYNCING].find((suffix) => files.readWhole(file + suffix)?.equals(content))
    const state = this.#stateOf(file)
    state.isKept = newest === undefined
    state.isDoubtful = true
    try {
      // The crashed process may have seen a sync of this version fail, so only a new file is trusted.
      doAll(files.replaceInSteps(file + NEW, [content], false))
      if (newest !== undefined) files.rename(file + newest, file + FOUND)
      state.isKept = true
      files.remove(file + SYNCING)
      this.#install(file, state)
    } catch {
      // The earlier versions stay until the next replacement, which reports what is wrong with the disk.
    }
  }

  /**
   * @param sync whether to block until the new version is durable.
   * @param isNew whether the file is known not to exist. Finding that out here means listing its
   *   folder, which may hold thousands of checkpoints.
   * @throws file system errors.
   */
  *replace(file: string, parts: readonly Uint8Array[], sync: boolean, isNew = false): Steps<void> {
    const files = this.#files
    if (sync) {
      yield* files.replaceInSteps(file, parts, true)
      if (this.#unsynced.has(file)) this.#forget(file)
      return
    }
    this.#withSyncedName?.delete(file)
    const known = this.#unsynced.get(file)
    const isSmall = parts.reduce((sum, { length }) => sum + length, 0) <= AT_ONCE_BYTES
    // The present version need not be kept, which saves a rename. With many topics this is the usual case.
    if (isSmall && known?.isKept === true && known.syncing !== 'in place') {
      doAll(files.replaceInSteps(file, parts, false))
      known.isDoubtful = false
      this.changed(file)
      return
    }
    if (isSmall && isNew && known === undefined) {
      doAll(files.replaceInSteps(file, parts, false))
      this.changed(file)
      return
    }
    yield* files.replaceInSteps(file + NEW, parts, false)
    const state = this.#stateOf(file)
    if (!state.isKept) {
      state.isKept = !isNew && this.#renameIfPresent(file, file + SYNCED)
      if (state.syncing !== undefined) state.syncing = 'gone'
    } else if (state.syncing === 'in place') {
      this.#suffixes = EARLIER
      state.syncing = this.#renameIfPresent(file, file + SYNCING) ? 'set aside' : 'gone'
    }
    this.#install(file, state)
  }

  #install(file: string, state: Unsynced): void {
    // Until the rename has succeeded, there may be nothing to sync.
    state.isDoubtful = true
    this.#withSyncedName?.delete(file)
    this.#files.rename(file + NEW, file)
    state.isDoubtful = false
    this.changed(file)
  }

  /** Schedules a sync of a file that was appended to. */
  changed(file: string): void {
    const state = this.#stateOf(file)
    state.isChanged = true
    if (state.syncing === undefined && !state.isDoubtful) this.#syncs.add(state.task)
  }

  /**
   * Syncs a file for a client that waits, ahead of the queue and without blocking. Calls back once
   * its present content or a later version is durable.
   */
  syncNow(file: string, done: Done): void {
    if (this.#isStopped) return done(new Error(`the topic of ${file} is closed or deleted`))
    const state = this.#unsynced.get(file)
    if (state === undefined) return done(null)
    // That sync may have begun before the latest write.
    if (state.syncing !== undefined)
      return void state.afterSync.push(() => this.syncNow(file, done))
    if (state.isDoubtful) return done(new Error(`a sync of ${file} has failed`))
    this.#syncs.drop(state.task)
    let isDurable = false
    const syncName = (end: Done): void => {
      const ended: Done = (error) => {
        isDurable = error === null && state.syncing === 'in place'
        if (isDurable) (this.#withSyncedName ??= new Set()).add(file)
        end(error)
      }
      if (this.#withSyncedName?.has(file) === true) ended(null)
      else syncFolderLater(this.#files, path.dirname(file), ended)
    }
    // If the file was replaced meanwhile, the new version is synced. A failure makes it doubtful.
    this.#sync(file, state, () => (isDurable ? done(null) : this.syncNow(file, done)), syncName)
  }

  /** Whether a file must be replaced instead of appended to, because its sync has failed. */
  isDoubtful(file: string): boolean {
    return this.#unsynced.get(file)?.isDoubtful === true
  }

  /** Removes a file and its earlier versions. @throws file system errors. */
  remove(file: string): void {
    this.#drop(file)
    this.#withSyncedName?.delete(file)
    // The earlier versions go last. Otherwise a power cut could leave only a version that was never synced.
    for (const suffix of [NEW, '', ...EARLIER]) this.#files.remove(file + suffix)
  }

  /** Syncs all changed files now, for a shutdown. Failures go to {@link onSyncFailure}. */
  async flush(): Promise<void> {
    // One sync of the folder serves all files, and none counts as synced before it.
    const waiting: Done[] = []
    let folder = ''
    for (const [file, state] of this.#unsynced) {
      while (state.syncing !== undefined)
        await new Promise<void>((end) => state.afterSync.push(end))
      this.#syncs.drop(state.task)
      folder = path.dirname(file)
      await new Promise((next) => this.#sync(file, state, next, (end) => next(waiting.push(end))))
    }
    if (waiting.length === 0) return
    const error = await new Promise<Error | null>((end) =>
      syncFolderLater(this.#files, folder, end),
    )
    for (const end of waiting) end(error)
  }

  /** Cancels the syncs that have not started. */
  stop(): void {
    this.#isStopped = true
    for (const file of this.#unsynced.keys()) this.#drop(file)
  }

  #stateOf(file: string): Unsynced {
    const known = this.#unsynced.get(file)
    if (known !== undefined) return known
    const state: Unsynced = {
      task: (done) => this.#sync(file, state, done),
      isKept: false,
      syncing: undefined,
      isChanged: false,
      isDoubtful: false,
      afterSync: [],
    }
    this.#unsynced.set(file, state)
    return state
  }

  #renameIfPresent(from: string, to: string): boolean {
    try {
      this.#files.rename(from, to)
      return true
    } catch (error) {
      if (isMissing(error) && isAbsent(this.#files, from)) return false
      throw error
    }
  }

  #sync(
    file: string,
    state: Unsynced,
    done: (hasSynced: boolean) => void,
    syncFolder = (end: Done): void => syncFolderLater(this.#files, path.dirname(file), end),
  ): void {
    if (this.#unsynced.get(file) !== state || state.isDoubtful || state.syncing !== undefined) {
      done(false)
      return
    }
    state.syncing = 'in place'
    state.isChanged = false
    const end: Done = (error) => {
      const { syncing } = state
      state.syncing = undefined
      try {
        if (this.#unsynced.get(file) === state) this.#synced(file, state, syncing, error)
      } finally {
        done(true)
        for (const resume of state.afterSync.splice(0)) resume()
      }
    }
    syncFileLater(this.#files, file, (error) => {
      if (error === null) syncFolder(end)
      else end(error)
    })
  }

  #synced(file: string, state: Unsynced, syncing: Unsynced['syncing'], error: Error | null): void {
    if (error !== null) {
      if (syncing === 'in place') state.isDoubtful = true
      this.onSyncFailure(file, error)
    } else if (syncing === 'in place') {
      this.#forget(file)
    } else if (syncing === 'set aside') {
      try {
        this.#files.rename(file + SYNCING, file + SYNCED)
        this.#files.remove(file + FOUND)
      } catch {
        // An older synced version stays in its place.
      }
    }
    if (state.isChanged) this.changed(file)
  }

  /** Removes the earlier versions of a file that no longer needs them. */
  #forget(file: string): void {
    this.#drop(file)
    try {
      for (const suffix of this.#suffixes.toReversed()) this.#files.remove(file + suffix)
    } catch {
      // They are read only if the file is damaged, and the next replacement or start removes them.
    }
  }

  #drop(file: string): void {
    const state = this.#unsynced.get(file)
    if (state !== undefined) this.#syncs.drop(state.task)
    this.#unsynced.delete(file)
  }
}
