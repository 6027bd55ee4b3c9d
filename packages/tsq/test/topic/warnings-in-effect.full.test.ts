// A warning about a setting is judged on all the settings in effect, not on the change alone.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { DEFAULTS, REQUIRED } from '@tsq/admin/queue-settings'

import { fileWith } from '../apply/support.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

const LOSS = /go-nsq and pynsq finish a message unprocessed/

/** A node with the queue mail/workers and the plain channel plain/c. */
async function start(t: TestContext, options = {}) {
  const { httpAddress } = await startNsqd(t, undefined, options)
  const admin = new Admin({ nsqd: [httpAddress] })
  t.after(() => admin.close())
  await admin.declare('mail', 'workers', { settings: REQUIRED, defaults: DEFAULTS })
  await admin.createChannel('plain', 'c')
  const warningsOf = async (...words: string[]): Promise<string> => {
    const { code, err } = await tsq(...words, `--nsqd-http-address=${httpAddress}`)
    assert.equal(code, words.includes('--dry-run') ? 1 : 0, err)
    return err
  }
  return { admin, warningsOf, run: (line: string) => warningsOf(...line.split(' ')) }
}

test('more attempts cause a warning only where a client is shown their count', async (t) => {
  const { admin, run } = await start(t)
  assert.equal(await run('channel set mail workers max_attempts=9'), '')
  assert.equal(await run('topic set mail max_attempts=9'), '')
  assert.deepEqual(
    (await admin.declare('mail', 'workers', { settings: { max_attempts: 9 } })).warnings,
    [],
  )
  assert.match(await run('channel set mail workers max_reported_attempts=0'), LOSS)
  assert.match(await run('topic set mail max_attempts=8'), LOSS)

  assert.equal(await run('channel set plain c max_attempts=9'), '')
  assert.match(await run('topic set plain max_reported_attempts=0'), LOSS)
  assert.match(await run('channel set plain c max_attempts=10'), LOSS)
  assert.equal(await run('topic unset plain max_reported_attempts'), '')
  const { warnings } = await admin.declare('other', 'c', { defaults: { max_attempts: 9 } })
  assert.deepEqual(warnings, [])
})

test("a topology file's attempts are judged with its other tables and with the cluster's settings", async (t) => {
  const { warningsOf, run } = await start(t)
  await run('topic set plain max_reported_attempts=0')
  const quiet = `
[topics.mail.channels.workers]
max_attempts = 9
[topics.fresh.channels.c]
max_attempts = 9
`
  const file = fileWith(t, `${quiet}[topics.plain.channels.c]\nmax_attempts = 9\n`)
  for (const flags of [['--dry-run'], []]) {
    const lines = (await warningsOf('apply', ...flags, file)).split('\n')
    const [loss, ...others] = lines.filter((line) => LOSS.test(line))
    assert.match(loss!, /\[topics\.plain\.channels\.c\] max_attempts=9/)
    assert.deepEqual(others, [])
  }
})

test("a topic's setting is not said to lack its effect if a channel completes it", async (t) => {
  const { run } = await start(t)
  await run(
    'channel set plain c fair_by=key retry=1s..1m rate_nodes=3 hold_until=2100-01-01T00:00:00Z',
  )
  assert.equal(await run('topic set plain max_per_key=2 force_retry=yes'), '')
  assert.equal(await run('channel set plain c rate=5 rate_scope=cluster'), '')
  assert.match(
    await run('topic set plain hold_until=2020-01-01T00:00:00Z'),
    /another hold is still/,
  )
  assert.match(await run('topic set mail max_per_key=2'), /no effect without fair_by/)
})

test("a declared value that an operator's hides is not said to be limited", async (t) => {
  const { admin, run } = await start(t, { maxMsgTimeoutMs: 900_000 })
  await run('channel set mail workers max_run_time=5m')
  const { warnings } = await admin.declare('mail', 'workers', { settings: { max_run_time: '2h' } })
  assert.deepEqual(warnings, [
    'max_run_time=2h is not applied: an operator has set max_run_time=5m',
  ])
})
