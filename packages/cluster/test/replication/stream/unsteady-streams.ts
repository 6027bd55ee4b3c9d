import type { Random } from '@tsq/testing'

import type { Gap, StoredRecord } from '../../../src/replication/stream/replica-streams.ts'
import { MemoryStreams } from './memory-streams.ts'

/** Streams on servers that lag, lose responses and hold damaged records. */
export class UnsteadyStreams extends MemoryStreams {
  readonly #random: Random
  /** Runs at a random point during a read, unless the read finishes first. */
  late: (() => Promise<void>) | undefined

  constructor(random: Random) {
    super()
    this.#random = random
  }

  override async read(streamName: string, from: number): Promise<StoredRecord[]> {
    const random = this.#random
    this.#loseResponse()
    if (random.chance(0.3)) {
      await this.late?.()
      this.late = undefined
    }
    const page = await super.read(streamName, from)
    // So that there are many pages, and some lack the newest records.
    page.length = Math.min(page.length, random.below(20))
    if (page.length > 0 && random.chance(0.1)) page.splice(random.below(page.length), 1)
    return page.map(({ number, record }) => {
      const copy = Buffer.from(record)
      if (random.chance(0.02)) copy[random.below(copy.length)]! ^= 1
      return { number, record: copy }
    })
  }

  override async recover(streamName: string, number: number): Promise<StoredRecord | Gap> {
    this.#loseResponse()
    return super.recover(streamName, number)
  }

  #loseResponse(): void {
    if (this.#random.chance(0.05)) throw new Error('no answer')
  }
}
