import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'
import * as fc from '@tsq/testing/fast-check'

import { groupTokens, suffixOf } from '../../src/receive/tokens.ts'

const name = fc.stringMatching(/^[\w.-]{1,54}(#ephemeral)?$/)
const lease = fc.stringMatching(/^[\da-f]{28}$/)
const origin = fc.record({
  topic: name.map((text) => text as TopicName),
  channel: name.map((text) => text as ChannelName),
  consumer: fc.nat(),
  node: fc.constantFrom('a:4151', '[::1]:4151', 'nsqd-0.nsqd.svc:0'),
})

test('a token needs no escapes, and gives back its lease and its origin', async () => {
  await fc.assert(
    fc.property(lease, origin, (one, from) => {
      const token = one + suffixOf(from)
      assert.equal(encodeURIComponent(token), token)
      const expected = { origin: { ...from }, leases: [one, one], positions: [0, 1] }
      assert.deepEqual(groupTokens([token, token]), [expected])
    }),
  )
})

test('an altered token is refused, unless it is again one that needs no escapes', async () => {
  await fc.assert(
    fc.property(lease, origin, fc.nat(120), fc.string({ minLength: 1 }), (one, from, at, text) => {
      const token = one + suffixOf(from)
      const altered = token.slice(0, at) + text + token.slice(at + 1)
      if (groupTokens([token, altered]) !== 1) assert.match(altered, /^[\da-f]{28}\.[\w-]+$/)
    }),
  )
})
