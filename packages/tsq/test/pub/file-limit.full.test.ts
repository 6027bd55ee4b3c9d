import assert from 'node:assert/strict'
import { truncateSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { startNsqd, tsq } from '../support/tsq.ts'

test('tsq pub reads a file of 256 MiB, and no larger one', async (t) => {
  using folder = new TempFolder('pub')
  const { tcpAddress } = await startNsqd(t)
  const file = folder.at('body')
  writeFileSync(file, '')
  const errorAt = async (bytes: number) => {
    truncateSync(file, bytes)
    return (await tsq('pub', 'bad topic', `--nsqd-tcp-address=${tcpAddress}`, `--file=${file}`)).err
  }
  // The topic's name is checked after the file has been read, so nothing this large is sent.
  assert.match(await errorAt(256 * 2 ** 20), /topic name "bad topic" is not valid/)
  assert.match(await errorAt(256 * 2 ** 20 + 1), /larger than 256 MiB; nothing was published/)
})

test("tsq pub publishes a file up to nsqd's --max-msg-size", async () => {
  using folder = new TempFolder('pub')
  const ports = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
  await using nsqd = await Nsqd.start({ dataPath: folder.path, ...ports, maxMsgSize: 2 ** 21 })
  const publish = (bytes: number) => {
    writeFileSync(folder.at('body'), 'x'.repeat(bytes))
    return tsq('pub', 't', `--nsqd-tcp-address=${nsqd.tcpAddress}`, `--file=${folder.at('body')}`)
  }
  assert.equal((await publish(2 ** 21)).code, 0)
  const { code, err } = await publish(2 ** 21 + 1)
  assert.equal(code, 1)
  assert.match(err, /2097153 > 2097152.*--max-msg-size/s)
  assert.equal(nsqd.broker.find('t')!.intake.messageCount, 1)
})
