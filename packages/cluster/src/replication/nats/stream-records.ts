// Reads of one stream.
//
// A server silently skips the records that its disk has damaged, and nothing repairs it. A direct read goes to a random replica
// and does not say which. So the way to query all replicas is to repeat a read until each has almost certainly had it.
//
// `STREAM.MSG.GET` queries the leader, but responds in base64. A leaf node drops its link to the hub when that exceeds
// `max_payload`, so it is used for owner records only.

import type { StreamInfo } from '@nats-io/jetstream'

import { readRecord } from '../record/record.ts'
import { type Gap, type StoredRecord, StreamGone } from '../stream/replica-streams.ts'
import { codeOf, type DirectQuery, ERROR, type NatsRequests, parseResponse } from './api.ts'
import { replicasIn } from './health/replicas.ts'
import { rangeOf } from './stream-list.ts'

/** Heartbeats are so short that their number must be limited too. */
const READ_RECORDS = 20_000
const NOT_FOUND = 404
const END_OF_BATCH = 204
const ANY_SUBJECT = '>'
/** An owner record of 64 KiB, in base64. */
const OWNER_RESPONSE_BYTES = 96 * 1024

/** This many reads all miss a given one of three replicas with a probability of 5e-12. */
const READS_FOR_EVERY_REPLICA = 64
/** This many all reach the one damaged or lagging replica with a probability of 2e-8, or 2e-5 while another is down. */
const READS_FOR_A_SOUND_REPLICA = 16
const PARALLEL_READS = 16

export class StreamRecords {
  readonly #nats: NatsRequests
  readonly #name: string

  constructor(nats: NatsRequests, name: string) {
    this.#nats = nats
    this.#name = name
  }

  read(from: number): Promise<StoredRecord[]> {
    return this.#direct({ seq: Math.max(from, 1), batch: READ_RECORDS })
  }

  async firstFrom(number: number): Promise<StoredRecord | undefined> {
    const { first, last } = rangeOf((await this.info()).state)
    if (last < number) return undefined
    const query = { seq: Math.max(number, first), next_by_subj: ANY_SUBJECT }
    const [found] = await this.#sample(query, READS_FOR_A_SOUND_REPLICA, () => true)
    return found
  }

  /** The last record on a subject whose records are small. */
  async lastOn(subject: string): Promise<StoredRecord | undefined> {
    const query = { last_by_subj: subject }
    const mayQueryLeader = this.#nats.maxResponseBytes >= OWNER_RESPONSE_BYTES
    const [{ state }, found] = await Promise.all([
      this.info(),
      mayQueryLeader ? this.#fromLeader(query) : undefined,
    ])
    if (state.last_seq === 0) return undefined
    if (found !== undefined && isIntact(found) && rangeOf(state).isContiguous) return found
    const all = await this.#sample(query, READS_FOR_EVERY_REPLICA)
    if (found !== undefined) all.push(found)
    return all.toSorted((a, b) => b.number - a.number || +isIntact(b) - +isIntact(a))[0]
  }

  /** The same without the leader, from whichever replica answers. */
  async peekLastOn(subject: string): Promise<StoredRecord | undefined> {
    return (await this.#direct({ last_by_subj: subject }))[0]
  }

  async recover(number: number): Promise<StoredRecord | Gap> {
    const { first } = rangeOf((await this.info()).state)
    // To a leader that has lost the head of the stream, it looks purged.
    if (number < first) {
      const others = await this.#sample({ seq: first - 1 }, READS_FOR_A_SOUND_REPLICA, () => true)
      if (others.length === 0) return { cause: 'purged', end: first }
    }
    const isWanted = (stored: StoredRecord): boolean => stored.number === number && isIntact(stored)
    const query = { seq: number, next_by_subj: ANY_SUBJECT }
    const found = await this.#sample(query, READS_FOR_EVERY_REPLICA, isWanted)
    const wanted = found.find(isWanted)
    if (wanted !== undefined) return wanted
    const end = Math.max(Math.min(...found.map((stored) => stored.number)), number + 1)
    const { state, cluster } = await this.info()
    const firstNow = rangeOf(state).first
    if (number < firstNow) return { cause: 'purged', end: Math.min(end, firstNow) }
    const { unavailable } = replicasIn(cluster)
    if (unavailable.length === 0) return { cause: 'lost', end }
    throw new Error(
      `no available NATS server can read record ${number}; waiting for ${unavailable.join(', ')}`,
    )
  }

  /** Repeats a read until it returns a record that `isEnough`. Returns the distinct records seen. */
  async #sample(
    query: DirectQuery,
    count: number,
    isEnough: (stored: StoredRecord) => boolean = () => false,
  ): Promise<StoredRecord[]> {
    const seen: StoredRecord[] = []
    let [open, responses, isOver] = [0, 0, false]
    await new Promise<void>((resolve, reject) => {
      const onResponse = ([stored]: StoredRecord[]): void => {
        open -= 1
        responses += 1
        if (isOver) return
        if (stored !== undefined && !seen.some((other) => isSame(other, stored))) seen.push(stored)
        if (responses >= count || (stored !== undefined && isEnough(stored))) resolve()
        else request()
      }
      // The first read mostly suffices. Later ones overlap, since each that goes to a failed replica waits for its timeout.
      const request = (): void => {
        for (; open < Math.min(4 ** responses, PARALLEL_READS); open++) {
          this.#direct(query).then(onResponse, reject)
        }
      }
      request()
    }).finally(() => (isOver = true))
    return seen
  }

  async #direct(query: DirectQuery): Promise<StoredRecord[]> {
    const responses = await this.#nats
      .readDirect(`$JS.API.DIRECT.GET.${this.#name}`, query)
      .catch(async (error: unknown) => {
        // For a deleted stream, NATS reports only "no responders".
        await this.info()
        throw error
      })
    const records: StoredRecord[] = []
    for (const { status, description, number, bytes } of responses) {
      if (status === 0) records.push({ number, record: bytes })
      else if (status !== END_OF_BATCH && status !== NOT_FOUND) {
        throw new Error(`NATS refuses to read ${this.#name}: ${description}`)
      }
    }
    return records
  }

  async #fromLeader(query: { last_by_subj: string }): Promise<StoredRecord | undefined> {
    const found = await this.#nats.streams.getMessage(this.#name, query).catch(asStreamGone)
    return found === null ? undefined : { number: found.seq, record: Buffer.from(found.data) }
  }

  /** The leader's view of the stream. @throws {StreamGone} */
  async info(): Promise<StreamInfo> {
    const info = await this.#nats
      .request(`$JS.API.STREAM.INFO.${this.#name}`, '')
      .then((response) => parseResponse(response) as StreamInfo)
      .catch(asStreamGone)
    if (!info.cluster?.leader) throw new Error(`stream ${this.#name} has no leader`)
    return info
  }
}

function asStreamGone(error: unknown): never {
  if (codeOf(error) !== ERROR.noStream) throw error
  throw new StreamGone((error as Error).message, { cause: error })
}

function isIntact({ record }: StoredRecord): boolean {
  return readRecord(record) !== undefined
}

function isSame(a: StoredRecord, b: StoredRecord): boolean {
  return a.number === b.number && a.record.equals(b.record)
}
