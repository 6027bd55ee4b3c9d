import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Finding, NodeReport } from '@tsq/admin'

import { okToStopOf } from '../../src/status/redundancy.ts'

const NODES = ['a:1', 'b:1'].map(
  (address) => ({ address, topics: new Map() }) as unknown as NodeReport,
)

const answerWith = (level: Finding['level']) =>
  okToStopOf(NODES, [], [{ code: 'FLAPPING', level } as Finding], 0)

test('no machine may stop while another keeps failing, but its probation alone is only a caveat', () => {
  assert.deepEqual(answerWith('warning').reasons, ['a machine keeps failing'])
  assert.equal(answerWith('notice').ok, true)
  assert.match(answerWith('notice').caveats.join(), /has failed more than once/)
})

test('a topic that only some nodes replicate is a caveat, so that replication can be turned on node by node', () => {
  const nodes = [true, undefined].map((replicated, i) => {
    const topics = new Map([['invoices', { topic_name: 'invoices', replicated }]])
    return { ...NODES[i]!, topics } as unknown as NodeReport
  })
  const { ok, caveats } = okToStopOf(nodes, [], [], 0)
  assert.equal(ok, true)
  assert.ok(caveats.includes('topic invoices is not replicated on b:1'), caveats.join('; '))
})
