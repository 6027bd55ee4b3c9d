// Chooses the steps of a run.

import type { Random } from '@tsq/testing'

import { WRONG_CLOCKS } from './clocks.ts'
import {
  APPLICATION_FAULTS,
  DROPOUTS,
  HTTP_WORKER_FAULTS,
  LIMPING,
  PACKET_LOSS,
  type Steps,
} from './faults.ts'
import { OPERATIONS } from './operations.ts'
import { OUTAGES, SECOND_STOPS } from './outages.ts'

const KINDS = [
  LIMPING,
  APPLICATION_FAULTS,
  HTTP_WORKER_FAULTS,
  DROPOUTS,
  PACKET_LOSS,
  WRONG_CLOCKS,
  SECOND_STOPS,
  OUTAGES,
]

export const FAULTS: Steps = Object.fromEntries(KINDS.flatMap((kind) => Object.entries(kind)))

/** Returns a function that draws each item once before it draws any again. */
function deckOf<T>(all: readonly T[], random: Random): () => T {
  const left: T[] = []
  return () => {
    if (left.length === 0) left.push(...all)
    return left.splice(random.below(left.length), 1)[0]!
  }
}

/** Alternates faults and operations: first one fault of each kind, and then any while there is time. */
export function* drawSteps(random: Random, hasTime: () => boolean): Generator<string> {
  const nextKind = deckOf(KINDS, random)
  const nextFault = deckOf(Object.keys(FAULTS), random)
  const nextOperation = deckOf(Object.keys(OPERATIONS), random)
  for (let turn = 0; turn < KINDS.length || hasTime(); turn++) {
    yield turn < KINDS.length ? random.pick(Object.keys(nextKind())) : nextFault()
    yield nextOperation()
  }
}
