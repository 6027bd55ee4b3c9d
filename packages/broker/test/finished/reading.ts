// Reads the records and dead letters of the channel `c` of the topic `t`.

import type { ChannelName } from '@tsq/protocol'

import { doAll } from '../../src/base/steps.ts'
import { listRecords, recordsOf } from '../../src/finished/records.ts'
import { findKept, showKept } from '../../src/peek/kept.ts'
import type { PeekedMessage } from '../../src/peek/peek.ts'
import type { ManualBroker } from '../support/manual-broker.ts'

export const C = 'c' as ChannelName
export const RECORDS = 't.c._tsq_finished'
export const DEAD = 't.c.dead'
const MAX_BYTES = 32

export interface Entry {
  /** The start of the body, without padding. */
  readonly name: string
  readonly ending: string | undefined
  readonly headers: Readonly<Record<string, string>>
}

/** All pages, newest first. */
export function recordsIn(broker: ManualBroker, limit = 1_000): Entry[] {
  const topic = recordsOf(broker, broker.topic('t'), C)
  if (topic === undefined) return []
  const all: Entry[] = []
  for (let after: string[] = []; ;) {
    const [page] = doAll(listRecords(topic, { after, limit, maxBytes: MAX_BYTES }))
    all.push(...page!.messages.map(entryOf))
    if (!page!.more) return all
    after = [page!.last!]
  }
}

export function findIn(broker: ManualBroker, kept: string, publishId: string): Entry | undefined {
  const topic = broker.find(kept)
  const found = topic && doAll(findKept(broker.topic('t'), topic, { publishId }))
  return found && entryOf(showKept(found.frame, MAX_BYTES))
}

function entryOf(message: PeekedMessage): Entry {
  const headers = JSON.parse(message.headers!) as Entry['headers']
  return { name: atob(message.body_base64).trim(), ending: headers['##finished_as'], headers }
}
