// Lists the keys of a channel that have the most messages waiting. Reads only, and costs nothing until it is asked.

import type { Channel } from '../channel/channel.ts'
import type { TopicLog } from '../log/topic-log.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { Steps } from '../base/steps.ts'
import { TimeHeap } from '../channel/queues.ts'
import type { KeyIndex } from '../channel/order/index/key-index.ts'
import type { KeyHash } from '../channel/order/index/key-records.ts'

const STEP = 16_384
/** Longer keys are truncated. */
const MAX_KEY_LENGTH = 200

export interface KeyBacklog {
  /** Null for the messages without a key. */
  readonly key: string | null
  /** Includes requeued messages that are deferred. */
  readonly waiting: number
  readonly inFlight: number
}

/** One log of a channel. */
interface KeyedLog {
  readonly index: KeyIndex
  readonly log: TopicLog
}

/**
 * The keys of `fair_by`, or without it those of `order_by`, with the most waiting messages first. Covers all of
 * the channel's logs, and lists a key only if it is among the largest in one of them.
 */
export function* largestKeys(own: Channel, limit: number): Steps<KeyBacklog[]> {
  const logs = own.logs.flatMap((channel) =>
    channel.scheduler === undefined
      ? []
      : { index: channel.scheduler.index, log: channel.view().log },
  )
  const hashes = new Map<string, KeyHash>()
  for (const { index } of logs) {
    for (const hash of yield* largestIn(index, limit)) hashes.set(hash.join(), hash)
  }
  const totals = Array.from(hashes.values(), (hash) => ({ hash, ...totalOf(logs, hash) }))
  const largest: KeyBacklog[] = []
  for (const { hash, ...counts } of totals.toSorted((a, b) => b.waiting - a.waiting)) {
    if (largest.length === limit || counts.waiting === 0) break
    const key = nameOf(logs, hash)
    if (key !== undefined) largest.push({ key, ...counts })
    yield
  }
  return largest
}

function* largestIn(index: KeyIndex, limit: number): Steps<KeyHash[]> {
  const records = index.groups
  // The smallest of them is on top.
  const largest = new TimeHeap()
  for (let id = 1; id < records.end; id++) {
    const toBeat = largest.length < limit ? 0 : largest.peekTime()
    const count = records.referencesOf(id)
    const waiting = count > toBeat ? count - index.inFlightIn(id) : 0
    if (waiting > toBeat) largest.push(waiting, id)
    if (largest.length > limit) largest.pop()
    if (id % STEP === 0) yield
  }
  const ids = Array.from({ length: largest.length }, () => largest.pop()).toReversed()
  return ids
    .filter((id) => records.referencesOf(id) > 0)
    .map((id) => records.hashOf(id, new Int32Array(3)))
}

function totalOf(logs: readonly KeyedLog[], hash: KeyHash): Omit<KeyBacklog, 'key'> {
  let count = 0
  let inFlight = 0
  for (const { index } of logs) {
    const id = index.groups.find(hash)
    if (id === 0) continue
    count += index.groups.referencesOf(id)
    inFlight += index.inFlightIn(id)
  }
  return { waiting: count - inFlight, inFlight }
}

/** The index has only hashes, so this reads one of the key's messages. Undefined if they are lost. @throws if a read fails. */
function nameOf(logs: readonly KeyedLog[], hash: KeyHash): string | null | undefined {
  for (const { index, log } of logs) {
    const id = index.groups.find(hash)
    if (id === 0) continue
    const { fairKey, orderKey, lanes, keys } = index
    const sample = fairKey === undefined ? keys.firstOf(id) : lanes.sampleOf(id)
    const found = new LogReader(log).find(sample)
    if (found.kind === 'gap' && found.error !== undefined) throw found.error
    if (found.kind === 'gap') continue
    const text = (fairKey ?? orderKey!).textOf(found.bytes, found.start, found.hasHeaders)
    if (text === undefined) return null
    return text.length > MAX_KEY_LENGTH ? `${text.slice(0, MAX_KEY_LENGTH)}…` : text
  }
  return undefined
}
