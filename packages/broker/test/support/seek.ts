import assert from 'node:assert/strict'

import type { Channel } from '../../src/channel/channel.ts'
import { resolvePosition, parsePosition, previewSeek } from '../../src/history/positions.ts'
import { checkRoomFrom } from '../../src/publishing/max-depth.ts'
import { doAll } from '../../src/base/steps.ts'
import type { MemoryBroker } from './memory-broker.ts'

/**
 * Moves a channel of topic `t` to a position, given as a user would write it. Returns how many messages it will get.
 *
 * @throws {TopicFull}
 */
export function seek(broker: MemoryBroker, position: string, channel: Channel = broker.c): number {
  const parsed = parsePosition(position, broker.clock.wallMs())
  assert.ok(parsed !== undefined, position)
  const start = doAll(resolvePosition(broker.t, parsed))
  assert.ok(start !== undefined, position)
  checkRoomFrom(broker.t, channel.name, start)
  const { messages } = previewSeek(broker.t, start)
  broker.t.seekChannel(channel, start)
  broker.run()
  return messages
}
