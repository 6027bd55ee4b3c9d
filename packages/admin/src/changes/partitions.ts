// What a change of a topic's partition count means, beyond the count.

import type { EffectiveSettings } from '../api/types.ts'

type Values = Readonly<Record<string, string | null | undefined>>

export interface CountEffects {
  /** Says which keys become final, if the topic gets several partitions. */
  readonly final?: string
  /** Says that publishes wait for the backlog, if the topic exists and is to have several partitions. */
  readonly pause?: string
}

/** @param current the topic's settings on any node; undefined for a new topic. */
export function effectsOfCount(
  change: Values,
  current: Pick<EffectiveSettings, 'settings' | 'channels'> | undefined,
): CountEffects {
  const wanted = Number(change['partitions'] ?? 0)
  const count = Number(current?.settings['partitions'] ?? 0)
  if (!(wanted > 1) || wanted === count) return {}
  const pause =
    'Publishes pause until the ordered channels have finished their backlog. Earlier messages that are delayed, returned or rerun may then have no order with new ones.'
  if (count > 1) return { pause }
  const valueOf = (name: string): Values[string] =>
    name in change ? change[name] : current?.settings[name]
  // Unless the change gives the topic an order, that of a channel becomes the topic's.
  const ofChannels = 'order_by' in change ? [] : Object.values(current?.channels ?? {})
  const orders = [valueOf('order_by'), ...ofChannels.map((one) => one['order_by'])]
  const order = orders.find((one) => (one ?? 'off') !== 'off') ?? 'off'
  const ids = valueOf('dedupe_by') ?? 'id'
  const final = `With ${wanted} partitions, order_by=${order}, dedupe_by=${ids} and dedupe_count become final, and no channel can have another order. To change them, you must go back to partitions=1.`
  return current === undefined ? { final } : { final, pause }
}
