import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MAX_SCANNED } from '../src/changes/dead-groups.ts'
import { settlingDead } from '../src/changes/dead.ts'

const REACHED = { ok: true, failed: [], absent: [], warnings: [] }
const PAGE = 1_000

/** Drops the group "rare" among `total` dead letters, of which the first `rare` belong to it. */
function dropAmong(total: number, rare: number) {
  const admin = {
    listMessages: async (_topic: string, _channel: string, { after = '0' }) => {
      const from = Number(after)
      const messages = Array.from({ length: Math.min(PAGE, total - from) }, (_, i) => ({
        node: 'a',
        id: String(from + i),
        error: from + i < rare ? 'rare' : 'usual',
      }))
      const next = from + PAGE < total ? String(from + PAGE) : undefined
      return { ...REACHED, nodes: [{ node: 'a' }], messages, next, complete: true }
    },
    dropDeadLetters: async (_topic: string, _channel: string, { ids }: { ids: string[] }) => {
      const counts = { count: ids.length, left: 0 }
      return { ...REACHED, nodes: [{ node: 'a', ...counts }], ...counts }
    },
  }
  return settlingDead(admin as never, 'drop', { topic: 't', channel: 'c' }, { error: 'rare' })
}

test('a group is done or empty only if every dead letter was read', async () => {
  const seen = []
  for (const total of [MAX_SCANNED, MAX_SCANNED + 1]) {
    const { effect } = await dropAmong(total, 0).preview()
    const { outcome } = await dropAmong(total, 2).apply()
    seen.push([effect, outcome.status, outcome.summary.includes('may have more')])
  }
  assert.deepEqual(seen, [
    ['none', 'done', false],
    ['loss', 'partial', true],
  ])
})
