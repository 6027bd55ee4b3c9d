import type { ChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../../channel/channel-log.ts'
import type { Pin } from '../../channel/dead/dead-letters.ts'
import type { UnmatchedCounter } from '../../channel/filter/unmatched-counter.ts'
import type { FirstBacklog } from '../../history/first-backlog.ts'
import type { LogCleaner } from '../../history/log-cleaner.ts'
import type { Retention } from '../../history/retention.ts'
import type { ReusedIds } from '../../kept/reused-ids.ts'
import type { TopicReplica } from '../../log/replicator.ts'
import type { DeliveryGate } from '../../part/delivery-gate.ts'
import type { Durability } from '../../part/durability.ts'
import type { Fanout } from '../../part/fanout.ts'
import type { PartState } from '../../part/part-state.ts'
import type { RecordedChanges } from '../../part/recorded-changes.ts'
import type { TopicSaver } from '../../part/topic-saver.ts'
import type { Intake } from '../../publishing/intake.ts'
import type { LogSchedules } from '../../schedules/log-schedules.ts'
import type { Leadership } from '../../storage/leadership.ts'
import type { Moves } from '../../storage/moves.ts'
import type { ConversionMark } from '../../storage/stored-state.ts'

/** What the files in this folder use of a `TopicPart`. Each of them does one of its jobs. */
export interface PartCore extends PartState {
  readonly channels: Map<ChannelName, ChannelLog>
  readonly intake: Intake
  readonly fanout: Fanout
  readonly gate: DeliveryGate
  readonly saver: TopicSaver
  readonly retention: Retention
  readonly cleaner: LogCleaner
  readonly firstBacklog: FirstBacklog
  readonly unmatched: UnmatchedCounter
  readonly moves: Moves
  readonly recorded: RecordedChanges
  readonly durability: Durability
  readonly pins: Set<Pin>
  readonly leadership: Leadership | undefined
  readonly isWithholding: boolean
  readonly isExiting: boolean
  readonly isReplicated: boolean
  readonly isOfCluster: boolean
  replica: TopicReplica | undefined
  reusedIds: ReusedIds | undefined
  conversion: ConversionMark | undefined
  channelAwaitsSave(channel: ChannelLog): void
  readonly schedules: LogSchedules | undefined
  commit(): void
  deleteUnneeded(): void
}
