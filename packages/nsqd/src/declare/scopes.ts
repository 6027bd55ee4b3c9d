// Divides a declaration's settings between its topic and its channel.

import { CHANNEL_SETTINGS, DECLARED, SETTINGS } from '@tsq/broker'

import type { Values, Wanted } from './merge.ts'

/** The channel settings that say how to read the publishers' headers. All channels of the topic get them. */
const FOR_ALL_CHANNELS = new Set(['priorities', 'message_retries'])

/** Whether all channels share what one of them declares under this name. */
export function isForTopic(name: string): boolean {
  const isIn = (rows: typeof SETTINGS): boolean => rows.some((row) => row.name === name)
  return FOR_ALL_CHANNELS.has(name) || (isIn(SETTINGS) && !isIn(CHANNEL_SETTINGS))
}

/** @param ordersTopic whether the topic's key chooses among its partitions, so that the order is not one channel's. */
export function isForChannel(name: string, ordersTopic: boolean): boolean {
  return name === 'order_by' ? !ordersTopic : name !== DECLARED && !isForTopic(name)
}

export function select(
  { settings, defaults, implied = {} }: Wanted,
  isSelected: (name: string) => boolean,
): Wanted {
  const of = (values: Values): Values =>
    Object.fromEntries(Object.entries(values).filter(([name]) => isSelected(name)))
  return { settings: of(settings), defaults: of(defaults), implied: of(implied) }
}
