import { test } from 'node:test'

import { runScenario } from './scenario.ts'

const SEEDS = 12

test('consumers empty a full disk, whatever filled it, and nothing is lost', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) await runScenario(seed)
})
