// The queues of a process share their connections, and do not notice.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import type { Nsqd } from '@tsq/nsqd'
import { until } from '@tsq/testing'

import { Admin, Queue, type QueueOptions } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'

async function setUp(t: TestContext) {
  const queues: Queue[] = []
  t.after(() => Promise.all(queues.map((queue) => queue.close())))
  const nsqd = await startNsqd(t)
  const open = (name: string, options: QueueOptions = {}): Queue => {
    const queue = new Queue(name, { connection: nsqd.httpAddress, ...options })
    queues.push(queue)
    return queue
  }
  return { nsqd, open }
}

/** The TCP connections that have published, by their remote addresses. */
async function producersOf({ httpAddress }: Nsqd): Promise<string[]> {
  const response = await fetch(`http://${httpAddress}/stats?format=json`)
  const { producers } = (await response.json()) as { producers?: { remote_address: string }[] }
  return producers?.map((one) => one.remote_address) ?? []
}

test('queues with the same connection add through one socket, which the last of them closes', async (t) => {
  const { nsqd, open } = await setUp(t)
  const queues = ['a', 'b', 'c', 'a'].map((name) => open(name))
  for (const queue of queues) await queue.add(1)
  const shared = await producersOf(nsqd)
  assert.equal(shared.length, 1)

  const last = queues.pop()!
  const closing = Promise.all(queues.map((queue) => queue.close()))
  const [added] = await Promise.all([last.add(2), closing])
  assert.equal((await last.find(added.id))?.state, 'waiting')
  assert.deepEqual(await producersOf(nsqd), shared)
  await last.close()
  await until('the socket is closed', async () => (await producersOf(nsqd)).length === 0)
  assert.equal((await open('a').counts()).waiting, 3)
})

test('a queue with another secret has connections of its own', async (t) => {
  const { nsqd, open } = await setUp(t)
  for (const authSecret of ['one', 'two', 'one'])
    await open('mail', { connection: { address: nsqd.httpAddress, authSecret } }).add(1)
  assert.equal((await producersOf(nsqd)).length, 2)
})

test("a full queue's refusals neither fail nor repeat the adds of another", async (t) => {
  const { nsqd, open } = await setUp(t)
  const full = open('full', { settings: { max_depth: 1 } })
  const mail = open('mail')
  await full.add(0)
  await mail.ready()
  const numbers = Array.from({ length: 10 }, (_, i) => i)
  const adds = numbers.map((i) => [assert.rejects(full.add(i), /full/), mail.add(i)])
  await Promise.all(adds.flat())
  assert.deepEqual(
    (await mail.list()).jobs.map(({ data }) => data),
    numbers,
  )
  using admin = new Admin({ nsqd: nsqd.httpAddress })
  assert.equal((await admin.stats({ topic: 'mail' })).topics[0]!.messageCount, numbers.length)
})

test('a deleted queue is declared again, although another queue has used its connection', async (t) => {
  const { nsqd, open } = await setUp(t)
  const [mail, billing] = [open('mail', { attempts: 7 }), open('billing')]
  await mail.add(1)
  await billing.add(1)
  using admin = new Admin({ nsqd: nsqd.httpAddress })
  await admin.deleteTopic('mail')
  await Promise.all([mail.add(2), billing.add(2)])
  const { nodes } = await admin.channelSettings('mail', 'workers')
  assert.equal(nodes[0]!.settings['max_attempts'], '7')
  assert.deepEqual([(await mail.counts()).waiting, (await billing.counts()).waiting], [1, 2])
})
