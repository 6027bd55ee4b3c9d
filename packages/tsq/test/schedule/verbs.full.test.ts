import assert from 'node:assert/strict'
import { test } from 'node:test'

import { startNsqd, tsq } from '../support/tsq.ts'

test('tsq schedule manages a schedule, and names its node', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const schedule = (...args: string[]) =>
    tsq('schedule', ...args, `--nsqd-http-address=${httpAddress}`)
  const set = [
    'set',
    'job',
    '--cron=0 4 29 2 *',
    '--zone=Europe/Berlin',
    'reports',
    '{"a":"\u001B"}',
  ]
  const next = String.raw`next run \d{4}-02-29 04:00:00 Europe/Berlin`
  assert.match(
    (await schedule(...set)).out,
    new RegExp(`^job: set, on ${httpAddress} only; ${next}`),
  )
  assert.match((await schedule('list')).out, new RegExp(`job +reports .* ${next}`))
  assert.equal((await schedule('pause', 'job')).out, 'job: paused\n')
  assert.equal((await schedule('run', 'job')).out, 'job: published\n')
  assert.match((await schedule('show', 'job')).out, /body +\{"a":"·"\}\n[^]*runs +1\n/)
  assert.match((await schedule('unpause', 'job')).out, new RegExp(next))
  assert.match((await schedule('delete', 'job', '--dry-run')).out, /nothing was changed/)
  assert.equal((await schedule('delete', 'job')).out, 'job: deleted\n')
  const invalid = await schedule('set', 'job', '--every=10', 'reports', 'x')
  assert.equal(invalid.code, 2)
  assert.match(invalid.err, /invalid every "10".* such as "10m"/)
})
