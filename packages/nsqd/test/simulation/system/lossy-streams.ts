import { MemoryStreams, type RecordStream } from '@tsq/cluster/testing'
import { Random } from '@tsq/testing'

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

  override stream(streamName: string): RecordStream {
    const stream = super.stream(streamName)
    return {
      ...stream,
      append: async (record, last) => {
        const hasLeader = !this.leaderless.has(streamName)
        if (hasLeader && !this.random.chance(this.lossRate)) return stream.append(record, last)
        if (hasLeader && this.random.chance(0.5)) {
          await stream.append(record, last)
        } else {
          const copy = Buffer.from(record)
          this.#late.push(() => stream.append(copy, last))
        }
        throw new Error('no response')
      },
    }
  }
}
