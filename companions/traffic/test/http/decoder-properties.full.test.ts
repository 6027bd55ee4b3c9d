import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import type { Segment } from '../support/conversation.ts'
import { contentOf, plans, segmentsOf, sniffed } from './support.ts'

const depths = fc.integer({ min: 1, max: 4 })
const sizes = fc.array(fc.integer({ min: 1, max: 300 }), { minLength: 1, maxLength: 5 })
const payloadOf = (segments: readonly Segment[]) =>
  segments.reduce((sum, { bytes }) => sum + bytes.length, 0)

test('any exchanges are decoded exactly, however they are pipelined and split', async () => {
  await fc.assert(
    fc.property(plans(), depths, sizes, (planned, depth, lengths) => {
      const segments = segmentsOf(planned, depth, lengths)
      const { exchanges, account } = sniffed(segments)
      assert.deepEqual(
        exchanges.map(({ request, response }) => [
          request.method,
          contentOf(request),
          response?.status,
          contentOf(response!),
        ]),
        planned.map(({ method, request, status, response }) => [
          method,
          contentOf(request),
          status,
          contentOf(response),
        ]),
      )
      assert.deepEqual([account.isComplete, account.decodedBytes], [true, payloadOf(segments)])
    }),
  )
})

test('after lost packets, whatever is called whole is right, and no response has the wrong request', async () => {
  const lost = fc.array(fc.nat(), { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(plans({ isTricky: false }), sizes, lost, (planned, lengths, numbers) => {
      const all = segmentsOf(planned, 1, lengths)
      const payloads = all.filter(({ bytes }) => bytes.length > 0)
      const dropped = new Set(numbers.map((n) => payloads[n % payloads.length]))
      const { exchanges, account } = sniffed(all.filter((one) => !dropped.has(one)))
      for (const { request, response } of exchanges) {
        const index = request.target.slice(1)
        const plan = planned[Number(index)]!
        if (request.flaw === undefined)
          assert.deepEqual(contentOf(request), contentOf(plan.request))
        if (response === undefined) continue
        assert.equal(response.reason, index)
        if (response.flaw === undefined)
          assert.deepEqual(contentOf(response), contentOf(plan.response))
      }
      assert.deepEqual([account.isComplete, account.payloadBytes], [false, payloadOf(all)])
    }),
    { numRuns: 300 },
  )
})

test('any damage to the bytes leaves an account that adds up', async () => {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(), fc.nat(255)), { maxLength: 10 })
  await fc.assert(
    fc.property(plans(), depths, sizes, changes, (planned, depth, lengths, list) => {
      const segments = segmentsOf(planned, depth, lengths)
      for (const [segment, at, value] of list) {
        const { bytes } = segments[segment % segments.length]!
        if (bytes.length > 0) bytes[at % bytes.length] = value
      }
      const { account } = sniffed(segments, { keptBytes: 10 })
      assert.equal(account.payloadBytes, payloadOf(segments))
      assert.ok(account.decodedBytes >= 0)
    }),
  )
})
