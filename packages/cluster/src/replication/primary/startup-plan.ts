// What a node does with its own stream at startup. In doubt it keeps local messages, which at worst causes duplicates.

import type { StreamView } from '../stream/replica-streams.ts'
import type { SavedState } from '../stream/state-file.ts'
import type { LastOwner } from '../term/owners.ts'

export interface StartupFacts {
  /** From `.home`; undefined if that is missing or damaged. */
  readonly saved: SavedState | undefined
  /** Undefined if NATS has no such stream. Otherwise the stream has a NATS leader. */
  readonly view: StreamView | undefined
  readonly owner: LastOwner | 'none' | 'damaged'
  /** Whether the stream is still being written under this data path's key. */
  readonly isOwnerRunning: boolean
  /** Whether an adopter has delivered the stream and deleted it. */
  readonly isSettled: boolean
}

export type StreamDamage = 'is gone' | 'has lost records' | 'has a damaged owner record'

export type StartupPlan =
  /** Start the first stream of this data path. */
  | { readonly action: 'create' }
  /** This data path is a copy of a running node's. */
  | { readonly action: 'refuse'; readonly node: string }
  /** Discard the local messages that the stream held, and start a new stream with the others. */
  | { readonly action: 'leave'; readonly saved: SavedState; readonly reason: string }
  /** Start a new stream with all local messages. An old one that has lost records is deleted once the new one has them. */
  | {
      readonly action: 'replace'
      readonly saved: SavedState
      readonly reason: StreamDamage
    }
  /** Claim the stream for the next term. Reading it may still show that it has diverged or lost records. */
  | {
      readonly action: 'resume'
      readonly saved: SavedState
      readonly view: StreamView
      readonly owner: LastOwner
    }

export function planStartup(facts: StartupFacts): StartupPlan {
  const { saved, view, owner } = facts
  if (saved === undefined) return { action: 'create' }
  if (view === undefined || owner === 'none' || owner === 'damaged') {
    if (facts.isSettled) return { action: 'leave', saved, reason: 'was delivered by another node' }
    return {
      action: 'replace',
      saved,
      reason: owner === 'damaged' ? 'has a damaged owner record' : 'is gone',
    }
  }
  const { key, node } = owner.ownerRecord
  if (key !== saved.key) return { action: 'leave', saved, reason: `was taken over by ${node}` }
  if (facts.isOwnerRunning) return { action: 'refuse', node }
  // NATS servers that sync late lose the newest records when all of them lose power.
  if (view.last < saved.record) return { action: 'replace', saved, reason: 'has lost records' }
  return { action: 'resume', saved, view, owner }
}
