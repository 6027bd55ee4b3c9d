import { emptyBatchHeader, readBatchHeader } from '@tsq/broker'

import { ENTRY, readRecord } from '../../src/replication/record/record.ts'

export interface RecordBatch {
  /** The epoch of its topic. */
  readonly topic: number
  readonly firstSequence: number
  readonly count: number
}

/** The message batches in a record; of a fragmented batch, only the first fragment. @throws if the record is damaged. */
export function batchesIn(record: Buffer): RecordBatch[] {
  const read = readRecord(record)
  if (read === undefined) throw new Error('the record is damaged')
  return read.entries.flatMap(({ kind, topic, body }) => {
    const header = emptyBatchHeader()
    if (kind !== ENTRY.batch || !readBatchHeader(body, 0, header)) return []
    const { firstSequence, count } = header
    return [{ topic, firstSequence, count }]
  })
}
