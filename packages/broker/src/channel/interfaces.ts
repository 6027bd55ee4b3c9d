// What the checkpointer, compaction and admin operations may do with a `ChannelLog`.

import type { ChannelName } from '@tsq/protocol'

import type { SaveState } from '../checkpoint/save-state.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { WindowView } from '../window/window.ts'
import type { FilterHistory } from './filter/filter-history.ts'
import type { MessageFilter } from './messages.ts'
import type { Quota } from './rate/rate.ts'
import type { Redelivery } from './delivery/redelivery.ts'
import type { Administration } from './operations/administration.ts'
import type { Checkpoints } from './operations/checkpoints.ts'
import type { LogUsage } from './operations/log-usage.ts'
import type { HeldMessages } from './order/held-messages.ts'
import type { KeyIndex } from './order/index/key-index.ts'
import type { Runs } from './runs/runs.ts'
import type { ChannelTimes } from './time/channel-times.ts'
import type { Deferral } from './time/deferral.ts'
import type { Families } from './families/families.ts'
import type { ChildRetries } from './host.ts'
import type { DueTimes } from './time/due-times.ts'
import type { QuotaUsage } from '../storage/stored-state.ts'

/** A read-only view of a channel. */
export interface ChannelView {
  readonly window: WindowView
  /** Messages that wait for another delivery. */
  readonly redelivery: Redelivery
  readonly deferral: Pick<Deferral, 'ahead' | 'absorbedSequence' | 'scannedBelow'>
  readonly held: Pick<HeldMessages, 'oldest' | 'oldestUndelivered'>
  /** The key index; undefined without `order_by`, `fair_by` and `priorities`. */
  readonly index: KeyIndex | undefined
  readonly log: TopicLog
  /** Messages below this sequence number may be delivered. */
  readonly releasedSequence: number
  readonly dueTimes: Pick<DueTimes, 'offsetMs'>
  readonly times: Pick<ChannelTimes, 'searchDueTimes'>
  /** Undefined unless a parent waits for its children. */
  readonly families: Pick<Families, 'countsOf'> | undefined
  childRetriesOf(parent: number): ChildRetries | undefined
  readonly retries: { fatalErrorOf(sequence: number): string | undefined }
  readonly messages: {
    readonly filter: MessageFilter | undefined
    readonly filterHistory: FilterHistory | undefined
    interruptionsOf(sequence: number): number
    subscriberIdOf(sequence: number): number
    readonly runs: Pick<Runs, 'progressOf' | 'stopped'> | undefined
    readonly completions:
      | { has(sequence: number): boolean; lastRetryOf(sequence: number): number }
      | undefined
    readonly lastErrors: { get(sequence: number, attempts: number): string | undefined } | undefined
  }
}

/** What the checkpointer, compaction and admin operations may all read. */
export interface ObservedChannel {
  readonly name: ChannelName
  readonly isEphemeral: boolean
  readonly isExiting: boolean
  /** Changes whenever the channel moves back. */
  readonly epoch: number
  readonly cursor: number
  readonly absorbedSequence: number
  view(): ChannelView
}

/** Reads a channel's state and records how far it is saved. It changes no message. */
export interface CheckpointedChannel extends ObservedChannel {
  readonly quota: Quota | undefined
  readonly filterHistory: FilterHistory | undefined
  readonly storedUsage: QuotaUsage | undefined
  readonly admin: Pick<Administration, 'history'>
  readonly isPaused: boolean
  readonly saves: SaveState
  readonly checkpoints: Omit<Checkpoints, 'restore'>
  afterSave(): void
}

/** Finds the messages that a channel still needs, and tells it which ones are gone. */
export interface CompactedChannel extends ObservedChannel {
  readonly usage: LogUsage
}

/** Moves a channel, or removes messages from it, for an operator. */
export interface AdministeredChannel extends ObservedChannel {
  readonly pendingCount: number
  readonly admin: Administration
  readonly checkpoints: Pick<Checkpoints, 'onceDurable'>
}
