// Reads and counts messages whose JSON body has a number.

import { setTimeout as sleep } from 'node:timers/promises'

import {
  type ChannelName,
  decodeMessage,
  encodeFin,
  encodeRdy,
  encodeSub,
  type TopicName,
} from '@tsq/protocol'
import type { NsqdProcess } from '@tsq/testing'

import { Connection } from './connection.ts'

const READY_COUNT = 1_000
export const DRAIN_LIMIT_MS = 120_000

export interface Names {
  readonly topic: TopicName
  readonly channel: ChannelName
}

/** The message ids for each id in a body, once all messages have arrived. */
export async function readAll(
  nsqd: NsqdProcess,
  names: Names,
  count: number,
): Promise<Map<number, Set<string>>> {
  const stored = new Map<number, Set<string>>()
  const connection = new Connection(
    nsqd.tcpPort,
    {
      response: () => {},
      error: () => {},
      message: (data) => {
        const message = decodeMessage(data)
        const { id } = JSON.parse(message.body.toString()) as { id: number }
        stored.set(id, (stored.get(id) ?? new Set()).add(message.id))
        connection.send(encodeFin(message.id))
      },
    },
    { client_id: 'reader' },
  )
  connection.send(encodeSub(names.topic, names.channel))
  connection.send(encodeRdy(READY_COUNT))
  const limit = performance.now() + DRAIN_LIMIT_MS
  while (
    performance.now() < limit &&
    !(stored.size >= count && (await nsqd.isDrained(names.topic, names.channel)))
  )
    await sleep(100)
  connection.close()
  return stored
}

/** @throws if one of the ids 1…`count` is missing, or several messages have it. */
export function checkStored(stored: ReadonlyMap<number, ReadonlySet<string>>, count: number): void {
  for (let id = 1; id <= count; id++) {
    const times = stored.get(id)?.size ?? 0
    if (times !== 1) throw new Error(`id ${id} is stored ${times} times`)
  }
}
