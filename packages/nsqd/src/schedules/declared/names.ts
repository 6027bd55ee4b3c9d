// Which schedules the channels of a topic have declared. Every node knows that from the topic's settings.

import { decodeDeclared, type RawValue, type Topic } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import { hasSchedulesInLog, namesIn } from './values.ts'

export interface DeclaredNames {
  readonly channel: ChannelName
  readonly names: ReadonlySet<string>
  /** Whether they are records in the topic's log. Otherwise they are named schedules. */
  readonly isInLog: boolean
}

/** By channel. Each call about a queue's schedules consults them. */
const decoded = new WeakMap<object, DeclaredNames & { readonly raw: RawValue | undefined }>()

export function declaredIn({ channels, settings }: Topic): DeclaredNames[] {
  return Array.from(channels, ([channel, key]) => {
    const raw = settings.declaredFor(channel)
    const known = decoded.get(key)
    if (known !== undefined && known.raw === raw) return known
    const values = decodeDeclared(raw)
    const names = new Set(namesIn(values))
    const declared = { channel, names, isInLog: hasSchedulesInLog(values), raw }
    decoded.set(key, declared)
    return declared
  })
}

/** The ids of the topic's records that belong to declarations. An operator may have deleted some. */
export function declaredIds(topic: Topic): Set<string> {
  return new Set(declaredIn(topic).flatMap(({ names, isInLog }) => (isInLog ? [...names] : [])))
}

export function isDeclaredId(topic: Topic, id: string): boolean {
  return declaredIn(topic).some(({ names, isInLog }) => isInLog && names.has(id))
}
