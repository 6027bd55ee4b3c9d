// The guarantees of `fair_by`, `max_per_key`, `fair_weights` and `priorities`.

import assert from 'node:assert/strict'

import type { Channel } from '../../src/channel/channel.ts'
import { priorityOf } from '../support/job-headers.ts'
import { type ChannelModel, isWithheld, type ModelMessage } from './channel-model.ts'

type Key = string | undefined

/** Checks a delivery before the model records it. */
export function assertFair(channel: Channel, model: ChannelModel, message: ModelMessage): void {
  const { fairBy, orderBy, maxPerKey, priorities } = channel.settings
  // A suspect is chosen some time before a connection is free for it.
  if (fairBy === 'off' || (message.wasDelivered && model.hasHadMaxAttempts)) return
  const key = message.keys[fairBy]
  const subject = `${model.name}: ${message.number} with key ${key}`
  assert.ok(inFlight(model, fairBy, key) < (maxPerKey || Infinity), `${subject} exceeds the limit`)
  if (channel.own.view().redelivery.suspectCount > 0) return
  for (const other of deliverable(channel, model)) {
    // Fairness applies among equal priorities.
    if (priorities && priorityOf(other.headers) !== priorityOf(message.headers)) continue
    const otherKey = other.keys[fairBy]
    const violation = `${subject} went before ${other.number} with key ${otherKey}`
    if (otherKey === key) {
      const isInLogOrder = orderBy === 'off' && !message.isDelayed && !message.wasDelivered
      assert.ok(!isInLogOrder || other.number >= message.number, violation)
    } else if (isIndexed(channel, other)) {
      assert.ok(loadOf(channel, model, key) <= loadOf(channel, model, otherKey), violation)
    }
  }
}

/** Checks that no indexed message is more urgent, before the model records a delivery. */
export function assertMostUrgent(
  channel: Channel,
  model: ChannelModel,
  message: ModelMessage,
): void {
  // A suspect is chosen some time before a connection is free for it.
  if (!channel.settings.priorities || (message.wasDelivered && model.hasHadMaxAttempts)) return
  for (const other of deliverable(channel, model)) {
    assert.ok(
      !isIndexed(channel, other) || priorityOf(message.headers) <= priorityOf(other.headers),
      `${model.name}: ${message.number} went before the more urgent ${other.number}`,
    )
  }
}

function isIndexed(channel: Channel, { sequence }: ModelMessage): boolean {
  return channel.own.scheduler!.isIndexed && sequence < channel.own.cursor
}

/** Checks that no key waits for another while a consumer has room. The broker must be idle. */
export function assertNothingWaits(channel: Channel, model: ChannelModel): void {
  const { scheduler, settings } = channel.own
  if (scheduler === undefined || scheduler.isFull) return
  if (channel.isPaused || settings.rate !== 0 || model.hasHadMaxAttempts) return
  if (!channel.subscribers.some((subscriber) => subscriber.room() > 0)) return
  const waiting = deliverable(channel, model).map(({ number }) => number)
  assert.deepEqual(waiting, [], `${model.name} has room for messages that wait`)
}

/** The new messages that certainly wait for nothing but their turn. */
function deliverable(channel: Channel, model: ChannelModel): ModelMessage[] {
  const { fairBy, orderBy, maxPerKey } = channel.settings
  const all = [...model.messages.values()].filter(({ expectation }) => expectation !== 'settled')
  return all.filter((message) => {
    if (message.expectation !== 'pending' || message.isDelayed || message.wasDelivered) return false
    if (isWithheld(channel, message)) return false
    const key = message.keys[orderBy]
    const mayGoFirst = (other: ModelMessage): boolean =>
      other.keys[orderBy] === key && (other.number < message.number || other.isDelayed)
    if (key !== undefined && all.some(mayGoFirst)) return false
    if (fairBy === 'off') return true
    return inFlight(model, fairBy, message.keys[fairBy]) < (maxPerKey || Infinity)
  })
}

function inFlight(model: ChannelModel, fairBy: string, key: Key): number {
  let count = 0
  for (const { expectation, keys } of model.messages.values()) {
    if (expectation === 'in flight' && keys[fairBy] === key) count += 1
  }
  return count
}

function loadOf({ settings }: Channel, model: ChannelModel, key: Key): number {
  const [, weight = 1] = settings.fairWeights.find(([name]) => name === key) ?? []
  return inFlight(model, settings.fairBy, key) / weight
}
