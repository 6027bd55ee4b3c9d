// Makes a queue's rate that of the whole queue. The setting `rate_scope` defaults to `node`, and a rate
// that is stored already must keep its meaning. So a queue gets `rate_scope=cluster` as a declared
// default at the moment at which it gets its first rate. See docs/dev/jobs.md#a-rate-for-the-whole-cluster.

import { REQUIRED } from '@tsq/admin/queue-settings'
import { DECLARED, decodeDeclared, type Topic } from '@tsq/broker'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import type { Values, Wanted } from './merge.ts'

export const WHOLE_QUEUE: Values = { rate_scope: 'cluster' }

/** Whether these are the settings that every queue states, and no other declaration needs. */
export function areOfQueue(settings: Values): boolean {
  return Object.entries(REQUIRED).every(([name, value]) => settings[name] === value)
}

/** Whether a rate would be the channel's first, and nobody has chosen its scope. */
export function lacksRateAndScope({ settings }: Topic, channel: ChannelName): boolean {
  // Such a channel belongs to one node, so the node that counts for the cluster would not know it.
  if (isEphemeralName(channel)) return false
  const { own, from, settings: effective } = settings.view(channel)
  // An operator's `rate=0` may hide a declared rate for a while.
  const rates = [effective['rate'], decodeDeclared(own[DECLARED])['rate']]
  return !rates.some(Boolean) && !('rate_scope' in own) && !('rate_scope' in from)
}

/** Whether a queue's declaration gets {@link WHOLE_QUEUE} among its defaults. */
export function needsRateScope(topic: Topic, channel: ChannelName, wanted: Wanted): boolean {
  const { rate, rate_scope: scope } = { ...wanted.defaults, ...wanted.settings }
  if (scope || wanted.defaults['rate_scope']) return false
  if (rate && lacksRateAndScope(topic, channel)) return true
  // `null` withdraws a declared scope, which brings back the queue's default as for any other setting.
  const { own, from } = topic.settings.view(channel)
  const isDeclared = own['rate_scope'] === decodeDeclared(own[DECLARED])['rate_scope']
  const isInEffect = 'rate_scope' in own && !('rate_scope' in from) && !isEphemeralName(channel)
  return scope === null && isDeclared && isInEffect
}
