import assert from 'node:assert/strict'

import type { Channel } from '../../src/channel/channel.ts'
import { DEAD_LETTERING } from '../../src/window/cells.ts'
import type { LogFiles } from '../../src/log/files.ts'
import { peekChannel, type Peeked } from '../../src/peek/peek.ts'
import { doAll } from '../../src/base/steps.ts'
import { inputOutput } from '../support/faulty-files.ts'

const LIMITS = { limit: 100, maxBytes: 100 }

/** Checks that `/peek` lists each waiting message once, whatever state the index is in. */
export function assertPeekIsComplete(channel: Channel): void {
  const before = channel.stats()
  const { messages, complete } = doAll(peekChannel(channel.own.view(), 'waiting', LIMITS, () => ''))
  assert.equal(
    new Set(messages.map(({ id }) => id)).size,
    messages.length,
    'peek repeats a message',
  )
  assert.deepEqual(channel.stats(), before)
  const { window } = channel.own.view()
  assert.ok(complete)
  let waiting = before.depth
  window.forEachUnsettled((_, state) => (waiting -= state === DEAD_LETTERING ? 1 : 0))
  assert.equal(messages.length, Math.min(waiting, LIMITS.limit), 'peek lists what the depth counts')
}

/** Checks that `/peek` says so if it leaves messages out because the disk cannot be read. */
export function assertPeekReportsErrors(channel: Channel, files: LogFiles): void {
  const peek = (): Peeked => doAll(peekChannel(channel.own.view(), 'waiting', LIMITS, () => ''))
  const whole = peek()
  const read = files.read.bind(files)
  files.read = () => {
    throw inputOutput()
  }
  const impaired = peek()
  files.read = read
  if (impaired.complete) assert.deepEqual(impaired, whole, 'peek hides a failed read')
}
