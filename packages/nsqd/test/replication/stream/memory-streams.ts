import type { RecordStream } from '../../../src/replication/stream/chain.ts'
import {
  StreamGone,
  type ReplicaStreams,
  type StreamView,
  type StoredRecord,
} from '../../../src/replication/stream/replica-streams.ts'
import { ENTRY, readRecord } from '../../../src/replication/record/record.ts'

const READ_BYTES = 16 * 1024 * 1024

interface StoredStream {
  readonly nodeId: number
  readonly key: string
  first: number
  readonly records: Map<number, Buffer>
  last: number
}

/** The streams of a cluster, in memory. It answers at once, unless it is told to be away. */
export class MemoryStreams implements ReplicaStreams {
  readonly byName = new Map<string, StoredStream>()
  readonly presence = { id: undefined, mayBeConnected: async () => true }
  maxRecordBytes = 1024 * 1024 - 1024
  /** Whether every request fails, as without a quorum. */
  isAway = false
  /** Streams whose servers elect a leader. Nobody answers for them. */
  readonly leaderless = new Set<string>()
  /** How often somebody asked for another server. */
  reconnects = 0

  #find(home: string): StoredStream | undefined {
    if (this.isAway || this.leaderless.has(home)) throw new Error('no responders')
    return this.byName.get(home)
  }

  async list(): Promise<StreamView[]> {
    this.#find('')
    return [...this.byName].map(([home, { nodeId, key, first, last, records }]) => {
      let bytes = 0
      for (const record of records.values()) bytes += record.length
      const isWhole = records.size === last - first + 1
      if (!this.leaderless.has(home)) {
        return { home, nodeId, key, first, last, bytes, isWhole, isLed: true }
      }
      return { home, nodeId, key: '', first: 1, last: 0, bytes: 0, isWhole: true, isLed: false }
    })
  }

  async create(home: string, nodeId: number, key: string): Promise<void> {
    const known = this.#find(home)
    if (known !== undefined && known.key !== key) throw new Error('name already in use')
    if (known === undefined) {
      this.byName.set(home, { nodeId, key, first: 1, records: new Map(), last: 0 })
    }
  }

  async delete(home: string): Promise<void> {
    this.#find(home)
    this.byName.delete(home)
  }

  async purge(home: string, number: number): Promise<void> {
    const known = this.#find(home)
    if (known === undefined) return
    for (; known.first < Math.min(number, known.last + 1); known.first++) {
      known.records.delete(known.first)
    }
  }

  stream(home: string): RecordStream {
    return {
      append: async (record, last) => {
        const known = this.#find(home)
        if (known === undefined) throw new Error('no responders')
        if (known.last !== last) return undefined
        known.last += 1
        known.records.set(known.last, Buffer.from(record))
        return known.last
      },
      firstFrom: async (number) => {
        const known = this.#find(home)
        if (known === undefined) throw new StreamGone('stream not found')
        for (let at = Math.max(number, known.first); at <= known.last; at++) {
          const record = known.records.get(at)
          if (record !== undefined) return { number: at, record }
        }
        return undefined
      },
      reconnect: () => {
        this.reconnects += 1
      },
    }
  }

  async lastOwner(home: string): Promise<StoredRecord | undefined> {
    const known = this.#find(home)
    for (let number = known?.last ?? 0; number >= (known?.first ?? 1); number--) {
      const record = known!.records.get(number)!
      const kind = readRecord(record)?.entries[0]?.kind
      if (kind === ENTRY.owner || kind === ENTRY.stopped) return { number, record }
    }
    return undefined
  }

  async read(home: string, from: number): Promise<StoredRecord[]> {
    const known = this.#find(home)
    const read: StoredRecord[] = []
    let bytes = 0
    const last = known?.last ?? 0
    for (let number = Math.max(from, known?.first ?? 1); number <= last; number++) {
      if (bytes > READ_BYTES) break
      const record = known!.records.get(number)
      if (record === undefined) continue
      bytes += record.length
      read.push({ number, record })
    }
    return read
  }
}
