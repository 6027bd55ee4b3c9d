import type { Copies } from '../../src/replicator.ts'

/** A replicator that discards everything. */
export const copies: Copies = {
  closedBecause: undefined,
  isCopied: () => true,
  nextEpoch: (last) => last + 1,
  copyOf: () => ({
    ackedSequence: Infinity,
    endAtStart: Infinity,
    refusal: undefined,
    failureOf: () => undefined,
    takeBatches: () => undefined,
    takeState: () => undefined,
    takeSettings: () => undefined,
    takeChannel: () => undefined,
    channelDeleted: () => undefined,
    topicDeleted: () => undefined,
  }),
}
