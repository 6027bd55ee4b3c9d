// A planned change of leader. The successor reads the stream while the leader still serves, so publishes wait only for the rest.
//
//   leader                              successor
//   prepare(end) ─────────────────────► reads ahead      repeated until it has caught up
//   answers batches, turns the messages in flight into leases, checkpoints and releases
//   take(last, term) ─────────────────► claims, reads the rest, announces itself
//
// If the successor knows no leases, the leader first stops delivering and waits for the handlers. It
// repeats `prepare` meanwhile.

import type { TopicPart } from '@tsq/broker'

import * as json from '../../json-codec.ts'
import { PREPARE, type Prepare, PREPARED, TAKE, type Take } from '../peers/messages.ts'
import type { Requests } from '../peers/requests.ts'
import type { ShardLeader } from './shard-leader.ts'
import { CAUGHT_UP_MS, READ_MS, REQUEST_MS } from './times.ts'

export interface Successor {
  readonly id: string
  readonly requests: Requests
  readonly neededBytes: number
}

/**
 * Asks the successor to read ahead. Returns for how long the successor has read, without the time
 * that the request spent on the network. Undefined if the successor refuses or does not respond.
 */
function requestReadAhead(
  led: ShardLeader,
  { id, requests, neededBytes }: Successor,
): Promise<number | undefined> {
  const prepare: Prepare = { key: led.localCopy.key, end: led.lastRecord + 1, neededBytes }
  return requests.send(id, 'prepare', led.shard, json.toBytes(PREPARE, prepare), REQUEST_MS).then(
    (body) => json.tryParse(PREPARED, body)?.readMs,
    () => undefined,
  )
}

/**
 * Lets the successor read ahead. Returns whether the successor has caught up in time.
 *
 * @param isOver decides whether to give up. `isBehind` says that the successor has a backlog left
 * to read, rather than merely being slow to respond.
 */
export async function prepareSuccessor(
  led: ShardLeader,
  successor: Successor,
  isOver: (isBehind: boolean) => boolean,
): Promise<boolean> {
  let tookMs = 0
  // A successor with a backlog responds after `READ_MS`, give or take its timer's precision.
  while (led.takesPublishes && !isOver(tookMs >= READ_MS - CAUGHT_UP_MS)) {
    const readMs = await requestReadAhead(led, successor)
    if (readMs === undefined) return false
    tookMs = readMs
    if (tookMs < CAUGHT_UP_MS) return true
  }
  return false
}

/**
 * Releases the shard and notifies the successor. If the notification is lost, the nodes' polls find
 * the released shard.
 *
 * @param limitMs the longest wait for NATS to acknowledge the last checkpoints.
 */
export async function handOver(
  led: ShardLeader,
  successor: Successor | undefined,
  limitMs: number,
  beforeCheckpoint?: (parts: readonly TopicPart[]) => void,
): Promise<void> {
  await led.release(beforeCheckpoint, limitMs)
  if (successor === undefined || !led.isReleased) return
  const { id, requests } = successor
  const { localCopy, lastRecord: last, term, writer, history } = led
  const take: Take = { key: localCopy.key, last, term, writer, history }
  await requests.send(id, 'take', led.shard, json.toBytes(TAKE, take), REQUEST_MS).catch(() => {})
}
