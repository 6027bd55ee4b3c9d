import type { Replicator } from '../../src/log/replicator.ts'

/** A replicator that discards everything. */
export const replicator: Replicator = {
  closedBecause: undefined,
  isReplicated: () => true,
  nextEpoch: (last) => last + 1,
  replicaOf: () => ({
    ackedSequence: Infinity,
    endAtStart: Infinity,
    deadLetterRefusal: undefined,
    refusal: undefined,
    failureOf: () => undefined,
    takeBatches: () => undefined,
    takeState: () => undefined,
    takeSettings: () => undefined,
    takeChannel: () => undefined,
    takeChannelChanges: () => undefined,
    rewriteChannel: () => undefined,
    channelDeleted: () => undefined,
    topicDeleted: () => undefined,
    timeoutMs: 5_000,
    written: async () => undefined,
  }),
}
