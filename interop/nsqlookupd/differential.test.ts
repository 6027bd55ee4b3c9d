// The same calls to our nsqlookupd and to NSQ's must be answered the same, but for the differences in differences.ts.
import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { differences } from './differences.ts'
import { compareScripts, startPair } from './comparison.ts'

void suite('our nsqlookupd compared with nsqlookupd 1.3.0', () => {
  void test('the scripts of seeds 1 to 5', { timeout: 600_000 }, (t) => compareScripts(t, 1, 5))

  for (const { name, why, run, reference, ours } of differences) {
    void test(`differs: ${name} (${why})`, { timeout: 60_000 }, async (t) => {
      const pair = await startPair(t)
      if (pair === undefined) return
      const responses = await Promise.all(pair.map(run))
      assert.deepEqual(responses, [ours, reference])
    })
  }
})
