import assert from 'node:assert/strict'
import { test } from 'node:test'

import { commands, loadCommands } from '../../src/manual.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

test('every verb that lacks its channel names those of the topic', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const post = (target: string) => fetch(`http://${httpAddress}/${target}`, { method: 'POST' })
  const run = (...words: string[]) => tsq(...words, `--nsqd-http-address=${httpAddress}`)
  await post('topic/create?topic=mail')
  await post('channel/create?topic=mail&channel=workers')
  const advice = /; mail has one channel: write workers after the topic\n/

  const verbs = (await loadCommands(commands)).filter(
    ({ name, command }) => command?.args?.['channel'] && name !== 'tsq channel create',
  )
  assert.ok(verbs.length > 10)
  for (const { name } of verbs) {
    const { code, err } = await run(...name.split(' ').slice(1), 'mail')
    assert.equal(code, 2, name)
    assert.match(err, advice, name)
  }
  for (const [line, code] of Object.entries({
    'channel set mail max_attempts=3 retry=1s..1m': 2,
    'channel seek mail 2h': 2,
    'rerun mail receipt-17': 2,
    'dead retry mail receipt-17': 1,
  })) {
    const outcome = await run(...line.split(' '))
    assert.equal(outcome.code, code, line)
    assert.match(outcome.err, advice, line)
  }
  assert.doesNotMatch((await run('channel', 'seek', 'mail', 'workers')).err, /one channel/)
  assert.match((await run('list', 'mail/workers')).err, /write mail workers, with a space/)
  assert.match((await run('list', 'nosuch')).err, /missing <channel>: the name of the channel\n/)
  assert.match((await run('drain', 'mail')).err, /"tsq channel empty" discards/)

  await post('channel/create?topic=mail&channel=audit')
  assert.match((await run('list', 'mail')).err, /the channels of mail are audit, workers\n/)
})

test('emptying a topic names the channels that keep their messages', async (t) => {
  const { httpAddress } = await startNsqd(t)
  const run = (...words: string[]) => tsq(...words, `--nsqd-http-address=${httpAddress}`)
  await run('channel', 'create', 'mail', 'workers')
  assert.equal((await run('topic', 'empty', 'mail', '--yes')).err, '')
  await fetch(`http://${httpAddress}/mpub?topic=mail`, { method: 'POST', body: 'a\nb' })
  const { code, err } = await run('topic', 'empty', 'mail', '--yes')
  assert.equal(code, 0)
  assert.match(err, /workers keeps its 2 messages; .*"tsq channel empty mail workers"/)
})
