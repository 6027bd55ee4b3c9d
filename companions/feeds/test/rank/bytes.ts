// Measures the memory per ranked activity: node --expose-gc companions/feeds/dist/test/rank/bytes.js

import assert from 'node:assert/strict'

import type { Activity } from '../../src/activity/activity.ts'
import { activityId } from '../../src/activity/ids.ts'
import { ColumnCache } from '../../src/rank/column-cache.ts'
import { parseRanking } from '../../src/rank/ranking.ts'
import { Scorer } from '../../src/rank/window.ts'

const COUNT = 500_000

function memory(): NodeJS.MemoryUsage {
  assert.ok(gc, 'start node with --expose-gc')
  // The second collection waits until the buffers of the first are freed.
  gc()
  gc()
  return process.memoryUsage()
}

const cache = new ColumnCache(COUNT)
const { ranking } = new Scorer(parseRanking('hot', { score: 'decay_gauss(time) * likes' }), cache)
const before = memory()
for (let likes = 0; likes < COUNT; likes++) {
  // A flat string, like those read from the store.
  const id = Buffer.from(activityId(likes, undefined)).toString()
  const activity: Activity = {
    id,
    actor: 'a',
    verb: 'v',
    object: 'o',
    time: '2026-07-01T12:00:00',
    likes,
  }
  cache.shared(
    cache.use(id, () => ({ activity })),
    { id, origin: undefined },
  )
}
const after = memory()
assert.ok(cache.changes >= COUNT)
const each = (of: keyof NodeJS.MemoryUsage): number => Math.round((after[of] - before[of]) / COUNT)
process.stdout.write(
  `${ranking.score.text}: ${each('arrayBuffers')} bytes in columns, ${each('heapUsed')} for the id and to find them\n`,
)
