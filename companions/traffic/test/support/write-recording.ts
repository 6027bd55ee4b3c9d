import { BlockWriter } from '../../src/record/format/block-writer.ts'
import type { RecordedConnection } from '../../src/record/format/recorded.ts'
import { RecordingFile } from '../../src/record/recording-file.ts'
import type { PublishOutcome } from '../../src/replay/source/ordered.ts'

/** Makes a recording of publishes. */
export function writeRecording(path: string, publishes: readonly PublishOutcome[]): string {
  const file = new RecordingFile({ path, source: 'test', maxBytes: 0, maxAgeMs: 0 })
  let current!: RecordedConnection
  const blocks = new BlockWriter(file.write, () => current)
  for (const { publish, code } of publishes) {
    const { sequence, at, connection, topic, delayMs, command, body } = publish
    current = connection
    const delay = delayMs === undefined ? Number.NaN : delayMs * 1_000
    blocks.publish(sequence, at, connection.number, topic, delay, command, body)
    if (code !== undefined) blocks.outcome(sequence, at, code)
  }
  blocks.finish()
  file.close()
  return path
}
