import path from 'node:path'

import {
  decodeRestored,
  encodeRestored,
  type LogFiles,
  type Logger,
  RESTORED_FILE,
  type RestoredVersions,
  type TopicPart,
} from '@tsq/broker'

import type { MayDiscard } from './apply.ts'
import type { Catalog } from './catalog.ts'

/**
 * Lets a restore win over earlier deletions. To the catalog, a restored data path looks like that of a node that was down and has
 * missed them. So a restored node records how far the catalog had come at its first start, and discards only for later changes.
 */
export class RestoredNode {
  readonly #files: LogFiles
  readonly #file: string
  readonly #logger: Logger
  #versions: RestoredVersions = new Map()

  constructor(files: LogFiles, dataPath: string, logger: Logger) {
    this.#files = files
    this.#file = path.join(dataPath, RESTORED_FILE)
    this.#logger = logger
  }

  /** Call after the catalog has been read, and before it is applied. @throws if the file cannot be read. */
  load(catalog: Catalog): void {
    const content = this.#files.readWhole(this.#file)
    if (content === undefined) return
    const stored = decodeRestored(content)
    if (stored === undefined) {
      this.#logger.error(`${this.#file} is damaged: keeping topics that were deleted meanwhile`)
    }
    const topics = [...(stored ?? catalog.entries.map(({ name }) => [name, null] as const))]
    this.#versions = new Map(
      topics.map(([name, version]) => [name, version ?? catalog.get(name)?.version ?? 0]),
    )
    if (topics.every(([, version]) => version !== null)) return
    try {
      this.#files.replace(this.#file, encodeRestored(this.#versions), true)
    } catch (error) {
      // The next start then records later versions, which keeps more.
      this.#logger.error(`cannot write ${this.#file} - ${(error as Error).message}`, {
        about: 'disk',
      })
    }
  }

  /** Restricts a rule to the changes that came after the restore. */
  restrict(may: MayDiscard): MayDiscard {
    return (part, version) => {
      if (!this.#outranks(part, version)) return may(part, version)
      const time = new Date(version).toISOString()
      part.logger.warn(
        `not applying the cluster's delete, empty or seek of ${time}: this node was restored since`,
      )
      return false
    }
  }

  #outranks(part: TopicPart, version: number): boolean {
    if (version > (this.#versions.get(part.name) ?? 0)) return false
    // The node has nothing of such a topic to save, and would only bring its deleted channels back to every partition.
    return !part.settings.isPartitioned || part.hasPending(1, part.endSequence)
  }
}
