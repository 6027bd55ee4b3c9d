import path from 'node:path'

import type { LogFiles, Logger } from '@tsq/broker'

import * as json from '../json-codec.ts'

const FILE = '.tsq-clock'

export interface Times {
  /** The cluster's time, in Unix ms. */
  readonly clusterMs: number
  /** The system clock at the same moment. */
  readonly systemMs: number
}

const UNKNOWN: Times = { clusterMs: 0, systemMs: 0 }

const TIMES = json.object<Times>({
  clusterMs: ['cluster_ms', json.number],
  systemMs: ['system_ms', json.number],
})

/** The cluster's time as this data path last knew it. It only helps a start without a majority of clocks, so errors stop nothing. */
export class SavedTime {
  /** Undefined if no earlier process has heard another node. Both times are 0 if a power cut has emptied the file. */
  readonly atStart: Times | undefined
  readonly #files: LogFiles
  readonly #file: string
  readonly #logger: Logger
  #hasFailed = false

  constructor(files: LogFiles, dataPath: string, logger: Logger) {
    this.#files = files
    this.#file = path.join(dataPath, FILE)
    this.#logger = logger
    try {
      const content = files.readWhole(this.#file)
      this.atStart = content && (json.tryParse(TIMES, content) ?? UNKNOWN)
    } catch (error) {
      this.atStart = UNKNOWN
      this.#warn('read', error as Error)
    }
  }

  save(times: Times): void {
    try {
      // A sync would block the process for as long as the disk stalls.
      this.#files.replace(this.#file, json.toBytes(TIMES, times), false)
      this.#hasFailed = false
    } catch (error) {
      if (!this.#hasFailed) this.#warn('write', error as Error)
      this.#hasFailed = true
    }
  }

  #warn(verb: string, { message }: Error): void {
    this.#logger.warn(`cannot ${verb} ${this.#file} - ${message}`, { about: 'disk' })
  }
}
