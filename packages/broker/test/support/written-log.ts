// Writes a log and records the byte range of each batch, for tests that truncate or corrupt it.

import type { BrokerOptions } from '../../src/settings/options.ts'
import { ManualBroker, CHANNEL, drain, filesOf, freshFiles, TOPIC } from './manual-broker.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'

export interface WrittenBatch {
  readonly bodies: readonly string[]
  readonly file: string
  readonly fromByte: number
  readonly toByte: number
}

export interface WrittenLog {
  /** The files as a kill leaves them. */
  readonly files: MemoryFiles
  readonly batches: readonly WrittenBatch[]
  /** The ids of all messages, by body. */
  readonly ids: ReadonlyMap<string, string>
}

/** Publishes one batch and returns its bodies. */
export type Publish = (broker: ManualBroker) => readonly string[]

const single =
  (body: string): Publish =>
  (broker) =>
    broker.publish(TOPIC, body).bodies
const many =
  (bodies: readonly string[]): Publish =>
  (broker) =>
    broker.publishMany(TOPIC, bodies).bodies
const deferred =
  (body: string): Publish =>
  (broker) =>
    broker.publish(TOPIC, body, 5_000).bodies

/** One batch each. */
const PUBLISHES: readonly Publish[] = [
  single('first'),
  many(['second', 'third', 'fourth']),
  single('fifth '.repeat(30)),
  deferred('sixth, later'),
  many(['seventh', 'eighth']),
  single('ninth'),
  deferred('tenth, later'),
  many(['eleventh', 'twelfth', 'thirteenth', 'fourteenth']),
  single('x'),
]

/** Writes the batches into one topic, whose only channel has delivered nothing, and then kills the broker. */
export function writeLog(
  options: Partial<BrokerOptions> = {},
  publishes: readonly Publish[] = PUBLISHES,
): WrittenLog {
  const files = freshFiles()
  const broker = new ManualBroker(files, options)
  broker.channel(TOPIC, CHANNEL)
  const batches: WrittenBatch[] = []
  for (const publish of publishes) {
    const before = sizes(files)
    const bodies = publish(broker)
    broker.run()
    for (const [file, toByte] of sizes(files)) {
      const fromByte = before.get(file) ?? 0
      if (toByte > fromByte) batches.push({ bodies, file, fromByte, toByte })
    }
  }
  const ids = new Map<string, string>()
  const snapshot = files.clone()
  for (const { id, body } of drain(broker, TOPIC, CHANNEL)) ids.set(body, id)
  return { files: snapshot, batches, ids }
}

function sizes(files: MemoryFiles): Map<string, number> {
  return new Map(filesOf(files, '.log').map((file) => [file, files.readWhole(file)!.length]))
}
