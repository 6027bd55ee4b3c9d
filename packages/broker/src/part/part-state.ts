import type { ChannelName, TopicName } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Logger } from '../base/logger.ts'
import type { Marks } from '../storage/marks.ts'
import type { TopicSettings } from '../settings/topic-settings.ts'
import type { PartKind, PartTraits } from '../storage/part-kind.ts'
import type { Removals } from './removals.ts'

/**
 * The state of a topic part that its components read. They import this interface instead of
 * `TopicPart`, which imports them.
 */
export interface PartState<C = ChannelLog> {
  readonly name: TopicName
  readonly kind: PartKind
  readonly traits: PartTraits
  readonly isEphemeral: boolean
  readonly log: TopicLog
  readonly channels: ReadonlyMap<ChannelName, C>
  readonly settings: TopicSettings
  readonly marks: Marks
  readonly removals: Removals
  /** The prefixes that the part's message ids may have. The first is the prefix of new messages. */
  readonly idPrefixes: readonly number[]
  readonly isPaused: boolean
  /** Messages below this sequence number have been released to the channels. */
  readonly releasedSequence: number
  /** Messages below this sequence number would be released to a channel created now. */
  readonly reachableSequence: number
  /** The version of the topic's catalog entry that the part has applied, if any. */
  readonly catalogVersion: number | undefined
  readonly logger: Logger
}

/** The read-only state of a whole topic, for code that must not import `Topic`. */
export interface PartSet {
  readonly own: PartState
  /** All parts, starting with {@link own}. */
  readonly parts: readonly PartState[]
}
