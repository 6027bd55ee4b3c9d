// What a node does with its own stream at startup. In doubt it keeps local messages, which at worst causes duplicates.

import type { StreamView } from '../../replication/stream/replica-streams.ts'
import type { SavedState } from '../../replication/stream/state-file.ts'
import type { LastOwner } from '../../replication/term/owners.ts'

export interface StartupFacts {
  /** From `.home`. */
  readonly saved: SavedState
  /** Undefined if NATS has no such stream. Otherwise the stream has a NATS leader. */
  readonly view: StreamView | undefined
  readonly owner: LastOwner | 'none' | 'damaged'
  /** Whether the stream is still being written under this data path's key. */
  readonly isOwnerRunning: boolean
  /** Whether another node has delivered or moved the stream's messages, and deleted it. */
  readonly isSettled: boolean
}

export type StreamDamage = 'is gone' | 'has lost records' | 'has a damaged owner record'

export type StartupPlan =
  /** This data path is a copy of a running node's. */
  | { readonly action: 'refuse'; readonly node: string }
  /** Discard the local messages that the stream held, and go on without the stream. */
  | { readonly action: 'leave'; readonly reason: string }
  /** Keep all local messages, and go on without the stream. */
  | { readonly action: 'keep'; readonly reason: StreamDamage }
  /** Claim the stream for the next term. Reading it may still show that it has diverged or lost records. */
  | { readonly action: 'resume'; readonly view: StreamView; readonly owner: LastOwner }

export function planStartup(facts: StartupFacts): StartupPlan {
  const { saved, view, owner } = facts
  if (view === undefined || owner === 'none' || owner === 'damaged') {
    if (facts.isSettled) return { action: 'leave', reason: 'was delivered by another node' }
    const reason = owner === 'damaged' ? 'has a damaged owner record' : 'is gone'
    return { action: 'keep', reason }
  }
  const { key, node } = owner.ownerRecord
  if (key !== saved.key) return { action: 'leave', reason: `was taken over by ${node}` }
  if (facts.isOwnerRunning) return { action: 'refuse', node }
  // NATS servers that sync late lose the newest records when all of them lose power.
  if (view.last < saved.record) return { action: 'keep', reason: 'has lost records' }
  return { action: 'resume', view, owner }
}
