import path from 'node:path'

import { CREATING_PREFIX, DELETING_PREFIX, type LogFiles, TimeSlicer } from '@tsq/broker'

import { DRAFT_FOLDER } from '../../../replication/reading/reader.ts'
import { readRecord } from '../../../replication/record/record.ts'
import type { StreamView } from '../../../replication/stream/replica-streams.ts'
import { readMark, reportStranded, writeMark } from '../../../replication/term/kept-copy.ts'
import { lastOwnerOf } from '../../../replication/term/owners.ts'
import { type Position, readPosition } from '../../../replication/term/position-file.ts'
import type { ShardContext } from '../context.ts'
import { assembleCopy } from '../standby/standby-files.ts'
import { compareCopy, type ComparedLog, startsOf } from './comparison.ts'
import { judge, type Containment } from './verdict.ts'

interface Former {
  /** Undefined unless this process has led the term. The file may be older, as on a full disk. */
  readonly position: Position | undefined
  isChecking?: boolean
  lastProblem?: string
}

/** Renames it first, so that a crash leaves nothing that looks like a damaged copy. */
export function removeCopy(files: LogFiles, folder: string): void {
  let doomed = path.join(path.dirname(folder), `${DELETING_PREFIX}${path.basename(folder)}`)
  try {
    files.rename(folder, doomed)
  } catch {
    // A full disk may have no room for the name.
    doomed = folder
  }
  files.removeFolderLater(doomed)
}

/** Deletes the local copies of past terms once their streams are known to have had everything in them. It reports the others. */
export class FormerFolders {
  readonly #context: ShardContext
  readonly #signal: AbortSignal
  /** By folder name. */
  readonly #folders = new Map<string, Former>()
  /** What the file system has refused, or would refuse. {@link retry} repeats it. */
  readonly #postponed = new Set<() => void>()

  /** @throws what the file system reports. */
  constructor(context: ShardContext, signal: AbortSignal) {
    this.#context = context
    this.#signal = signal
    for (const name of context.files.list(context.folder)) {
      const folder = path.join(context.folder, name)
      try {
        this.#found(name, folder)
      } catch (error) {
        this.#reportUnverified(folder, (error as Error).message)
      }
    }
  }

  #found(name: string, folder: string): void {
    const { files, metrics, broker } = this.#context
    if (name.startsWith(DELETING_PREFIX)) {
      files.removeFolderLater(folder)
    } else if (name.startsWith(CREATING_PREFIX)) {
      const followed = readPosition(files, path.join(folder, DRAFT_FOLDER))
      if (followed !== undefined) {
        const suffix = Math.floor(broker.random() * 2 ** 32).toString(16)
        const copy = path.join(this.#context.folder, `${followed.stream}-${suffix}`)
        assembleCopy(files, folder, copy)
        this.add(copy)
      }
      files.removeFolderLater(folder)
    } else if (/^(\d+|adopted)-/.test(name)) {
      const mark = readMark(files, folder)
      if (mark === undefined) this.#folders.set(name, { position: undefined })
      else (mark.isLost ? metrics.strandedFolders : metrics.unverifiedFolders).add(folder)
    }
  }

