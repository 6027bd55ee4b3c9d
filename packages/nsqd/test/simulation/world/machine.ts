import { MemoryFiles, ManualClock } from '@tsq/broker'

import type { NsqdOptions } from '../../../src/options/options.ts'
import type { MemoryStreams } from '../../replication/stream/memory-streams.ts'
import type { Way } from '../../replication/way.ts'
import type { Process } from './process.ts'

/** How long after a change its checkpoint is written at the latest. */
const CHECKPOINT_MS = 3_000

/** How long after a disk or a NATS works again everything is written down that it had refused. */
export const WELL_MS = 11_000

/** What happens when the process of a machine dies. */
export interface Fate {
  /** Makes of the files what the next process finds. */
  readonly cut: ((files: MemoryFiles) => MemoryFiles) | undefined
  /** How long it takes until the next process starts. */
  readonly downMs: number
  /** Dies in its next start as well, after so many changes to the disk. */
  readonly dieAfter?: readonly [calls: number, share: number]
}

export const KILLED: Fate = { cut: undefined, downMs: 0 }

/** What an operator has changed on the command line of a replicated node. */
export interface Flags extends Partial<
  Pick<NsqdOptions, 'nodeId' | 'ackAfter' | 'replicatedTopics'>
> {
  readonly nats?: MemoryStreams | 'off'
}

/** A computer with its disk. One process after the other runs on it. */
export class Machine {
  readonly nodeId: number
  files = new MemoryFiles(new ManualClock())
  process: Process | undefined
  way: Way | undefined
  fate = KILLED
  flags: Flags = {}
  /** An earlier copy of its disk. */
  backup: MemoryFiles | undefined
  /** When the next process starts; undefined while one runs. */
  startsMs: number | undefined
  /** When its process last stood still, or had a disk or a NATS that failed. */
  troubledMs = -Infinity
  /** Whether syncs were confirmed and not done. */
  hasLyingDisk = false
  /** What happened to topics and channels up to then is known to the next process. */
  rememberedMs = Infinity

  constructor(nodeId: number) {
    this.nodeId = nodeId
  }

  /** What happened to messages up to then is in a checkpoint. */
  checkpointedMs(nowMs: number): number {
    return this.isWell(nowMs) ? nowMs - CHECKPOINT_MS : -Infinity
  }

  /** Whether it had the time to write down everything that failed before. */
  isWell(nowMs: number): boolean {
    return nowMs - this.troubledMs > WELL_MS
  }
}
