import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { test } from 'node:test'

import { Client, TempFolder, whyNoCapture } from '@tsq/testing'

import { TestNsqd } from '../nsq/support/nsqd.ts'

const RUN = path.resolve(import.meta.dirname, '../support/run.js')

test('Ctrl-C ends a recording after the last publish', { skip: whyNoCapture() }, async () => {
  await using nsqd = await TestNsqd.start()
  using folder = new TempFolder('record')
  const { tcpPort, tcpAddress } = nsqd.process
  const words = ['record', `--port=${tcpPort}`, `--output=${folder.at('live.tsqrec')}`]
  // In its own process group, which is signalled as a terminal would.
  const recorder = spawn(process.execPath, [RUN, ...words], {
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
  })
  let stderr = ''
  recorder.stderr.on('data', (bytes: Buffer) => (stderr += bytes.toString()))
  while (!stderr.includes('captures')) await once(recorder.stderr, 'data')
  using client = await Client.open(tcpAddress)
  for (let i = 0; i < 50; i++) await client.publish('orders', `order ${i}`)
  process.kill(-recorder.pid!, 'SIGINT')
  const [code] = (await once(recorder, 'close')) as [number | null]
  assert.match(stderr, /50 messages, 390 B/)
  assert.equal(code, 0)
})
