import { MemoryFiles, ManualClock } from '@tsq/broker'

import type { Process } from './process.ts'

/** The longest time between a change and its checkpoint. */
const CHECKPOINT_MS = 3_000

/** How long a node needs to write its backlog after a disk recovers. */
const RECOVERY_MS = 11_000

/** What happens when the process of a machine dies. */
export interface Crash {
  /** Transforms the files into what survives a power cut. */
  readonly afterPowerCut: ((files: MemoryFiles) => MemoryFiles) | undefined
  /** How long it takes until the next process starts. */
  readonly downMs: number
  /** The next process dies during startup too, after this many disk changes. */
  readonly dieAfter?: readonly [calls: number, fraction: number]
}

export const KILLED: Crash = { afterPowerCut: undefined, downMs: 0 }

/** A machine and its disk, which outlive its processes. */
export class Machine {
  readonly nodeId: number
  files = new MemoryFiles(new ManualClock())
  /** The size of its disk. */
  totalBytes = Infinity
  process: Process | undefined
  crash = KILLED
  /** When the next process starts; undefined while one runs. */
  startsMs: number | undefined
  /** When its process was last stalled, or its disk last failed. */
  lastFaultMs = -Infinity
  /** Whether syncs reported success without taking effect. */
  hasIgnoredSyncs = false
  /** Changes to topics and channels up to this time are known to the next process. */
  metadataDurableMs = Infinity

  constructor(nodeId: number) {
    this.nodeId = nodeId
  }

  /** Changes to messages up to the returned time are in a checkpoint. */
  checkpointedMs(nowMs: number): number {
    return this.isRecovered(nowMs) ? nowMs - CHECKPOINT_MS : -Infinity
  }

  /** Whether it has had time to recover from its last fault. */
  isRecovered(nowMs: number): boolean {
    return nowMs - this.lastFaultMs > RECOVERY_MS
  }
}
