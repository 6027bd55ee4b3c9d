import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { replacing } from '@tsq/admin/changes'

import { startNsqd } from '../support/tsq.ts'
import { HASH, PASSWORD } from './stage.ts'

const user = (name: string, permissions: string[]) => ({
  name,
  password_hash: HASH,
  authorizations: [{ topic: 't', channels: ['.*'], permissions }],
})

void test('an operator who cannot read a job does not replace it', async (t) => {
  const { httpAddress } = await startNsqd(t, 1, {
    users: [user('owner', ['manage', 'publish', 'subscribe']), user('publisher', ['publish'])],
    httpAuth: true,
  })
  using owner = new Admin({ nsqd: httpAddress, authSecret: `owner:${PASSWORD}` })
  using publisher = new Admin({ nsqd: httpAddress, authSecret: `publisher:${PASSWORD}` })
  await owner.createChannel('t', 'c')
  await owner.setTopicSettings('t', { dedupe_by: 'id', track_ids: true })
  const { id } = await publisher.replace('t', 'a', 'old', { key: 'k', delayMs: 600_000 })
  await assert.rejects(
    replacing(publisher, { topic: 't', publishId: 'a', body: 'new' }, {}).apply(),
    /nothing was replaced, because the key, due time and options of a could not be read/,
  )
  assert.equal((await owner.findMessage('t', { publishId: 'a' })).id, id)
})