  get names(): string[] {
    return [...this.#folders.keys()]
  }

  add(folder: string, position?: Position): void {
    const take = (): void => {
      if (this.#context.files.list(folder).length === 0) return
      this.#folders.set(path.basename(folder), { position })
    }
    try {
      take()
    } catch {
      this.#postponed.add(take)
    }
  }

  /** Takes over the scratch folder of a standby that could not complete its copy, as a start would. */
  addScratch(folder: string): void {
    this.#postponed.add(() => this.#found(path.basename(folder), folder))
  }

  /** Runs once a second. A node ends its terms and standbys just when its disk fails. */
  retry(): void {
    if (this.#context.disk.isBroken) return
    for (const step of this.#postponed) {
      try {
        step()
        this.#postponed.delete(step)
      } catch {
        // The next call tries again.
      }
    }
  }

  /** A deletion in the background is not repeated if it fails. */
  #remove(folder: string): void {
    const { disk, files } = this.#context
    if (disk.isBroken) this.#postponed.add(() => removeCopy(files, folder))
    else removeCopy(files, folder)
  }

  /** Never rejects. @param views must have been requested after the terms ended. */
  async check(names: readonly string[], views: readonly StreamView[]): Promise<void> {
    await Promise.all(names.map((name) => this.#check(name, views)))
  }

  async #check(name: string, views: readonly StreamView[]): Promise<void> {
    const [shard, key] = name.split('-')
    const view = views.find(({ streamName }) => streamName === shard)
    const former = this.#folders.get(name)
    if (former === undefined || former.isChecking === true || view?.hasLeader === false) return
    const folder = path.join(this.#context.folder, name)
    if (view === undefined || view.key !== key) {
      this.#folders.delete(name)
      const what = `NATS has lost the stream of shard ${shard}`
      reportStranded(this.#context, folder, what, `the stream of shard ${shard} is gone from NATS`)
      return
    }
    former.isChecking = true
    try {
      if (await this.#settle(folder, former, view)) this.#folders.delete(name)
    } catch (error) {
      const { message } = error as Error
      if (message !== former.lastProblem && !this.#signal.aborted) {
        this.#context.logger.warn(`cannot compare ${folder} with its stream yet - ${message}`)
      }
      former.lastProblem = message
    } finally {
      former.isChecking = false
    }
  }

  /** Returns false if the next poll must ask again. */
  async #settle(folder: string, former: Former, view: StreamView): Promise<boolean> {
    const { files } = this.#context
    const position = former.position ?? readPosition(files, folder)
    const verdict = position === undefined ? 'unknown' : await this.#judge(position, view)
    if (verdict === 'contained') this.#remove(folder)
    else if (verdict === 'lost') await this.#strand(folder, view)
    else if (verdict === 'unknown') await this.#settleByMessages(folder, view)
    return verdict !== 'undecided'
  }

  async #judge(position: Position, { streamName, last }: StreamView): Promise<Containment> {
    const { replicaStreams } = this.#context
    const [found, owner] = await Promise.all([
      replicaStreams.stream(streamName).firstFrom(position.record),
      lastOwnerOf(replicaStreams, streamName),
    ])
    // An empty stream is about to be claimed. One that someone has purged never will be.
    if (owner === 'none') return last === 0 ? 'undecided' : 'unknown'
    if (owner === 'damaged') return 'unknown'
    const stored = found?.number === position.record ? readRecord(found.record) : undefined
    const { history = [] } = owner.ownerRecord
    const writerAt = stored?.writer.toString('hex')
    return judge(position, { last, writerAt, owner: { ...owner, history } })
  }

  async #strand(folder: string, view: StreamView): Promise<void> {
    const context = this.#context
    const { files, metrics } = context
    const what = `NATS has lost the latest acknowledged records of shard ${view.streamName}`
    if (files.list(folder).length === 0) return
    if (!metrics.strandedFolders.has(folder)) reportStranded(context, folder, what)
    if (readMark(files, folder) === undefined)
      writeMark(files, folder, { isLost: true, starts: {} })
    // Now, because consumers are about to finish the messages that show where the loss begins.
    const starts = startsOf(await compareCopy(context, folder, view, {}, this.#signal))
    // A delivery may have overtaken this.
    const mark = readMark(files, folder)
    if (mark !== undefined)
      writeMark(files, folder, { ...mark, starts: { ...starts, ...mark.starts } })
  }

  /** For a copy whose position is unknown, or proves nothing. */
  async #settleByMessages(folder: string, view: StreamView): Promise<void> {
    const context = this.#context
    const logs = await compareCopy(context, folder, view, {}, this.#signal)
    const slicer = new TimeSlicer(context.clock, this.#signal)
    const open: ComparedLog[] = []
    for (const one of logs) {
      if (one.start >= one.end || this.#isDeleted(one)) continue
      if (await slicer.run(one.log.hasPendingFrom(one.start))) open.push(one)
    }
    if (open.length === 0) {
      this.#remove(folder)
      return
    }
    const isLost = open.some(({ isAhead }) => isAhead)
    writeMark(context.files, folder, { isLost, starts: startsOf(logs) })
    const what = `NATS lacks messages of shard ${view.streamName} that may have been acknowledged`
    if (isLost) reportStranded(context, folder, what)
    else this.#reportUnverified(folder, 'the stream has been compacted since')
  }

  #isDeleted({ log: { name, state } }: ComparedLog): boolean {
    return (this.#context.catalog.get(name)?.deleted ?? 0) > (state.catalogVersion ?? Infinity)
  }

  #reportUnverified(folder: string, reason: string): void {
    this.#context.metrics.unverifiedFolders.add(folder)
    this.#context.logger.warn(
      `keeping ${folder}: cannot verify that NATS has had all its messages - ${reason}`,
      { about: 'loss' },
    )
  }
}
