import fs from 'node:fs'
import path from 'node:path'

import { parseDataFile } from './import/nsq/queue-files.ts'

/** The space that NSQ's queue files still take in a data path. */
export class NsqFileSpace {
  readonly #dataPath: string
  #bytes: number | undefined
  /** The modification time of the data path at the last measurement. */
  #modifiedMs = Number.NaN

  constructor(dataPath: string) {
    this.#dataPath = dataPath
    this.measure()
  }

  /** Returns their size, or 0 if it is unknown. Once they are gone, it no longer touches the disk. */
  measure(): number {
    if (this.#bytes === 0) return 0
    try {
      const { mtimeMs } = fs.statSync(this.#dataPath)
      if (mtimeMs !== this.#modifiedMs) this.#bytes = this.#sum()
      this.#modifiedMs = mtimeMs
    } catch {
      // The size only selects advice. The next call tries again.
    }
    return this.#bytes ?? 0
  }

  /** Leaves out `.bad` files, which `tsq import --remove-old-files` may keep. */
  #sum(): number {
    return fs
      .readdirSync(this.#dataPath)
      .filter((name) => parseDataFile(name)?.isBad === false)
      .reduce((sum, name) => sum + fs.statSync(path.join(this.#dataPath, name)).size, 0)
  }
}
