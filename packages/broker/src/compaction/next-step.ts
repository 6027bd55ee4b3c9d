// Chooses how a segment is shrunk on a full disk. docs/dev/storage.md describes the steps.

import { type Cut, findCut, findCutInPlace, findCutViaEnd, type SegmentCuts } from './cut.ts'

/** With more room than this, moving messages in their file gains nothing that a split could not. */
const NO_ROOM_BYTES = 32 * 1024

export const CUTTING_STEPS = ['truncate', 'split', 'move in place', 'move via end'] as const

export type Step =
  | { readonly name: 'rewrite' }
  | { readonly name: (typeof CUTTING_STEPS)[number]; readonly cut: Cut }

/** Everything that the choice of a step depends on. */
export interface Situation {
  readonly segment: SegmentCuts
  /** About how large the segment would be after a rewrite. */
  readonly liveBytes: number
  /** The size of the largest copy that is expected to fit on the disk. */
  readonly roomBytes: number
  /** False if the segment may only be rewritten as a whole. */
  readonly mayCut: boolean
  /** Whether a cut may move live messages. */
  readonly mayMove: boolean
  /** Whether bytes of the segment may be overwritten. Implies `mayMove`. */
  readonly mayOverwrite: boolean
  /** Whether the disk has just refused to create a file. Implies `mayOverwrite`. */
  readonly lacksFile: boolean
}

/** The least invasive step that frees space, or undefined if there is none. */
export function nextStep(situation: Situation): Step | undefined {
  const { segment, liveBytes, roomBytes, mayCut, mayMove, mayOverwrite, lacksFile } = situation
  if (liveBytes <= roomBytes && !lacksFile) return { name: 'rewrite' }
  if (!mayCut) return undefined
  const cut = findCut(segment, mayMove && !lacksFile ? roomBytes : 0, mayOverwrite)
  if (cut !== undefined) return { name: cut.liveBytes === 0 ? 'truncate' : 'split', cut }
  if (!mayOverwrite) return undefined
  if (lacksFile) return moveViaEnd(segment, roomBytes) ?? moveInPlace(segment)
  if (roomBytes >= NO_ROOM_BYTES) return undefined
  return moveInPlace(segment) ?? moveViaEnd(segment, roomBytes)
}

function moveInPlace(segment: SegmentCuts): Step | undefined {
  const cut = findCutInPlace(segment)
  return cut && { name: 'move in place', cut }
}

function moveViaEnd(segment: SegmentCuts, roomBytes: number): Step | undefined {
  const cut = findCutViaEnd(segment, roomBytes)
  return cut && { name: 'move via end', cut }
}
