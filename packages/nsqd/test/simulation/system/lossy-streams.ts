import { Random } from '@tsq/testing'

import type { RecordStream } from '../../../src/replication/stream/replica-streams.ts'
import { MemoryStreams } from '../../replication/stream/memory-streams.ts'

/** The replica streams of a NATS cluster that loses requests and responses, and delays records. */
export class LossyStreams extends MemoryStreams {
  /** The fraction of appends that get no response. */
  lossRate = 0
  random = new Random(0)
  /** Records that are still in transit. */
  #late: (() => Promise<unknown>)[] = []

  /** Delivers the delayed records, long after their senders timed out. Returns how many. */
  async arrive(): Promise<number> {
    const late = this.#late.splice(0)
    for (const append of late) await append().catch(() => undefined)
    return late.length
  }

  override stream(home: string): RecordStream {
    const stream = super.stream(home)
    return {
      ...stream,
      append: async (record, last) => {
        const isLed = !this.leaderless.has(home)
        if (isLed && !this.random.chance(this.lossRate)) return stream.append(record, last)
        if (isLed && this.random.chance(0.5)) {
          await stream.append(record, last)
        } else {
          const copy = Buffer.from(record)
          this.#late.push(() => stream.append(copy, last))
        }
        throw new Error('no answer')
      },
    }
  }
}
