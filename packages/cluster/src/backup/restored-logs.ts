import { decodeCheckpoint, encodeChecked, encodeCheckpoint, type NamedState } from '@tsq/broker'

import type { Restore } from '../partitions/catalog/entry.ts'
import { Contents } from '../replication/reading/contents.ts'
import { channelHead } from '../replication/record/entries.ts'
import { ENTRY, type EntryKind, readRecord } from '../replication/record/record.ts'
import { damaged } from './envelope.ts'
import type { Frame } from './format.ts'
import type { ShardLog } from './shard-logs.ts'
import type { ShardWriter } from './shard-writer.ts'

/** A log of the backup, and what it becomes in the cluster. */
export interface LogCopy {
  readonly log: ShardLog
  /** Its shard in the backup. */
  readonly source: number
  /** Higher than every epoch in the shard, so that it replaces another log of its name. */
  readonly epoch: number
  readonly restore: Restore
  /** Channels that were deleted while the backup ran. */
  readonly deletedChannels: ReadonlySet<string>
  /** Channels of which the shard already has dead letters or records, which may be from after the backup. */
  readonly channelsWithDeadLetters: ReadonlySet<string>
}

/**
 * Appends logs to a shard. A log's state comes last: without it the log does not exist, so an interrupted restore leaves only records
 * that the next leader purges.
 *
 * @param records those of the copies' shard in the backup.
 */
export async function writeLogs(
  writer: ShardWriter,
  shard: number,
  copies: readonly LogCopy[],
  records: AsyncIterable<Frame>,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const byEpoch = new Map(copies.map((copy) => [copy.log.state.epoch, copy]))
  const entries: [kind: EntryKind, epoch: number, body: Buffer][] = []
  const pass = (kind: EntryKind, topic: number, body: Buffer): void => {
    const copy = byEpoch.get(topic)
    if (copy !== undefined) entries.push([kind, copy.epoch, body])
  }
  const contents = new Contents({
    take: (topic, batch) => pass(ENTRY.batch, topic, batch),
    // A later leader may have given the epoch of a deleted log to the one that is copied.
    drop: (topic) => pass(ENTRY.topicGone, topic, Buffer.alloc(0)),
    clear: () => undefined,
  })
  for await (const frame of records) {
    contents.take(0, readRecord(frame.body) ?? damaged('it has changed since it was verified'))
    for (const [kind, epoch, body] of entries.splice(0)) {
      await writer.add(kind, epoch, body)
      onBytes(body.length)
    }
  }
  for (const copy of copies) await writeMetadata(writer, shard, copy)
  await writer.flush()
}

async function writeMetadata(writer: ShardWriter, shard: number, copy: LogCopy): Promise<void> {
  const { log, epoch, restore, deletedChannels } = copy
  if (log.settings !== undefined) await writer.add(ENTRY.settings, epoch, log.settings)
  for (const [name, checkpoint] of log.channels) {
    if (deletedChannels.has(name)) continue
    const allChanges = log.changes.get(name) ?? []
    const saved = copy.channelsWithDeadLetters.has(name)
      ? decodeCheckpoint(Buffer.concat([checkpoint, ...allChanges]))
      : undefined
    if (saved !== undefined) {
      // A leader settles every message that has a dead letter from the channel's epoch, even a dropped one. So the channel gets
      // a new epoch, as at a seek. The id prefix has the same 24 bits, and differs from that of any earlier restore.
      const renewed = encodeCheckpoint({ ...saved, epoch: restore.idPrefixes[shard]! })
      await writer.add(ENTRY.channel, epoch, Buffer.concat([channelHead(name), ...renewed]))
      continue
    }
    await writer.add(ENTRY.channel, epoch, Buffer.concat([channelHead(name), checkpoint]))
    for (const changes of allChanges) {
      await writer.add(ENTRY.channelChanges, epoch, Buffer.concat([channelHead(name), changes]))
    }
  }
  const state: NamedState = {
    ...log.state,
    epoch,
    // New messages get the first prefix. The original log may have used any sequence number under its own.
    idPrefixes: [restore.idPrefixes[shard]!, ...log.state.idPrefixes],
    // No earlier deletion, empty or seek applies to it.
    catalogVersion: restore.version,
    // The restored entry does not have the conversion's outcome, without which the log would be removed.
    conversion: undefined,
    channels: log.state.channels.filter((name) => !deletedChannels.has(name)),
  }
  await writer.add(ENTRY.topic, epoch, encodeChecked(state))
}
