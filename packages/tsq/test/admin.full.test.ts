import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, test, type TestContext } from 'node:test'

import { Nsqadmin } from '@tsq/nsqadmin'
import { withHeaders } from '@tsq/protocol'
import { TempFolder, until } from '@tsq/testing'

import {
  Admin,
  AdminError,
  Consumer,
  type EmbeddedBroker,
  openBroker,
  Producer,
} from '../src/index.ts'
import { startNsqd } from './support/tsq.ts'

type Target = string | EmbeddedBroker

async function cluster(t: TestContext, nodeId?: number) {
  const nsqds = [await startNsqd(t, nodeId), await startNsqd(t, nodeId)]
  const addresses = nsqds.map(({ httpAddress }) => httpAddress)
  const admin = new Admin({ nsqd: addresses })
  t.after(() => admin.close())
  return { admin, nsqds, addresses, targets: nsqds.map(({ tcpAddress }): Target => tcpAddress) }
}

async function embedded(t: TestContext) {
  const broker = await openBroker({ inMemory: true })
  t.after(() => broker.close())
  return { admin: new Admin({ nsqd: broker }), broker, targets: [broker] }
}

/** Publishes six messages to `orders`, spread over the targets. */
async function publish(targets: readonly Target[]): Promise<void> {
  for (let id = 0; id < 6; id++) {
    await using producer = new Producer({ nsqd: targets[id % targets.length]! })
    await producer.publish('orders', JSON.stringify({ id }))
  }
}

async function deadLetter(admin: Admin, targets: readonly Target[], count: number): Promise<void> {
  await admin.setChannelSettings('orders', 'billing', { max_attempts: 1 })
  const consumers = targets.map(
    (nsqd) => new Consumer({ nsqd, topic: 'orders', channel: 'billing' }),
  )
  consumers.forEach((one) => one.run((message) => message.requeue(0, { backoff: false })))
  await until(
    'all are dead letters',
    async () => (await admin.listDeadLetters('orders', 'billing')).count === count,
  )
  await Promise.all(consumers.map((one) => one.close()))
}

async function depths(admin: Admin): Promise<Record<string, number>> {
  const { channels } = await admin.listChannels('orders')
  return Object.fromEntries(channels.map(({ name, depth }) => [name, depth]))
}

