import type { ChannelName, TopicName } from '@tsq/protocol'

import type { Channel } from '../channel/channel.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Logger } from '../logger.ts'
import type { Marks } from '../publishing/marks.ts'
import type { TopicSettings } from '../settings/topic-settings.ts'
import type { PartTraits } from './part-kind.ts'

/** What the components of a topic part read of it. They import this, not the class that constructs them. */
export interface PartState<C = Channel> {
  readonly name: TopicName
  readonly traits: PartTraits
  readonly isEphemeral: boolean
  readonly log: TopicLog
  readonly channels: ReadonlyMap<ChannelName, C>
  readonly settings: TopicSettings
  readonly marks: Marks
  /** The possible prefixes of its message ids, that of new messages first. */
  readonly idPrefixes: readonly number[]
  readonly isPaused: boolean
  /** Messages below have been released to the channels. */
  readonly releasedSequence: number
  /** Messages below would be released to a channel created now. */
  readonly reachableSequence: number
  /** The version of the topic's catalog entry that it has applied, if any. */
  readonly catalogVersion: number | undefined
  readonly logger: Logger
}

/** The same for a whole topic. */
export interface PartSet {
  readonly own: PartState
  /** All parts, starting with {@link own}. */
  readonly parts: readonly PartState[]
}
