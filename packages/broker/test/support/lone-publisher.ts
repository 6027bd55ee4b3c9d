import assert from 'node:assert/strict'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import type { Replicator } from '../../src/log/replicator.ts'
import { CHANNEL, DATA_PATH, ManualBroker, TOPIC, TOPIC_FOLDER } from './manual-broker.ts'
import { RecordingFiles } from './recording-files.ts'

/** More writes in a row than a log needs to be padded. */
export const STREAK = 70

/** A broker with `--ack-after=fsync` on files that can be overwritten, and a publisher that awaits each publish. */
export class LonePublisher {
  readonly files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: true,
    blockBytes: 512,
  })
  readonly broker: ManualBroker
  readonly acknowledged: string[] = []

  constructor(options: Partial<BrokerOptions> = {}, replicator?: Replicator) {
    this.files.makeFolder(DATA_PATH)
    this.files.syncFolder('/')
    const all = { ackAfter: 'fsync', ...options } as const
    this.broker = new ManualBroker(this.files, all, undefined, replicator)
    this.broker.channel(TOPIC, CHANNEL)
  }

  publish(count: number, bodyBytes = 100): void {
    for (let i = 0; i < count; i++) {
      const body = String(this.acknowledged.length).padEnd(bodyBytes, '.')
      assert.equal(this.broker.publishAndRun(TOPIC, body), 'acknowledged')
      this.acknowledged.push(body)
    }
  }

  /** For each segment, how much longer its file is than its batches. */
  get excessBytes(): number[] {
    const { list } = this.broker.topic(TOPIC).own.log.segments!
    return list.map(({ file, bytes }) => this.files.readWhole(file)!.length - bytes)
  }

  get segmentFiles(): string[] {
    const names = this.files.list(TOPIC_FOLDER).filter((name) => name.endsWith('.log'))
    return names.toSorted().map((name) => `${TOPIC_FOLDER}/${name}`)
  }
}