// Concurrent, because each waits for checkpoints.
describe('Admin', { concurrency: true }, () => {
  for (const open of [cluster, embedded]) {
    test(`${open.name}: topics and channels are managed, and dry runs change nothing`, async (t) => {
      const { admin, targets } = await open(t)
      await assert.rejects(admin.pauseTopic('orders'), { code: 'TOPIC_NOT_FOUND' })
      await admin.createChannel('orders', 'billing')
      await admin.setTopicSettings('orders', { retain_for: '1d' })
      assert.equal((await admin.topicSettings('orders')).nodes[0]?.own['retain_for'], '1d')
      await assert.rejects(admin.setTopicSettings('orders', { rate: 'fast' }), {
        code: 'INVALID_ARGUMENT',
      })
      await assert.rejects(admin.emptyChannel('orders', 'nope'), { code: 'CHANNEL_NOT_FOUND' })
      await publish(targets)
      await admin.createChannel('orders', 'test')
      const dryRun = true
      const { from } = await admin.createChannel('orders', 'new', { from: 'beginning', dryRun })
      await assert.rejects(admin.copyChannel('orders', 'test', 'billing'), {
        code: 'CHANNEL_EXISTS',
      })
      assert.equal(
        (await admin.copyChannel('orders', 'test', 'billing', { force: true, dryRun })).skipped,
        6,
      )
      assert.equal((await admin.seek('orders', 'billing', 'end', { dryRun })).skipped, 6)
      assert.equal((await admin.seek('orders', 'billing', 'end', { keepUnread: true })).messages, 6)
      assert.equal((await admin.deleteTopic('orders', { dryRun })).messages, 6)
      assert.deepEqual((await admin.cancel('orders', from!, { dryRun })).cancelled, ['billing'])
      assert.deepEqual(await depths(admin), { billing: 6, test: 0 })

      await admin.cancel('orders', from!)
      await admin.copyChannel('orders', 'billing', 'copy')
      await admin.seek('orders', 'test', new Date(0))
      assert.equal((await admin.emptyChannel('orders', 'billing')).messages, 5)
      assert.deepEqual(await depths(admin), { billing: 0, copy: 5, test: 5 })
      await admin.pauseChannel('orders', 'copy')
      assert.equal(
        (await admin.stats({ topic: 'orders', channel: 'copy' })).topics[0]?.channels[0]?.paused,
        true,
      )
      await admin.deleteTopic('orders')
      assert.deepEqual((await admin.listTopics()).topics, [])
    })

    test(`${open.name}: a limit on dead letters holds in total, and a bad selector is refused`, async (t) => {
      const { admin, targets } = await open(t)
      await admin.createChannel('orders', 'billing')
      await publish(targets)
      await deadLetter(admin, targets, 6)
      const wrong = [
        { ids: [] },
        { ids: undefined },
        { publishId: undefined, limit: 100 },
        { where: undefined, why: undefined },
        { ids: [''] },
        { where: '' },
        { where: 'id=1' },
        { limit: 0 },
        { limit: Number.NaN },
        { dryrun: true },
        1,
      ]
      for (const options of wrong) {
        for (const method of ['dropDeadLetters', 'returnDeadLetters'] as const)
          await assert.rejects(admin[method]('orders', 'billing', options as never), {
            code: 'INVALID_ARGUMENT',
          })
      }
      await assert.rejects(admin.deleteChannel('orders', undefined as never), {
        code: 'INVALID_ARGUMENT',
      })
      assert.equal(
        (
          await admin.returnDeadLetters('orders', 'billing', {
            ids: undefined,
            where: 'json:/id=3',
          })
        ).count,
        1,
      )
      for (const dryRun of [true, false]) {
        const { count, left } = await admin.dropDeadLetters('orders', 'billing', {
          limit: 4,
          dryRun,
        })
        assert.deepEqual([count, left], [4, 1])
      }
      assert.equal((await admin.listDeadLetters('orders', 'billing')).letters.length, 1)
      assert.deepEqual(await depths(admin), { billing: 1 })
    })
  }
})

test('an id that two nodes have issued is refused', async (t) => {
  // With one node id and one starting epoch, which is random, the nodes issue the same ids.
  const random = t.mock.method(Math, 'random', () => 0.5)
  const { admin, targets } = await cluster(t, 7)
  random.mock.restore()
  await admin.createChannel('orders', 'billing')
  await publish(targets)
  const { from } = await admin.seek('orders', 'billing', 'beginning', { dryRun: true })
  await assert.rejects(admin.cancel('orders', from!), { code: 'AMBIGUOUS_ID' })
  await assert.rejects(admin.seek('orders', 'billing', from!), { code: 'AMBIGUOUS_ID' })
  await assert.rejects(admin.createChannel('orders', 'new', { from: from! }), {
    code: 'AMBIGUOUS_ID',
  })
  await deadLetter(admin, targets, 6)
  await assert.rejects(admin.dropDeadLetters('orders', 'billing', { ids: [from!] }), {
    code: 'AMBIGUOUS_ID',
  })
  const { count, warnings } = await admin.dropDeadLetters('orders', 'billing', {
    ids: ['f'.repeat(16)],
  })
  assert.deepEqual([count, warnings], [0, ['no dead letter matches id ffffffffffffffff']])
})

