// The programs that read a data path from outside, on segments that nsqd has padded.

import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { test, type TestContext } from 'node:test'

import { PADDING_BYTE } from '@tsq/broker'
import { Client } from '@tsq/testing'

import { backUp, checkDataPath, type Nsqd, restoreBackup } from '../../src/index.ts'
import { call } from '../support/http.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'
import { collect, sourceOf } from './backup/support.ts'

const SEGMENT = 'topics/orders/0000000000000001.log'
const PADDING = Buffer.alloc(10_000, PADDING_BYTE)
const LAST = `ends like padding${PADDING.toString('latin1')}`

/** A stopped node's data path, with padding after two messages. Returns where that begins, too. */
async function paddedDataPath(t: TestContext): Promise<{ dataPath: string; bytes: number }> {
  const nsqd = await runNsqd(t)
  const { dataPath } = nsqd.options
  for (const text of ['first', LAST]) {
    const body = Buffer.from(text, 'latin1')
    assert.equal((await call(nsqd.httpAddress, 'POST', '/pub?topic=orders', body)).status, 200)
  }
  await nsqd.close()
  const file = path.join(dataPath, SEGMENT)
  const bytes = fs.statSync(file).size
  fs.appendFileSync(file, PADDING)
  return { dataPath, bytes }
}

function overwrite(dataPath: string, bytes: Buffer, at: number): void {
  const descriptor = fs.openSync(path.join(dataPath, SEGMENT), 'r+')
  fs.writeSync(descriptor, bytes, 0, bytes.length, at)
  fs.closeSync(descriptor)
}

async function bodiesIn(t: TestContext, nsqd: Nsqd): Promise<string[]> {
  const { depth } = nsqd.broker.find('orders')!.stats()
  const client = await Client.open(nsqd.tcpAddress)
  t.after(() => client.close())
  await client.subscribe('orders', 'c', 100)
  return (await client.take(depth)).map(({ text }) => text)
}

void test('a check neither reports nor counts padding, but reports other bytes in it', async (t) => {
  const { dataPath, bytes } = await paddedDataPath(t)
  const report = await checkDataPath(dataPath)
  assert.deepEqual([report.findings, report.messages, report.bytes], [[], 2, bytes])
  overwrite(dataPath, Buffer.alloc(1), bytes + 5_000)
  const { findings } = await checkDataPath(dataPath)
  assert.match(findings.map(({ text }) => text).join(), /contain no valid batch/)
})

const changes: Record<string, (dataPath: string, bytes: number) => void> = {
  overwritten: (dataPath, bytes) => overwrite(dataPath, Buffer.from('later'), bytes + 100),
  removed: (dataPath, bytes) => fs.truncateSync(path.join(dataPath, SEGMENT), bytes),
}
for (const [name, change] of Object.entries(changes)) {
  void test(`a backup is whole if the padding is ${name} while it is written`, async (t) => {
    const { dataPath, bytes } = await paddedDataPath(t)
    let backup: Buffer = Buffer.alloc(0)
    await backUp(dataPath, async (chunks) => {
      change(dataPath, bytes)
      backup = await collect(chunks)
    })
    const copy = await temporaryFolder(t)
    assert.deepEqual((await restoreBackup(sourceOf(backup), copy)).problems, [])
    const { findings } = await checkDataPath(copy)
    assert.deepEqual(
      findings.map(({ where }) => where),
      ['topics/.running'],
    )
    const bodies = await bodiesIn(t, await runNsqd(t, { dataPath: copy }))
    assert.deepEqual(bodies, ['first', LAST])
  })
}
