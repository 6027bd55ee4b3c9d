// The setting `protected` in the catalog. A node's own view may be stale or overridden, so a change for the whole cluster is also
// checked against the entry that it would replace.

import { maySkip, type RawValue } from '@tsq/broker'

import { TopicProtected } from '../errors.ts'
import type { Change } from './changes.ts'
import { channelIn, type Scope, type TopicEntry } from './entry.ts'

/** Whose setting protects the topic or one channel: `topic`, or `topic/channel`. Undefined if none does. */
export function protectorIn(entry: TopicEntry, channel?: string): string | undefined {
  if (channel === undefined && valueOf(entry) === 'yes') return entry.name
  const names = channel === undefined ? entry.channels.map(({ name }) => name) : [channel]
  const covering = names.find(
    (name) => (valueOf(channelIn(entry, name)) ?? valueOf(entry)) === 'yes',
  )
  return covering && `${entry.name}/${covering}`
}

function valueOf(scope: Scope | undefined): RawValue | undefined {
  return scope?.settings['protected']?.value
}

/** @throws {TopicProtected} */
export function checkUnprotected(entry: TopicEntry, change: Change): void {
  const discards =
    change.kind === 'seek'
      ? maySkip(change.place, change.keepsUnread)
      : change.kind === 'delete' || change.kind === 'empty'
  const protector = discards ? protectorIn(entry, change.channel) : undefined
  if (protector !== undefined) throw new TopicProtected(protector)
}
