import path from 'node:path'

import type { LogFiles, Logger } from '@tsq/broker'

import * as json from '../json-codec.ts'

const FILE = 'tombstones.json'

const CONTENT = json.object<{ topics: readonly string[]; isComplete: boolean }>({
  topics: ['topics', json.array(json.string)],
  isComplete: ['complete', json.boolean],
})

/**
 * The partitioned topics for which this node was tombstoned, and has not had the `/topic/delete` that follows. nsqlookupd forgets
 * a tombstone when the node disconnects, so the data path has to remember it.
 */
export class StoredTombstones {
  /** Whether the previous process stopped gracefully, and knew all its tombstones then. */
  readonly wasComplete: boolean
  readonly #files: LogFiles
  readonly #file: string
  readonly #logger: Logger
  readonly #topics: Set<string>

  /** @throws if the file exists and cannot be read. */
  constructor(files: LogFiles, dataPath: string, logger: Logger) {
    this.#files = files
    this.#file = path.join(dataPath, FILE)
    this.#logger = logger
    const content = files.readWhole(this.#file)
    const stored = content && json.tryParse(CONTENT, content)
    if (content !== undefined && stored === undefined) logger.warn(`${this.#file} is damaged`)
    this.#topics = new Set(stored?.topics)
    this.wasComplete = stored?.isComplete === true
    // A crash of this process must not pass for a graceful stop.
    if (this.wasComplete) this.#write(false)
  }

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  add(topic: string): void {
    if (this.#topics.has(topic)) return
    this.#topics.add(topic)
    this.#write(false)
  }

  delete(topic: string): void {
    if (this.#topics.delete(topic)) this.#write(false)
  }

  /** The last write of a process. @param isComplete whether there is certainly no other tombstone. */
  close(topics: readonly string[], isComplete: boolean): void {
    for (const topic of topics) this.#topics.add(topic)
    this.#write(isComplete)
  }

  #write(isComplete: boolean): void {
    try {
      const content = json.toBytes(CONTENT, { topics: [...this.#topics], isComplete })
      this.#files.replace(this.#file, content, true)
    } catch (error) {
      // Without the mark of a graceful stop, the next process assumes that it has missed a tombstone.
      this.#logger.warn(`cannot write ${this.#file} - ${(error as Error).message}`)
    }
  }
}
