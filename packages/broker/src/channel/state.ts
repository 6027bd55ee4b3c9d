import type { TopicLog } from '../log/topic-log.ts'
import type { ChannelTimes } from './time/channel-times.ts'
import type { Deferral } from './time/deferral.ts'
import type { FreshFrames } from './delivery/fresh-frames.ts'
import type { Redelivery } from './delivery/redelivery.ts'
import type { DueTimes } from './time/due-times.ts'
import type { RunLimits } from './time/run-limits.ts'
import type { Messages } from './messages.ts'
import type { Wakeups } from './wakeups.ts'
import type { HeldMessages } from './order/held-messages.ts'
import type { DeliveredIds } from './responses/delivered-ids.ts'
import type { ChannelCounts } from './stats/stats.ts'
import type { WindowView } from '../window/window.ts'

/** What the components of a channel share. They change a message's state only through `messages`. */
export interface ChannelState {
  readonly log: TopicLog
  readonly window: WindowView
  readonly messages: Messages
  readonly wakeups: Wakeups
  readonly times: ChannelTimes
  readonly dueTimes: DueTimes
  readonly runLimits: RunLimits
  readonly deferral: Deferral
  readonly fresh: FreshFrames
  readonly redelivery: Redelivery
  readonly held: HeldMessages
  readonly ids: DeliveredIds
  readonly counts: ChannelCounts
}
