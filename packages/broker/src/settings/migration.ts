// How a host converts settings that are stored in a former shape. See docs/dev/migrations.md.

import type { ChannelName } from '@tsq/protocol'

import type { SettingOverrides } from './overrides.ts'

/** A channel's settings as they are stored. */
export interface StoredChannel {
  readonly name: ChannelName
  readonly own: SettingOverrides
  /** The overrides of its topic. */
  readonly ofTopic: SettingOverrides
  /** The topic's values in the configuration file. */
  readonly configured: SettingOverrides
}

/** Returns the overrides to add or replace, in canonical form. It returns none for its own result. */
export type ChannelMigration = (stored: StoredChannel) => SettingOverrides
