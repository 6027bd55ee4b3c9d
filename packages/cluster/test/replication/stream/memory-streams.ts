import {
  type Gap,
  type Peeked,
  StreamExists,
  StreamGone,
  lackOfServers,
  type Replicas,
  type ReplicaStreams,
  type StreamView,
  type StoredRecord,
  type RecordStream,
} from '../../../src/replication/stream/replica-streams.ts'
import { ENTRY, readRecord } from '../../../src/replication/record/record.ts'

const READ_BYTES = 16 * 1024 * 1024

interface StoredStream {
  readonly nodeId: number
  readonly key: string
  /** Set by tests of restored snapshots. */
  instance?: string
  first: number
  readonly records: Map<number, Buffer>
  last: number
  /** What the leader's disk has damaged. `records` is what the other replicas have. */
  damage?: Damage
}

export interface Damage {
  readonly numbers: ReadonlySet<number>
  /** Whether the server has restarted since, and so no longer counts these records. */
  readonly isNoticed: boolean
}

/** The streams of a cluster, in memory. Responds at once unless a fault is set. */
export class MemoryStreams implements ReplicaStreams {
  readonly byName = new Map<string, StoredStream>()
  readonly presence = { id: undefined, mayBeConnected: async () => true }
  maxRecordBytes = 1024 * 1024 - 1024
  /** Whether every request fails, as without a quorum. */
  isAway = false
  /** Whether one server has been down ever since the others started. Existing streams work, but no new one is created. */
  lacksThirdServer = false
  /** Whether a server that the others have seen is down. */
  isServerDown = false
  /** Streams in a leader election. Requests for them fail. */
  readonly leaderless = new Set<string>()
  /** The number of reconnect requests. */
  reconnects = 0

  #find(streamName: string): StoredStream | undefined {
    if (this.isAway || this.leaderless.has(streamName)) throw new Error('no responders')
    return this.byName.get(streamName)
  }

  #existing(streamName: string): StoredStream {
    const known = this.#find(streamName)
    if (known === undefined) throw new StreamGone('stream not found')
    return known
  }

  /** Damages records on one replica. As the worst case, that one leads the stream and gets every `read`. */
  damage(streamName: string, damage: Damage): void {
    this.byName.get(streamName)!.damage = damage
  }

  replicasOf(): Replicas {
    const unavailable = this.lacksThirdServer || this.isServerDown ? ['nats-3'] : []
    return { available: 3 - unavailable.length, unavailable }
  }

  async list(): Promise<StreamView[]> {
    this.#find('')
    return [...this.byName].map(([streamName, { nodeId, key, first, last, records, damage }]) => {
      let bytes = 0
      for (const record of records.values()) bytes += record.length
      const missing = [...(damage?.isNoticed ? damage.numbers : [])].filter((at) => records.has(at))
      while (missing.includes(first)) first += 1
      const isContiguous = records.size - missing.length === last - first + 1
      if (!this.leaderless.has(streamName)) {
        const { instance } = this.byName.get(streamName)!
        const view = { streamName, nodeId, key, first, last, bytes, isContiguous, hasLeader: true }
        return instance === undefined ? view : { ...view, instance }
      }
      return {
        streamName,
        nodeId,
        key: '',
        first: 1,
        last: 0,
        bytes: 0,
        isContiguous: true,
        hasLeader: false,
      }
    })
  }

  async describe(streamName: string): Promise<StreamView> {
    this.#existing(streamName)
    return (await this.list()).find((view) => view.streamName === streamName)!
  }

  async create(streamName: string, nodeId: number, key: string): Promise<void> {
    const known = this.#find(streamName)
    if (known !== undefined && known.key !== key) throw new StreamExists('name already in use')
    if (known === undefined) {
      if (this.lacksThirdServer)
        throw lackOfServers('no suitable peers for placement, miscellaneous issue')
      this.byName.set(streamName, { nodeId, key, first: 1, records: new Map(), last: 0 })
    }
  }

  async delete(streamName: string): Promise<void> {
    this.#find(streamName)
    this.byName.delete(streamName)
  }

  async purge(streamName: string, number: number): Promise<void> {
    const known = this.#existing(streamName)
    for (; known.first < Math.min(number, known.last + 1); known.first++) {
      known.records.delete(known.first)
    }
  }

  stream(streamName: string): RecordStream {
    return {
      append: async (record, last) => {
        const known = this.#find(streamName)
        if (known === undefined) throw new Error('no responders')
        if (known.last !== last) return undefined
        known.last += 1
        known.records.set(known.last, Buffer.from(record))
        return known.last
      },
      firstFrom: async (number) => {
        const known = this.#existing(streamName)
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

  async lastOwner(streamName: string): Promise<StoredRecord | undefined> {
    const { first, last, records } = this.#existing(streamName)
    for (let number = last; number >= first; number--) {
      const record = records.get(number)
      const kind = record && readRecord(record)?.entries[0]?.kind
      if (kind === ENTRY.owner || kind === ENTRY.stopped) return { number, record: record! }
    }
    return undefined
  }

  async peek(streamName: string): Promise<Peeked> {
    const { last: number, records } = this.#existing(streamName)
    const record = records.get(number)
    return { last: record && { number, record }, lastOwner: await this.lastOwner(streamName) }
  }

  async read(streamName: string, from: number): Promise<StoredRecord[]> {
    const { first, last, records, damage } = this.#existing(streamName)
    const read: StoredRecord[] = []
    let bytes = 0
    for (let number = Math.max(from, first); number <= last && bytes <= READ_BYTES; number++) {
      const record = records.get(number)
      if (record === undefined || damage?.numbers.has(number)) continue
      bytes += record.length
      read.push({ number, record })
    }
    return read
  }

  async recover(streamName: string, number: number): Promise<StoredRecord | Gap> {
    const { first, last, records } = this.#existing(streamName)
    if (number < first) return { cause: 'purged', end: first }
    const record = records.get(number)
    if (record !== undefined) {
      return readRecord(record) ? { number, record } : { cause: 'lost', end: number + 1 }
    }
    let end = number + 1
    while (end <= last && !records.has(end)) end += 1
    return { cause: 'lost', end: end > last ? Infinity : end }
  }
}
