import { syncedWithinMs } from '@tsq/broker/testing'

import type { Message } from '../model/message.ts'
import type { Machine } from './machine.ts'
import { DATA_PATH } from './process.ts'
import type { Settings } from './settings.ts'

/** Which acknowledged messages of a single node `--sync-timeout` has put on the device. */
export class SyncDeadlines {
  readonly #settings: Settings
  readonly #synced = new WeakSet<Message>()
  #startedMs = 0
  /** When the process has synced what a crashed one left. */
  #recoveredMs = Infinity

  constructor(settings: Settings) {
    this.#settings = settings
  }

  /** Must be called before a process starts. */
  starts({ files }: Machine, nowMs: number): void {
    const all = files.allFiles()
    const hasCrashed = all.includes(`${DATA_PATH}/topics/.running`)
    this.#startedMs = nowMs
    this.#recoveredMs = hasCrashed
      ? nowMs + all.length * this.#settings.disk.maxLatencyMs
      : Infinity
  }

  /** Must be called for every message whenever a process ends. */
  isSynced({ lastFaultMs, hasIgnoredSyncs }: Machine, message: Message, nowMs: number): boolean {
    const { options, disk } = this.#settings
    if (!disk.hasJournal || hasIgnoredSyncs || message.outcome !== 'acknowledged') return false
    const isDue = message.ackedMs + syncedWithinMs(options.syncTimeoutMs, disk.maxLatencyMs) < nowMs
    const isCovered = message.publishedMs > this.#startedMs || this.#recoveredMs < nowMs
    const hasWorked = lastFaultMs + disk.maxLatencyMs < message.publishedMs
    if (isDue && isCovered && hasWorked) this.#synced.add(message)
    return this.#synced.has(message)
  }
}
