// What an import records about NSQ's files, by which a later start tells whether NSQ has run again.

import assert from 'node:assert/strict'
import { cpSync, existsSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { TempFolder } from '@tsq/testing'

import { drain, startNsqd, THIS_CHECKOUT, tsq } from '../scenario.ts'

const QUEUE = 'orders:billing.diskqueue'

/** Writes the backlog of one channel as NSQ does. */
function writeNsqFiles(folder: string, bodies: readonly string[]): void {
  const records = bodies.map((body, i) => {
    const header = Buffer.alloc(30)
    header.writeInt32BE(26 + body.length)
    header.writeBigInt64BE(1_700_000_000_000_000_000n + BigInt(i), 4)
    header.write(String(i).padStart(16, '0'), 14)
    return Buffer.concat([header, Buffer.from(body)])
  })
  const data = Buffer.concat(records)
  const topics = [{ name: 'orders', channels: [{ name: 'billing' }] }]
  writeFileSync(path.join(folder, 'nsqd.dat'), JSON.stringify({ topics, version: '1.3.0' }))
  writeFileSync(path.join(folder, `${QUEUE}.000000.dat`), data)
  writeFileSync(path.join(folder, `${QUEUE}.meta.dat`), `${bodies.length}\n0,0\n0,${data.length}\n`)
}

export function writeImported(release: string, folder: string): void {
  writeNsqFiles(folder, ['one', 'two'])
  tsq(release, ['import', folder])
}

export async function checkImported(folder: string): Promise<void> {
  using changed = new TempFolder('compatibility')
  cpSync(folder, changed.path, { recursive: true })
  writeNsqFiles(changed.path, ['one', 'two', 'later'])
  await using repeated = await startNsqd(THIS_CHECKOUT, changed.path)
  assert.deepEqual(await drain(repeated, 'orders', 'billing'), ['one', 'two', 'later'])

  tsq(THIS_CHECKOUT, ['import', '--remove-old-files', folder])
  assert.equal(existsSync(path.join(folder, `${QUEUE}.000000.dat`)), false)
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  assert.deepEqual(await drain(nsqd, 'orders', 'billing'), ['one', 'two'])
}
