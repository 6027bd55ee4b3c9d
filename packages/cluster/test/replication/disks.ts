import { type Clock, ManualClock, MemoryFiles } from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'

/** A disk in memory with an empty data path. */
export function emptyDisk(clock: Pick<Clock, 'soon'> = new ManualClock()): MemoryFiles {
  const files = new MemoryFiles(clock)
  files.makeFolder('/data')
  files.syncFolder('/')
  return files
}

/** Simulates a power cut that loses everything unsynced. */
export const HARSHEST_CUT = {
  contentLeft: (_file: string, content: Buffer, syncedBytes: number): Buffer =>
    content.subarray(0, syncedBytes),
  isEntryKept: (): boolean => false,
}

/** Adds a topic the way `tsq import` does: without opening the other topics or touching `.running`. Returns the new disk. */
export function importTopic(files: MemoryFiles, nodeId: number, topic: string, bodies: string[]) {
  const running = files.readWhole('/data/topics/.running')
  const broker = new MemoryBroker({ nodeId, ackAfter: 'fsync' }, files, undefined, {
    closedBecause: 'importing',
    isReplicated: (name) => name !== topic,
    nextEpoch: (last) => last + 1,
    replicaOf: () => {
      throw new Error('an import opens no other topic')
    },
  })
  broker.publishMany(topic, bodies)
  broker.run()
  if (running === undefined) files.remove('/data/topics/.running')
  else files.replace('/data/topics/.running', running, true)
  return files.afterKill()
}
