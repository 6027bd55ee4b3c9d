// A standby has its logs in a scratch folder, and their metadata in memory. If NATS loses records and the leader its disk, they are
// the last copy. So it stores enough to make a data path of them, even after a crash.

import path from 'node:path'

import {
  decodeState,
  doAll,
  encodeName,
  type LogFiles,
  type NamedState,
  STATE_FILE,
  TopicFolder,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { checkpointFiles } from '../../../replication/reading/read-topics.ts'
import {
  DRAFT_FOLDER,
  type ReadLog,
  type StreamReader,
} from '../../../replication/reading/reader.ts'
import type { FetchedRecord } from '../../../replication/reading/record-fetcher.ts'
import { ENTRY } from '../../../replication/record/record.ts'
import type { History } from '../../../replication/record/history.ts'
import { decodeOwnerRecord } from '../../../replication/record/owner-record.ts'
import { PositionFile } from '../../../replication/term/position-file.ts'
import type { ShardContext } from '../context.ts'

type Draft = Pick<StreamReader, 'scratch' | 'logs'>

export class StandbyFiles {
  readonly #context: ShardContext
  readonly #stream: string
  readonly #writer: Buffer
  /** The state that each log's folder has. */
  readonly #states = new WeakMap<ReadLog['log'], NamedState>()
  #term = 0
  #record = 0
  #history: History = []
  #file: PositionFile | undefined
  #isClosed = false

  /** @param writer the random id of the term that it follows. */
  constructor(context: ShardContext, stream: string, writer: string) {
    this.#context = context
    this.#stream = stream
    this.#writer = Buffer.from(writer, 'hex')
  }

  read({ number, record: { term, writer, entries } }: FetchedRecord): void {
    const [entry] = entries
    if (entry === undefined || !writer.equals(this.#writer)) return
    this.#term = term
    this.#record = number
    if (entry.kind === ENTRY.owner) this.#history = decodeOwnerRecord(entry.body)?.history ?? []
  }

  /** Call when the logs have everything that was read. @throws what the file system reports. */
  save({ scratch, logs }: Draft): void {
    const record = this.#record
    if (this.#isClosed || record === (this.#file?.position.record ?? 0)) return
    for (const log of logs) this.#writeState(log)
    this.#file?.save(record)
    this.#file ??= new PositionFile(this.#context, path.join(scratch!, DRAFT_FOLDER), {
      stream: this.#stream,
      term: this.#term,
      writer: this.#writer.toString('hex'),
      history: this.#history,
      isStandby: true,
      record,
    })
  }

  #writeState({ epoch, log, contents }: ReadLog): TopicFolder | undefined {
    const state = contents?.state
    if (state === undefined) return undefined
    const name = state.name as TopicName
    const folder = new TopicFolder(this.#context.files, log.folder, name, epoch, state, false)
    if (this.#states.get(log) !== state) folder.writeState(state)
    this.#states.set(log, state)
    return folder
  }

  close(): void {
    this.#isClosed = true
    this.#file?.close()
  }

  /** Makes a data path with the checkpoints too. Returns false if nothing was saved. @throws what the file system reports. */
  moveTo(folder: string, { scratch, logs }: Draft): boolean {
    const { files } = this.#context
    if (this.#file === undefined || scratch === undefined) return false
    for (const { log } of logs) log.discard()
    // Someone may have deleted files under it.
    if (!files.list(scratch).includes(DRAFT_FOLDER)) return false
    for (const log of logs.filter((one) => files.list(one.log.folder).length > 0)) {
      const topic = this.#writeState(log)
      if (topic === undefined) continue
      for (const [channel, checkpoint] of checkpointFiles(log.contents)) {
        doAll(topic.writeChannelInSteps(channel, [checkpoint], false))
      }
    }
    assembleCopy(files, scratch, folder)
    return true
  }
}

/** Moves the logs of a standby's scratch folder into a data path. It can be repeated after a crash. @throws what the file system reports. */
export function assembleCopy(files: LogFiles, scratch: string, folder: string): void {
  const draft = path.join(scratch, DRAFT_FOLDER)
  const root = path.join(draft, 'topics')
  const logs = files.list(scratch).flatMap((entry) => {
    const from = path.join(scratch, entry)
    const state = decodeState(files.readWhole(path.join(from, STATE_FILE)))
    return state === undefined ? [] : { from, name: encodeName(state.name), epoch: state.epoch }
  })
  const moved = new Set(files.list(root))
  // If two topics have the same name, the older one was deleted, so move only the newer.
  for (const { from, name } of logs.toSorted((a, b) => b.epoch - a.epoch)) {
    if (!moved.has(name)) files.rename(from, path.join(root, name))
    moved.add(name)
  }
  files.rename(draft, folder)
}
