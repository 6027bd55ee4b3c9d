// The calls that change one job of the channel `c` of the topic `t`, each with a token.

import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'

import type { ChannelName } from '@tsq/protocol'

import { doAll } from '../../src/base/steps.ts'
import { DeadLetterQueue } from '../../src/dead/dead-letter-queue.ts'
import { resolvePublishId } from '../../src/peek/publish-id.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { promoteMessage } from '../../src/topic/promoting.ts'
import { repeatOf } from '../../src/topic/repeats.ts'
import type { ManualBroker } from '../support/manual-broker.ts'
import { add, REUSE } from './jobs.ts'

export const C = 'c' as ChannelName
/** Far less than the time between two rounds of checkpoints. */
const LIMIT_MS = 100

/** Runs the broker until a call has ended, which must not take a round of checkpoints. */
export async function complete<T>(broker: ManualBroker, call: Promise<T>): Promise<T> {
  const state = { isDone: false }
  const ended = call.finally(() => (state.isDone = true))
  ended.catch(() => {})
  for (let ms = 0; ms < LIMIT_MS; ms++) {
    broker.run()
    await turn()
    if (state.isDone) return ended
    broker.pass(1)
  }
  return assert.fail(`the call has not ended within ${LIMIT_MS} ms`)
}

export async function cancelCall(
  broker: ManualBroker,
  id: string,
  token: string,
): Promise<boolean> {
  const topic = broker.topic('t')
  const repeat = repeatOf(topic, token)
  if (repeat !== undefined) return repeat.then(() => true)
  const [found = ''] = resolvePublishId(topic, id)
  const outcome = await cancelMessage(topic, found, false, { token, channel: C })
  return outcome?.cancelled.includes(C) === true
}

export async function promoteCall(
  broker: ManualBroker,
  id: string,
  token: string,
): Promise<boolean> {
  const topic = broker.topic('t')
  const repeat = repeatOf(topic, token)
  if (repeat !== undefined) return repeat.then(() => true)
  const [found = ''] = resolvePublishId(topic, id)
  const outcome = await promoteMessage(topic, found, C, token)
  return typeof outcome === 'object' && outcome.length > 0
}

export async function retryCall(
  broker: ManualBroker,
  publishId: string,
  token: string,
): Promise<string> {
  return (await deadOf(broker).returnOne(broker.topic('t'), C, { publishId }, token)).outcome
}

export async function dropCall(
  broker: ManualBroker,
  publishId: string,
  token: string,
): Promise<string> {
  return (await deadOf(broker).dropOne(broker.topic('t'), { publishId }, token)).outcome
}

export function deadOf(broker: ManualBroker): DeadLetterQueue {
  return new DeadLetterQueue(broker.topic('t.c.dead'), async (steps) => doAll(steps))
}

export function deadCount(broker: ManualBroker): number {
  return broker.channel('t.c.dead', 'kept').stats().depth
}

/** Adds jobs whose bodies are their ids, and fails them. The topic must have `max_attempts: 1`. */
export function fail(broker: ManualBroker, ...ids: string[]): void {
  for (const id of ids) assert.ok(add(broker, id, id, 0, REUSE))
  const consumer = broker.subscribe('t', 'c', { readyCount: ids.length })
  broker.run()
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  consumer.leave()
  broker.pass(10)
}
