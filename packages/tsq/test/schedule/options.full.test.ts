import assert from 'node:assert/strict'
import { test } from 'node:test'

import { fileWith } from '../apply/support.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

test("a schedule's id and run limit are set, shown, exported and applied", async (t) => {
  const [first, second] = [await startNsqd(t), await startNsqd(t)].map(
    ({ httpAddress }) =>
      (line: string) =>
        tsq(...line.split(' '), `--nsqd-http-address=${httpAddress}`),
  )
  await first!('topic set mail dedupe_by=id track_ids=yes')
  const set = await first!('schedule set poll --cron=@yearly --id=p --max-run-time=90s mail x')
  const note = 'tsq schedule set: note: schedule poll did not exist, and has been created\n'
  assert.deepEqual([set.code, set.err], [0, note])
  const applied = await second!(`apply ${fileWith(t, (await first!('export')).out)}`)
  assert.equal(applied.code, 0, applied.err)

  assert.match((await second!('schedule show poll')).out, /^id +p\nrun time +1m30s$/m)
  assert.equal((await second!('schedule run poll')).out, 'poll: published\n')
  const refused = await second!('schedule run poll')
  assert.match(refused.err, /was not run: its message with the id "p" is still pending/)
  assert.equal(refused.code, 1)
})
