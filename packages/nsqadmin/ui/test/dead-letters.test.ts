import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { causeOf, returnCommand } from '../src/lib/messages/dead-letters.ts'

describe('a dead letter', () => {
  it('is described by its failure headers', () => {
    const headers = {
      '##dead_why': 'timed out',
      '##dead_attempts': '5',
      '##dead_by': 'worker-3 (10.0.0.7:50122)',
      '##dead_at': '2026-01-31T03:00:00.000Z',
    }
    const { why, sentence, at } = causeOf({ headers })
    assert.equal(why, 'timed out')
    assert.match(
      sentence,
      /^Its consumer worker-3 \(10\.0\.0\.7:50122\) did not respond in time at delivery 5/,
    )
    assert.equal(at, Date.UTC(2026, 0, 31, 3))
  })

  it("has its consumer's reason when it was rejected", () => {
    const headers = { '##dead_why': 'rejected', '##dead_attempts': '1', '##dead_error': '<b>no' }
    const { sentence, error } = causeOf({ headers })
    assert.deepEqual([sentence, error], ['Its consumer rejected it at delivery 1.', '<b>no'])
  })

  it('may lack failure headers', () => {
    const headers = { '##dead_why': 'toString', '##dead_at': 7 }
    assert.deepEqual(causeOf({ headers }).sentence, 'It was dead-lettered.')
    assert.deepEqual(causeOf({}), {
      why: 'unknown',
      sentence: 'It was dead-lettered.',
      error: '',
      attempts: '',
      at: undefined,
    })
  })

  it('has an equivalent return command for a selection, a filter or all', () => {
    const choice = { why: 'timed out', where: 'json:/customer/id=c7' }
    const some = [{ id: '0140010000000007' }, { id: '0140010000000008' }]
    const command = 'tsq dead return'
    assert.equal(returnCommand('orders', 'billing', {}, []), `${command} orders billing`)
    assert.equal(
      returnCommand('orders', 'billing', choice, []),
      `${command} '--why=timed out' --where=json:/customer/id=c7 orders billing`,
    )
    assert.equal(
      returnCommand('orders', 'billing', choice, some),
      `${command} orders billing 0140010000000007,0140010000000008`,
    )
  })
})
