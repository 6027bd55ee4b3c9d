import path from 'node:path'

import { CREATING_PREFIX } from '@tsq/broker'

import { readRecord } from '../../../replication/record/record.ts'
import type { StreamView } from '../../../replication/stream/replica-streams.ts'
import { lastOwnerOf } from '../../../replication/term/owners.ts'
import { type Acknowledged, acknowledgedIn } from './acknowledged.ts'
import type { ShardContext } from '../context.ts'

/** Marks a copy that has records which its stream has lost. Compaction removes the evidence from the stream. */
const ROLLED_BACK_FILE = '.rolled-back'
/** A stream that has grown at this many polls under an earlier term is being written, rather than read from a server that lags. */
const GROWING_POLLS = 10

interface Former {
  /** Undefined if the copy does not say. */
  readonly acknowledged: Acknowledged | undefined
  isChecking?: boolean
  /** While the stream ends before the acknowledged record: its end, and how often that has grown. */
  behind?: { readonly last: number; readonly polls: number }
}

type Verdict = 'superseded' | 'rolled back' | 'unknown'

/** Deletes the local copies of past terms, unless NATS has lost their stream or its latest records. */
export class FormerFolders {
  readonly #context: ShardContext
  /** By folder name. */
  readonly #folders = new Map<string, Former>()

  /** @throws what the file system reports. */
  constructor(context: ShardContext) {
    this.#context = context
    const { files, metrics } = context
    for (const name of files.list(context.folder)) {
      const folder = path.join(context.folder, name)
      if (name.startsWith(CREATING_PREFIX)) {
        files.removeFolderLater(folder)
        continue
      }
      const names = /^\d+-/.test(name) ? files.list(folder) : []
      if (names.includes(ROLLED_BACK_FILE)) metrics.strandedFolders.add(folder)
      else this.#folders.set(name, { acknowledged: acknowledgedIn(names) })
    }
  }

  get names(): string[] {
    return [...this.#folders.keys()]
  }

  add(folder: string, acknowledged: Acknowledged): void {
    if (this.#context.files.list(folder).length === 0) return
    this.#folders.set(path.basename(folder), { acknowledged })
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
    const { files } = this.#context
    const folder = path.join(this.#context.folder, name)
    if (view === undefined || view.key !== key) {
      this.#folders.delete(name)
      this.#reportLoss(
        folder,
        `NATS has lost the stream of shard ${shard}`,
        `the stream of shard ${shard} is gone from NATS`,
      )
      return
    }
    former.isChecking = true
    const verdict = await this.#compare(former, view).catch((): Verdict => 'unknown')
    former.isChecking = false
    if (verdict === 'unknown') return
    this.#folders.delete(name)
    try {
      if (verdict === 'superseded') {
        files.removeFolderLater(folder)
        return
      }
      this.#reportLoss(folder, `NATS has lost the latest acknowledged records of shard ${shard}`)
      files.replace(path.join(folder, ROLLED_BACK_FILE), Buffer.alloc(0), true)
    } catch (error) {
      this.#context.logger.error(`cannot update ${folder} - ${(error as Error).message}`)
    }
  }

  /** The stream's end proves nothing: a server that lags reports an older one, and a new leader reuses lost record numbers. */
  async #compare(former: Former, { streamName, last }: StreamView): Promise<Verdict> {
    if (former.acknowledged === undefined) return 'superseded'
    const { replicaStreams } = this.#context
    const { term, writer, record } = former.acknowledged
    if (last >= record) {
      const found = await replicaStreams.stream(streamName).firstFrom(record)
      if (found === undefined) return 'unknown'
      const stored = found.number === record ? readRecord(found.record) : undefined
      if (stored !== undefined)
        return stored.writer.toString('hex') === writer ? 'superseded' : 'rolled back'
    }
    const owner = await lastOwnerOf(replicaStreams, streamName)
    if (owner === undefined) return 'unknown'
    // A successor has a higher term, and starts after the acknowledged record.
    if (owner.writer !== writer) {
      const isLater = owner.number > record
      if (isLater ? owner.term <= term : owner.term >= term) return 'rolled back'
    }
    // Compaction has purged the record.
    if (last >= record) return 'superseded'
    if (owner.term < term && last > (former.behind?.last ?? 0)) {
      former.behind = { last, polls: (former.behind?.polls ?? 0) + 1 }
    }
    return (former.behind?.polls ?? 0) >= GROWING_POLLS ? 'rolled back' : 'unknown'
  }

  #reportLoss(folder: string, what: string, logged = what): void {
    const { metrics, logger } = this.#context
    metrics.addLoss({ what })
    metrics.strandedFolders.add(folder)
    logger.error(
      `${logged}. Its messages remain in ${folder}: ` +
        'to deliver them, move that folder and start an nsqd on it without --replicate-to',
    )
  }
}