test('a missed node rejects the call and is named', async (t) => {
  const { admin, nsqds, addresses } = await cluster(t)
  await admin.createTopic('orders')
  await nsqds[1]!.close()
  const error = await admin.pauseTopic('orders').catch((thrown: unknown) => thrown)
  assert.ok(error instanceof AdminError)
  const { nodes, failed } = error.result!
  assert.deepEqual(
    [error.code, nodes, failed.map(({ node, code }) => [node, code])],
    ['INCOMPLETE', [{ node: addresses[0] }], [[addresses[1], 'UNREACHABLE']]],
  )
})

test("durations follow the in-memory broker's clock", async (t) => {
  const { admin, broker, targets } = await embedded(t)
  await admin.createChannel('orders', 'billing')
  await publish(targets)
  await broker.advance(120_000)
  await publish(targets)
  const { messages, skipped } = await admin.seek('orders', 'billing', '1min', { keepUnread: false })
  assert.deepEqual([messages, skipped], [6, 6])
})

test('a script stays alive while its embedded Admin waits for a checkpoint', () => {
  using folder = new TempFolder('admin')
  const script = `
    const { Admin, openBroker, Producer } = await import('${import.meta.resolve('../src/index.js')}')
    const nsqd = await openBroker({ dataPath: process.argv[1] })
    const producer = new Producer({ nsqd })
    await producer.publish('orders', 'x')
    await producer.close()
    const admin = new Admin({ nsqd })
    const { from } = await admin.createChannel('orders', 'billing', { from: 'beginning' })
    console.log((await admin.cancel('orders', from)).cancelled.join())
    await nsqd.close()`
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script, folder.path])
  assert.equal(String(output), 'billing\n')
})

test("nsqadmin's API honours or refuses selectors, and rounds no header", async (t) => {
  const { admin, nsqds, addresses, targets } = await cluster(t)
  await using web = await Nsqadmin.start({
    httpAddress: '127.0.0.1:0',
    nsqdHttpAddresses: addresses,
  })
  const send = async (method: string, target: string, body?: object): Promise<string> => {
    const init = { method, body: body === undefined ? null : JSON.stringify(body) }
    return (await fetch(`http://${web.httpAddress}/api/${target}`, init)).text()
  }
  await admin.createChannel('orders', 'billing')
  await publish(targets)
  const header = '"order":9007199254740993'
  const message = withHeaders(Buffer.from(`{${header}}`), Buffer.from('x'))
  nsqds[0]!.broker.find('orders')!.intake.publishFor('billing' as never, message, true)
  const billing = { topic: 'orders', channel: 'billing' }
  const query = 'topic=orders&channel=billing'
  const refused: [string, string, object?][] = [
    ['DELETE', 'topics/orders?channel=billing'],
    ['DELETE', 'topics/orders/billing', { node: addresses[0] }],
    ['POST', 'topics/orders/billing', { action: 'empty', dry_run: true }],
    ['POST', 'bulk', { action: 'delete', targets: [{ topic: 'orders', chanel: 'billing' }] }],
    ['POST', 'seek?dry_run=true', { ...billing, to: 'end' }],
    ['POST', 'dead', { ...billing, action: 'drop', id: '0140010000000007' }],
    ['POST', 'dead', { ...billing, action: 'drop', where: '' }],
    ['PUT', 'settings?topic=orders&channel=', { ttl: '1s' }],
  ]
  for (const request of refused)
    assert.match(await send(...request), /^\{"message":"(UNSUPPORTED_ARG|INVALID_)/, request[1])
  assert.match(await send('POST', 'seek', { ...billing, to: 'end', dry_run: true }), /"skipped":4/)
  assert.ok((await send('GET', `peek?${query}`)).includes(header))
  await deadLetter(admin, targets, 7)
  assert.ok((await send('GET', `dead?${query}`)).includes(header))
  assert.equal(
    JSON.parse(await send('POST', 'dead', { ...billing, action: 'drop', limit: 1 })).left,
    6,
  )
  const changed = JSON.parse(await send('PUT', `settings?${query}`, { alert_after: 3600 }))
  assert.equal(changed.message, '')
  assert.match(changed.warnings.join(), /3\.6 ?s/)
})
