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

import { Connection } from './connection.ts'
import type { NsqdProcess } from './nsqd-process.ts'

const READY_COUNT = 1_000
const DRAIN_LIMIT_MS = 120_000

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
  while (performance.now() < limit && !(stored.size >= count && (await isEmpty(nsqd, names))))
    await sleep(100)
  connection.close()
  return stored
}

/** Whether a channel has no pending messages. */
export async function isEmpty(nsqd: NsqdProcess, { topic, channel }: Names): Promise<boolean> {
  const query = `format=json&include_mem=false&topic=${topic}&channel=${channel}`
  const stats = JSON.parse(await nsqd.get(`/stats?${query}`)) as {
    topics: { channels: { depth: number; in_flight_count: number; deferred_count: number }[] }[]
  }
  const { depth, in_flight_count, deferred_count } = stats.topics[0]!.channels[0]!
  return depth + in_flight_count + deferred_count === 0
}

/** @throws if one of the ids 1…`count` is missing, or several messages have it. */
export function checkStored(stored: ReadonlyMap<number, ReadonlySet<string>>, count: number): void {
  for (let id = 1; id <= count; id++) {
    const times = stored.get(id)?.size ?? 0
    if (times !== 1) throw new Error(`id ${id} is stored ${times} times`)
  }
}
