import assert from 'node:assert/strict'
import { mkdirSync, renameSync } from 'node:fs'
import { test } from 'node:test'

import { Client, findFreePort, TempFolder } from '@tsq/testing'

import { TestNsqd } from '../nsq/support/nsqd.ts'
import { Command } from '../support/command.ts'

test('--proxy records without capture privileges', async () => {
  await using nsqd = await TestNsqd.start()
  using folder = new TempFolder('record')
  const address = `127.0.0.1:${await findFreePort()}`
  const flags = [`--proxy=${address}`, `--proxy-to=${nsqd.process.tcpAddress}`]
  using recorder = new Command('record', ...flags, `--output=${folder.at('a.tsqrec')}`)
  await recorder.waitForStderr('clients may connect to')
  using client = await Client.open(address)
  for (let i = 0; i < 20; i++) await client.publish('orders', `order ${i}`)
  recorder.signal('SIGINT')
  assert.equal(await recorder.end(), 0, recorder.stderr)
  assert.match(recorder.stderr, /20 messages, 150 B/)
})

test('the proxy keeps forwarding when the recording cannot be written', async () => {
  await using nsqd = await TestNsqd.start()
  using folder = new TempFolder('record')
  const address = `127.0.0.1:${await findFreePort()}`
  const flags = [`--proxy=${address}`, `--proxy-to=${nsqd.process.tcpAddress}`, '--max-size=1']
  mkdirSync(folder.at('records'))
  using recorder = new Command('record', ...flags, `--output=${folder.at('records/a.tsqrec')}`)
  await recorder.waitForStderr('clients may connect to')
  renameSync(folder.at('records'), folder.at('away'))
  using client = await Client.open(address)
  await client.publish('orders', 'first')
  await recorder.waitForStderr('recording has stopped, forwarding continues')
  await client.publish('orders', 'second')
  recorder.signal('SIGINT')
  assert.equal(await recorder.end(), 1, recorder.stderr)
})
