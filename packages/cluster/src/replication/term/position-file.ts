// A local copy of a stream notes each acknowledged record that it holds, so that a rollback is noticed after a restart too.
//
// file => JSON of a Position ("\n" number of a later record)*

import path from 'node:path'

import type { LogFiles, Logger } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import { HISTORY, type History } from '../record/history.ts'

const FILE = '.acknowledged'
/** The file is written anew after this many records. */
const MAX_LINES = 8_192

export interface Position {
  /** Distinguishes the stream from others, and from a later one with the same name. */
  readonly stream: string
  readonly term: number
  /** The random id of the term, in hexadecimal. */
  readonly writer: string
  readonly history: History
  readonly isStandby: boolean
  /** The last record that is not a heartbeat. */
  readonly record: number
}

const POSITION = json.object<Position>({
  stream: ['stream', json.string],
  term: ['term', json.number],
  writer: ['writer', json.string],
  history: ['history', HISTORY],
  isStandby: ['standby', json.boolean],
  record: ['record', json.number],
})

/** Undefined if the file is missing or damaged. @throws what the file system reports. */
export function readPosition(files: LogFiles, folder: string): Position | undefined {
  const [head = '', ...lines] =
    files.readWhole(path.join(folder, FILE))?.toString().split('\n') ?? []
  const position = json.tryParse(POSITION, head)
  // A torn line has a lower number, or none.
  const records = lines.map((line) => Number.parseInt(line, 10) || 0)
  return position && { ...position, record: Math.max(position.record, ...records) }
}

/** Costs one short append per record, and is never synced. A failure is logged, and the next record tries again. */
export class PositionFile {
  readonly #files: LogFiles
  readonly #logger: Logger
  readonly #file: string
  readonly #start: Position
  #record: number
  #descriptor: number | undefined
  #lines = 0
  #hasFailed = false

  constructor(
    { files, logger }: { files: LogFiles; logger: Logger },
    folder: string,
    start: Position,
  ) {
    this.#files = files
    this.#logger = logger
    this.#file = path.join(folder, FILE)
    this.#start = start
    this.#record = start.record
    this.save(start.record)
  }

  get position(): Position {
    return { ...this.#start, record: this.#record }
  }

  save(record: number): void {
    this.#record = record
    try {
      if (this.#descriptor !== undefined && this.#lines++ < MAX_LINES) {
        const line = Buffer.from(`\n${record}`, 'latin1')
        if (this.#files.writev(this.#descriptor, [line]) === line.length) return
      }
      this.close()
      this.#files.replace(this.#file, json.toBytes(POSITION, this.position), false)
      this.#descriptor = this.#files.open(this.#file, 'append')
      this.#lines = 0
      this.#hasFailed = false
    } catch (error) {
      this.#failed(error as Error)
    }
  }

  close(): void {
    const descriptor = this.#descriptor
    this.#descriptor = undefined
    try {
      if (descriptor !== undefined) this.#files.close(descriptor)
    } catch (error) {
      this.#failed(error as Error)
    }
  }

  #failed({ message }: Error): void {
    if (!this.#hasFailed)
      this.#logger.warn(`cannot write ${this.#file} - ${message}`, { about: 'disk' })
    this.#hasFailed = true
  }
}
