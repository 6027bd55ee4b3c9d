import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { findFreePort, TempFolder, until } from '@tsq/testing'

import { Queue } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'

const LOCAL = {
  tcpAddress: '127.0.0.1:0',
  httpAddress: '127.0.0.1:0',
  broadcastAddress: '127.0.0.1',
}

test('a cancellation waits for a node that restarts, and one that stays away is named', async (t) => {
  const lookupd = await Nsqlookupd.start(LOCAL)
  t.after(() => lookupd.close())
  const connection = lookupd.httpAddress
  const untilListed = (count: number) =>
    until(`${count} nodes are listed`, async () => {
      const response = await fetch(`http://${connection}/lookup?topic=mail`)
      return ((await response.json()) as { producers?: unknown[] }).producers?.length === count
    })
  const discovery = { nsqlookupdTcpAddresses: [lookupd.tcpAddress] }
  const folder = new TempFolder('stopped-node')
  const httpAddress = `127.0.0.1:${await findFreePort()}`
  const options = { ...LOCAL, ...discovery, httpAddress, nodeId: 1, dataPath: folder.path }
  let owner = await Nsqd.start(options)
  t.after(() => owner.close().finally(() => folder[Symbol.dispose]()))
  const other = await startNsqd(t, 2, discovery)
  for (const [id, nsqd] of Object.entries({ owner, other })) {
    await using direct = new Queue('mail', { connection: nsqd.httpAddress })
    await direct.add('reminder', { id, delay: '1h' })
  }
  await untilListed(2)
  await owner.close()
  await untilListed(1)

  await using patient = new Queue('mail', { connection, timeoutMs: 120_000 })
  const cancelled = patient.cancel('owner')
  await using hasty = new Queue('mail', { connection, timeoutMs: 8_000 })
  const warnings: string[] = []
  hasty.on('warning', (text) => warnings.push(text))
  assert.equal((await hasty.list()).complete, false)
  assert.equal(await hasty.find('owner'), undefined)
  assert.equal((await hasty.counts()).delayed, 1)
  assert.equal(warnings.filter((text) => text.includes(`not reached: ${httpAddress}`)).length, 1)

  owner = await Nsqd.start(options)
  assert.equal(await cancelled, 'cancelled')
})
