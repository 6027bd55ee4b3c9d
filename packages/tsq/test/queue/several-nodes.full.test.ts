// A list of the jobs on several nodes that do not replicate.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'

import { Queue } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'

test('pages of any size have each job once, in the order of the adds', async (t) => {
  const gossipAddress = '127.0.0.1:0'
  const first = await startNsqd(t, undefined, { gossipAddress })
  const gossipJoin = [first.gossip!.address]
  const second = await startNsqd(t, undefined, { gossipAddress, gossipJoin })
  await until('both are listed', () =>
    [first, second].every(({ gossip }) => gossip!.directory.listed().length === 2),
  )
  await using queue = new Queue('mail', { connection: first.httpAddress })
  await queue.ready()
  const holders = [first, first, first, second, first, second, second, second]
  for (const [i, { httpAddress }] of holders.entries()) {
    await fetch(`http://${httpAddress}/pub?topic=mail&id=${i}`, { method: 'POST', body: `${i}` })
    // Jobs of different nodes are ordered by the millisecond.
    await sleep(2)
  }
  for (const limit of [1, 2, 3, 8]) {
    const listed: unknown[] = []
    let after: string | undefined
    do {
      const page = await queue.list({ limit, after })
      assert.ok(page.complete && page.jobs.length <= limit)
      listed.push(...page.jobs.map(({ data }) => data))
      after = page.next
    } while (after !== undefined)
    assert.deepEqual(listed, [...holders.keys()], `pages of ${limit}`)
  }
  for (const after of ['nonsense', 'nodes.nonsense'])
    await assert.rejects(queue.list({ after }), { code: 'INVALID_ARGUMENT' })
})
