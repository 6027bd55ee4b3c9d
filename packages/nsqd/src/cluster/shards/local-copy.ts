import path from 'node:path'

import { CREATING_PREFIX } from '@tsq/broker'

import type { StreamView } from '../../replication/stream/replica-streams.ts'
import { StreamRestore } from '../../replication/term/stream-restore.ts'
import type { ShardContext } from './context.ts'

/** Restores a shard's stream to a data path of its own: `<shard>-<key of the stream>-<random>`. */
export class LocalCopy extends StreamRestore {
  readonly shard: number
  /** Distinguishes the stream from a later one with the same name. */
  readonly key: string
  readonly #stopping: AbortController

  constructor(shard: number, key: string, context: ShardContext) {
    const suffix = Math.floor(context.broker.random() * 2 ** 32).toString(16)
    const folder = path.join(context.folder, `${shard}-${key}-${suffix}`)
    const stopping = new AbortController()
    super(context, String(shard), folder, stopping.signal)
    this.shard = shard
    this.key = key
    this.#stopping = stopping
  }

  /** Stops reading. A completed folder is left to {@link FormerFolders}. */
  override close(): void {
    this.#stopping.abort(new Error('the term has ended'))
    super.close()
  }
}

/** Deletes the local copies of past terms once their stream is seen to be intact. */
export class FormerFolders {
  readonly #context: ShardContext
  /** By folder name, the last record that the stream had. */
  readonly #folders = new Map<string, number>()

  /** @throws what the file system reports. */
  constructor(context: ShardContext) {
    this.#context = context
    for (const name of context.files.list(context.folder)) {
      if (name.startsWith(CREATING_PREFIX)) this.#remove(name)
      else this.#folders.set(name, 0)
    }
  }

  add({ folder }: LocalCopy, lastRecord: number): void {
    if (this.#context.files.list(folder).length === 0) return
    this.#folders.set(path.basename(folder), lastRecord)
  }

  /** @param views must have been requested after the terms ended. */
  check(names: readonly string[], views: readonly StreamView[]): void {
    for (const name of names) {
      const [shard, key] = name.split('-')
      const view = views.find(({ streamName }) => streamName === shard)
      if (view?.hasLeader === false) continue
      // A server that lags reports an older end, so that alone is no proof of a loss.
      if (view !== undefined && view.key === key && view.last < this.#folders.get(name)!) continue
      this.#folders.delete(name)
      if (view?.key === key) this.#remove(name)
      else this.#reportLoss(name)
    }
  }

  get names(): string[] {
    return [...this.#folders.keys()]
  }

  #remove(name: string): void {
    this.#context.files.removeFolderLater(path.join(this.#context.folder, name))
  }

  #reportLoss(name: string): void {
    const folder = path.join(this.#context.folder, name)
    const { metrics } = this.#context
    metrics.addLoss({ what: `NATS has lost the stream of shard ${name.split('-')[0]}` })
    metrics.strandedFolders.add(folder)
    this.#context.logger.error(
      `the stream of shard ${name.split('-')[0]} is gone from NATS. Its messages remain in ${folder}: ` +
        'to deliver them, move that folder and start an nsqd on it without --replicate-to',
    )
  }
}
