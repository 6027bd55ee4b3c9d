// A job is added again while its earlier run is stopping, and then its node crashes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { STAGES, startJob } from './stages.ts'

for (const [name, Stage] of Object.entries(STAGES)) {
  for (const orderBy of ['key', 'off']) {
    for (const how of ['kill', 'power cut'] as const) {
      test(`${name}, order_by=${orderBy}: after a ${how}, the new job waits for the old run, and runs once`, async () => {
        const stage = await Stage.start(SEED, { order_by: orderBy })
        const { client } = stage
        const key = orderBy === 'key' ? '&key=k' : ''
        const token = await startJob(stage, '10m', key)
        await client.call({ op: 'cancel', id: 'a', running: true, token: 'once' })
        await client.must(`POST /pub?topic=q&id=a${key}`, { n: 2 })
        stage.crash(how)
        assert.deepEqual(await client.work('"early"'), [])
        assert.equal((await client.find('a'))!.body, '{"n":2}')
        await client.respond('requeue', token)
        assert.deepEqual([await client.work('"new"'), await client.work('"twice"')], [['a'], []])
        assert.equal(await client.answerOf(client.result('a')), '"new"')
      })
    }
  }
}
