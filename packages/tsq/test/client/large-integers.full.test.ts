// A 64-bit integer from another language keeps its digits in every way that a program reads it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'
import { z } from 'zod'

import { Producer } from '../../src/index.ts'
import { collect, setUp } from '../queue/set-up.ts'

const ID = 1_152_921_504_606_846_977n

test('a job has the exact integer, and can pass it on', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  await queue.ready()
  await using producer = new Producer({ nsqd: broker })
  await producer.publish('mail', `{"user": ${ID}}`, { id: 'a', headers: { tenant: ID } })
  const { data } = (await queue.find('a'))!
  assert.deepEqual([data, (await queue.list()).jobs[0]!.data], [{ user: ID }, { user: ID }])
  await queue.add(data)
  const seen: unknown[] = []
  queue.work((job) => seen.push([job.data, job.message.headers['tenant']]))
  await until('both have run', () => seen.length === 2)
  assert.deepEqual(seen, [
    [{ user: ID }, ID],
    [{ user: ID }, undefined],
  ])
})

test('a schema gets the exact integer, so one that wants a number refuses it', async (t) => {
  const { open } = await setUp(t)
  await assert.rejects(open({ schema: z.number() }).add(ID as never), { code: 'ERR_VALIDATION' })
  const queue = open({ schema: z.coerce.bigint() })
  const seen = collect(queue)
  await queue.addBulk([{ data: ID }, { data: 7 }])
  await until('both have run', () => seen.length === 2)
  assert.deepEqual(seen, [ID, 7n])
})
