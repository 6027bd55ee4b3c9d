import path from 'node:path'

import { TimeSlicer } from '@tsq/broker'
import { withTimeout } from '@tsq/daemon'

import { POLL_MS } from '../../../detection/times.ts'
import { StreamGone, type StreamView } from '../../../replication/stream/replica-streams.ts'
import { readMark, streamOfCopy, writeMark } from '../../../replication/term/kept-copy.ts'
import { type Position, readPosition } from '../../../replication/term/position-file.ts'
import type { ShardContext } from '../context.ts'
import { compareCopy, startsOf } from './comparison.ts'
import { removeCopy } from './former-folders.ts'
import { republish } from './republish.ts'

export interface StrandedCopy {
  readonly name: string
  readonly folder: string
  /** False if it is only unverified. */
  readonly isLost: boolean
  readonly position: Position | undefined
}

/** By the epoch of a topic, a sequence number. They mean the same in all copies of one term. */
export type Ends = Map<number, number>

export interface Delivery {
  readonly isDryRun: boolean
  isDone: boolean
  messages: number
  /** Up to where no other copy of the same term needs to be delivered. */
  readonly ends: Ends
  /** Why the copy may still have undelivered messages. */
  readonly problems: string[]
}

/** What an operator can do with the copies that this node has kept. */
export class StrandedCopies {
  readonly #context: ShardContext
  readonly #signal: AbortSignal
  /** By folder, until their result has been returned. */
  readonly #deliveries = new Map<string, { delivery: Delivery; done: Promise<void> }>()

  constructor(context: ShardContext, signal: AbortSignal) {
    this.#context = context
    this.#signal = signal
  }

  /** @throws what the file system reports. */
  list(): StrandedCopy[] {
    const { files, metrics } = this.#context
    return [...metrics.strandedFolders, ...metrics.unverifiedFolders]
      .filter((folder) => files.list(folder).length > 0)
      .map((folder) => ({
        name: path.basename(folder),
        folder,
        isLost: metrics.strandedFolders.has(folder),
        position: readPosition(files, folder),
      }))
  }

  /**
   * Begins to publish what the stream lacks, unless that is under way. Resolves within a second, so call it until it is done.
   *
   * @param skipped the `ends` of another copy of the same term.
   * @returns undefined while a dry run is in the way of a real one, or the reverse.
   */
  async deliver(
    copy: StrandedCopy,
    skipped: Ends,
    isDryRun: boolean,
  ): Promise<Delivery | undefined> {
    let running = this.#deliveries.get(copy.folder)
    if (running?.delivery.isDryRun !== isDryRun) {
      if (running?.delivery.isDone === false) return undefined
      const delivery: Delivery = {
        isDryRun,
        isDone: false,
        messages: 0,
        ends: new Map(skipped),
        problems: [],
      }
      const done = this.#run(copy, delivery)
        .catch((error: unknown) => void delivery.problems.push((error as Error).message))
        .finally(() => (delivery.isDone = true))
      this.#deliveries.set(copy.folder, (running = { delivery, done }))
    }
    await withTimeout(this.#context.clock, POLL_MS, running.done, () => undefined)
    if (running.delivery.isDone) this.#deliveries.delete(copy.folder)
    return { ...running.delivery }
  }

  async #run({ name, folder, isLost, position }: StrandedCopy, delivery: Delivery): Promise<void> {
    const { broker, clock, files, logger, metrics } = this.#context
    const { isDryRun, ends, problems } = delivery
    if (!files.list(folder).includes('topics')) throw new Error('it is not a complete copy')
    const view = await this.#viewOf(name)
    const known = readMark(files, folder)?.starts ?? {}
    const logs = await compareCopy(this.#context, folder, view, known, this.#signal)
    const slicer = new TimeSlicer(clock, this.#signal)
    const onProgress = (count: number): void => {
      delivery.messages += count
      if (!isDryRun) writeMark(files, folder, { isLost, starts: startsOf(logs) })
    }
    for (const one of logs) one.start = Math.max(one.start, ends.get(one.log.epoch ?? -1) ?? 0)
    onProgress(0)
    for (const one of logs) {
      const { log, start } = one
      try {
        await republish(one, { broker, slicer, isDryRun, onProgress })
        one.start = Math.max(one.start, one.end)
      } catch (error) {
        problems.push(`topic ${log.name}: ${(error as Error).message}`)
      }
      for (const file of log.damaged) problems.push(`${file} is damaged`)
      if (log.epoch !== undefined) ends.set(log.epoch, log.damaged.size > 0 ? start : one.start)
    }
    if (isDryRun) return
    logger.info(`published ${delivery.messages} messages from ${folder}`)
    // A standby lacks the last second, so its copy alone does not make up for the loss.
    if (problems.length === 0 && position?.isStandby !== true)
      metrics.addDeliveredCopy(streamOfCopy(folder))
  }

  async #viewOf(name: string): Promise<StreamView | undefined> {
    const shard = /^\d+(?=-)/.exec(name)?.[0]
    if (shard === undefined) return undefined
    return this.#context.replicaStreams.describe(shard).catch((error: unknown) => {
      if (error instanceof StreamGone) return undefined
      throw error
    })
  }

  /** Deletes a copy. Returns false while it is being delivered. */
  drop({ folder }: StrandedCopy): boolean {
    const { files, metrics, logger } = this.#context
    if (this.#deliveries.get(folder)?.delivery.isDone === false) return false
    removeCopy(files, folder)
    this.#deliveries.delete(folder)
    metrics.strandedFolders.delete(folder)
    metrics.unverifiedFolders.delete(folder)
    logger.warn(`deleted ${folder} on request`, { about: 'request' })
    return true
  }
}
