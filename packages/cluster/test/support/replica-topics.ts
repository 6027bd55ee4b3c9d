import { readCheckpoint, type SavedChannel } from '@tsq/broker'

import { Contents } from '../../src/replication/reading/contents.ts'
import { readRecord } from '../../src/replication/record/record.ts'

/** What an adopter would restore of a topic, apart from its messages. */
export interface ReplicaTopic {
  readonly isPaused: boolean
  readonly hasSettings: boolean
  readonly channels: ReadonlyMap<string, SavedChannel>
}

/** Replays the records of a replica stream, and returns its topics by name. @throws if a record is damaged. */
export function replicaTopics(
  records: readonly { readonly number: number; readonly record: Buffer }[],
): Map<string, ReplicaTopic> {
  const contents = new Contents({ take: () => {}, drop: () => {}, clear: () => {} })
  for (const { number, record } of records) {
    const read = readRecord(record)
    if (read === undefined) throw new Error(`record ${number} is damaged`)
    contents.take(number, read)
  }
  const topics = new Map<string, ReplicaTopic>()
  for (const { state, settings, channels, changes } of contents.topics.values()) {
    if (state === undefined) continue
    const saved = [...channels].map(([name, checkpoint]) => {
      const file = Buffer.concat([checkpoint, ...(changes.get(name) ?? [])])
      return [name, readCheckpoint(file)!] as const
    })
    const hasSettings = settings !== undefined
    topics.set(state.name, { isPaused: state.isPaused, hasSettings, channels: new Map(saved) })
  }
  return topics
}
