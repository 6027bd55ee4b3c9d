import assert from 'node:assert/strict'
import { test } from 'node:test'

import { NsqdProcess, TempFolder } from '@tsq/testing'

import { ToolProcess } from './tool-process.ts'

test("an archiver leaves the waiting messages for the application's first channel", async (t) => {
  using folder = new TempFolder('first-backlog')
  using files = new TempFolder('first-backlog-files')
  const nsqd = await NsqdProcess.start({ dataPath: folder.at('.') })
  try {
    await nsqd.publish('orders', 'one', 'two')
    const archiver = new ToolProcess('nsq_to_file', [
      '--topic=orders',
      `--nsqd-tcp-address=${nsqd.tcpAddress}`,
      `--output-dir=${files.at('.')}`,
      '--sync-interval=100ms',
    ])
    t.after(() => archiver.end('SIGKILL'))
    await nsqd.drained('orders', 'nsq_to_file')
    await archiver.stop()
    await nsqd.createTopic('orders', 'billing')
    const { channels } = (await nsqd.topic('orders'))!
    assert.deepEqual(
      channels.map(({ channel_name: name, depth }) => `${name} ${depth}`),
      ['billing 2', 'nsq_to_file 0'],
    )
  } finally {
    await nsqd.stop()
  }
})
