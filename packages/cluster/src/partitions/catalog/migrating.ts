// Applies the host's migrations of settings to the catalog. See docs/dev/migrations.md.

import { DECLARED, type TopicRules } from '@tsq/broker'

import { type EntryKind, TOPICS } from './catalog.ts'
import { settingsOf, type TopicEntry } from './entry.ts'

/** Like {@link TOPICS}, and converts each entry that it reads. The entry's next change stores the result. */
export function migratingTopics(rules: TopicRules): EntryKind<TopicEntry> {
  const { codec } = TOPICS
  return {
    ...TOPICS,
    codec: {
      encode: (entry) => codec.encode(entry),
      decode: (json) => migrate(codec.decode(json), rules),
    },
  }
}

function migrate(entry: TopicEntry, rules: TopicRules): TopicEntry {
  const ofTopic = settingsOf(entry)
  for (const channel of entry.channels) {
    const change = rules.migrationOf(entry.name, ofTopic, channel.name, settingsOf(channel))
    // A converted value is as old as the declaration that it is derived from, so every node gives it one version.
    const version = channel.settings[DECLARED]?.version ?? entry.version
    for (const [name, value] of Object.entries(change)) channel.settings[name] = { value, version }
  }
  return entry
}
