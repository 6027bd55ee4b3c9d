import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Nsqadmin } from '@tsq/nsqadmin'

import { startNsqd } from '../support/tsq.ts'

test('a publish from the web UI is refused if its id belongs to other content', async (t) => {
  const nsqd = await startNsqd(t)
  await using web = await Nsqadmin.start({
    httpAddress: '127.0.0.1:0',
    nsqdHttpAddresses: [nsqd.httpAddress],
  })
  const publish = async (body: string, others = {}): Promise<string> => {
    const message = JSON.stringify({ topic: 't', body, headers: { '##id': 'a', ...others } })
    const url = `http://${web.httpAddress}/api/publish`
    const response = await fetch(url, { method: 'POST', body: message })
    return `${response.status} ${await response.text()}`
  }
  for (const _ of [1, 2]) assert.match(await publish('first'), /^200 /)
  assert.match(await publish('other'), /^409 .*ID_TAKEN.*##skip_if_taken/)
  assert.match(await publish('other', { '##skip_if_taken': 'true' }), /^200 /)
  assert.equal(nsqd.broker.find('t')!.stats().messageCount, 1)
})
