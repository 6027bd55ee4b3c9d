import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

import { Traffic } from '../../src/measure/traffic.ts'
import { NsqDecoder } from '../../src/nsq/decoder.ts'
import type { SessionState } from '../../src/nsq/event.ts'
import { connectionOf } from '../nsq/support/conversation.ts'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

test('a closed connection is garbage-collected even if a filter hides its close event', async () => {
  const traffic = new Traffic()
  const sessions: WeakRef<SessionState>[] = []
  const decoder = new NsqDecoder(
    (event) => {
      if (event.kind === 'open') sessions.push(new WeakRef(event.session))
      if (event.kind === 'pub') traffic.event(event)
    },
    { keptBytes: 0 },
  )
  for (let number = 1; number <= 10; number++) {
    const { fromClient, fromNsqd } = decoder.onConnection(connectionOf(number, number))
    fromClient.bytes(Buffer.from('  V2PUB orders\n\0\0\0\x01x'), number)
    for (const side of [fromClient, fromNsqd]) side.end(number, 'fin')
  }
  await nextTurn()
  collectGarbage()
  const left = sessions.filter((session) => session.deref() !== undefined)
  assert.equal(traffic.topics.get('orders')!.messages, 10)
  // The last one is still cached.
  assert.ok(left.length <= 1, `${left.length} sessions are left`)
})
