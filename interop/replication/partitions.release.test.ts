// The catalog and partitioned topics as operators use them: three nsqd on real NATS servers, through `Admin` and HTTP.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Admin } from '@tsq/admin/api'
import { Nsqd } from '@tsq/nsqd'
import { Client, type Frame, NatsCluster, TempFolder, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 60_000, everyMs: 50 }
const INVOICES = { partitions: 3, order_by: 'json:/customer', dedupe_by: 'json:/id' }

const invoice = (id: number, more = {}) => JSON.stringify({ id, customer: `c${id % 7}`, ...more })

test('the catalog and partitioned topics', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  using folder = new TempFolder('partitions')
  const nodes = new Map<number, Nsqd>()
  const clients: Client[] = []
  await using _ = {
    async [Symbol.asyncDispose]() {
      for (const client of clients) client.close()
      await Promise.all([...nodes.values()].map((node) => node.close()))
    },
  }

  async function start(nodeId: number) {
    const node = await Nsqd.start({
      nodeId,
      dataPath:
        mkdirSync(folder.at(String(nodeId)), { recursive: true }) ?? folder.at(String(nodeId)),
      tcpAddress: '127.0.0.1:0',
      httpAddress: '127.0.0.1:0',
      broadcastAddress: '127.0.0.1',
      replicateTo: nats.urls.join(','),
      replicateAssumeSynced: true,
      // The others are local until they get partitions. A local topic with messages outlasts a deletion that its node has missed.
      replicatedTopics: 'gone,refunds,spacer',
      quorumTimeoutMs: 60_000,
    })
    nodes.set(nodeId, node)
    return node
  }

  async function stop(nodeId: number) {
    await nodes.get(nodeId)!.close()
    nodes.delete(nodeId)
  }

  async function withAdmin<T>(use: (admin: Admin) => Promise<T>, wholeCluster = true) {
    const nsqd = [...nodes.values()].map(({ httpAddress }) => httpAddress)
    using admin = new Admin({ nsqd, wholeCluster, requestTimeoutMs: 90_000 })
    return await use(admin)
  }

  async function http(nodeId: number, method: string, target: string, body?: string) {
    const url = `http://${nodes.get(nodeId)!.httpAddress}${target}`
    const response = await fetch(url, { method, body: body ?? null })
    return { status: response.status, text: await response.text() }
  }

  async function publish(nodeId: number, body: string, query = '') {
    const { status, text } = await http(nodeId, 'POST', `/pub?topic=invoices${query}`, body)
    assert.equal(status, 200, text)
    return text
  }

  async function settingOf(nodeId: number, topic: string, name: string) {
    const { text } = await http(nodeId, 'GET', `/topic/settings?topic=${topic}`)
    return JSON.parse(text).settings?.[name]
  }

  const setAttempts = (value: number | null) =>
    http(2, 'PUT', '/topic/settings?topic=orders', JSON.stringify({ max_attempts: value }))
  const attempts = () => Promise.all([1, 2].map((id) => settingOf(id, 'orders', 'max_attempts')))

  /** Connects to every node, and finishes what `isGood`. */
  async function consume(
    channel: string,
    isGood: (frame: Frame) => boolean = () => true,
    topic = 'invoices',
  ) {
    const got: Frame[] = []
    const own: Client[] = []
    for (const { tcpAddress } of nodes.values()) {
      const client = await Client.open(tcpAddress)
      own.push(client)
      client.onMessage = (message) => {
        got.push(message)
        client.command(isGood(message) ? `FIN ${message.id}` : `REQ ${message.id} 0`)
      }
      await client.subscribe(topic, channel, 100)
    }
    clients.push(...own)
    return { got, close: () => own.forEach((client) => client.close()) }
  }

  const backlog = (channel: string) =>
    withAdmin(async (admin) => {
      const found = (await admin.listChannels('invoices')).channels.find(
        (one) => one.name === channel,
      )!
      return found.depth + found.inFlight + found.deferred
    })
  const untilBacklog = (channel: string, count: number) =>
    until(`${channel} has ${count}`, async () => (await backlog(channel)) === count, WAIT)

  await Promise.all([start(1), start(2)])

  await t.test(
    'settings, channels and deletions reach a node that was down or is new',
    async () => {
      await withAdmin(async (admin) => {
        await admin.createChannel('orders', 'old')
        await admin.createChannel('gone', 'c')
      })
      await http(2, 'POST', '/pub?topic=gone', 'x')
      await stop(2)
      await withAdmin(async (admin) => {
        await admin.setTopicSettings('orders', { max_attempts: 3 })
        await admin.createChannel('orders', 'billing')
        await admin.pauseChannel('orders', 'billing')
        await admin.deleteChannel('orders', 'old')
        await admin.deleteTopic('gone')
      })
      await Promise.all([start(2), start(3)])
      for (const nodeId of [2, 3]) {
        const { broker } = nodes.get(nodeId)!
        assert.equal(await settingOf(nodeId, 'orders', 'max_attempts'), 3)
        const channels = [...broker.find('orders')!.channels.values()]
        assert.deepEqual(
          channels.map(({ name, isPaused }) => [name, isPaused]),
          [['billing', true]],
        )
        assert.equal(broker.find('gone'), undefined)
      }
    },
  )

  await t.test(
    "a node's own setting wins until it is removed or the cluster sets it again",
    async () => {
      await setAttempts(1)
      await withAdmin((admin) => admin.setTopicSettings('orders', { retain_for: '1h' }))
      assert.deepEqual(await attempts(), [3, 1])
      await setAttempts(null)
      assert.deepEqual(await attempts(), [3, 3])
      await setAttempts(1)
      await withAdmin((admin) => admin.setTopicSettings('orders', { max_attempts: 3 }))
      assert.deepEqual(await attempts(), [3, 3])
    },
  )

  await t.test("partitioning keeps earlier messages and every node's channels", async () => {
    await publish(2, invoice(1000))
    await http(2, 'POST', '/channel/create?topic=invoices&channel=billing')
    await http(1, 'POST', '/topic/create?topic=invoices')
    await http(1, 'POST', '/channel/create?topic=invoices&channel=audit')
    const { warnings } = await withAdmin((admin) =>
      admin.setTopicSettings('invoices', { ...INVOICES, retain_for: '1h' }),
    )
    assert.ok(warnings.join().includes(`1 earlier messages of ${nodes.get(2)!.httpAddress}`))
    const ids = []
    for (let i = 0; i < 21; i++) ids.push(await publish(1 + (i % 3), invoice(i), '&answer=id'))
    assert.equal(new Set(ids).size, 21)
    for (const nodeId of nodes.keys())
      assert.equal(await publish(nodeId, invoice(5), '&answer=id'), 'OK')
    assert.deepEqual([await backlog('billing'), await backlog('audit')], [22, 21])
    const { got, close } = await consume('billing')
    await untilBacklog('billing', 0)
    close()
    const fresh = got.filter(({ text }) => text !== invoice(1000))
    assert.deepEqual(fresh.map(({ id }) => id).toSorted(), ids.toSorted())
    assert.equal(got.length, 22)
  })

  await t.test('statistics and metrics name the leaders and their backlog', async () => {
    const { topics } = await withAdmin((admin) => admin.stats({ topic: 'invoices' }))
    const { partitions = [], messageCount } = topics[0]!
    const addresses = [...nodes.values()].map(({ httpAddress }) => httpAddress)
    assert.deepEqual(
      partitions.map(({ leader }) => addresses.includes(leader!)),
      [true, true, true],
    )
    assert.equal(
      partitions.reduce((sum, { depth }) => sum + depth!, 0),
      21,
    )
    assert.equal(messageCount, 22)
    const pages = await Promise.all([...nodes.keys()].map((id) => http(id, 'GET', '/metrics')))
    const led = pages.flatMap(({ text }) => text.match(/^nsqd_partition_leader\{.*\} 1$/gm) ?? [])
    assert.equal(led.length, 3)
  })

  await t.test(
    'routing settings are immutable, and one node cannot discard the topic',
    async () => {
      for (const change of [{ dedupe_count: 5_000 }, { order_by: 'key' }, { dedupe_by: null }]) {
        const refused = withAdmin((admin) => admin.setTopicSettings('invoices', change))
        await assert.rejects(refused, /is fixed at/)
      }
      const reorder = withAdmin((admin) =>
        admin.setChannelSettings('invoices', 'audit', { order_by: 'key' }),
      )
      await assert.rejects(reorder, /must use the topic's order_by/)
      await assert.rejects(
        withAdmin((admin) => admin.deleteTopic('invoices'), false),
        /whole-cluster/,
      )
    },
  )

  await t.test('empty, seek and a new channel in the past cover all partitions', async () => {
    assert.equal((await http(3, 'POST', '/channel/empty?topic=invoices&channel=audit')).status, 200)
    assert.equal(await backlog('audit'), 0)
    const sought = await withAdmin((admin) => admin.seek('invoices', 'audit', '1h'))
    assert.deepEqual([sought.messages, await backlog('audit')], [22, 22])
    const created = await withAdmin((admin) =>
      admin.createChannel('invoices', 'late', { from: 'beginning' }),
    )
    assert.deepEqual([created.messages, await backlog('late')], [22, 22])
    await withAdmin((admin) => admin.deleteChannel('invoices', 'late'))
  })

  await t.test('a seek to a message id counts what it skips in every partition', async () => {
    await setTimeout(2) // The other partitions move to its millisecond.
    const id = await publish(1, invoice(50), '&answer=id')
    for (const dryRun of [true, false]) {
      const { ok, absent, messages, skipped } = await withAdmin((admin) =>
        admin.seek('invoices', 'audit', id, { dryRun, keepUnread: false }),
      )
      assert.deepEqual([ok, absent, messages, skipped], [true, [], 1, 22])
    }
    assert.equal(await backlog('audit'), 1)
    const unknown = withAdmin((admin) => admin.seek('invoices', 'audit', '00000000000000ff'))
    await assert.rejects(unknown, /MESSAGE_NOT_FOUND/)
    await withAdmin((admin) => admin.emptyChannel('invoices', 'billing'))
  })

  await t.test('a count that lacks partitions says so', async () => {
    const [first] = (await withAdmin((admin) => admin.stats({ topic: 'invoices' }))).topics
    const other = [...nodes.values()].find(
      (one) => one.httpAddress !== first!.partitions![0]!.leader,
    )!
    using admin = new Admin({ nsqd: [other.httpAddress] })
    const results = [
      await admin.emptyChannel('invoices', 'audit', { dryRun: true }),
      await admin.seek('invoices', 'audit', 'end', { dryRun: true }),
    ]
    for (const { warnings } of results) assert.match(warnings.join(), /only [0-2] of 3 partitions/)
    const unseen = /[1-3] of 3 partitions were not searched/
    assert.match((await admin.listDeadLetters('invoices', 'audit')).warnings.join(), unseen)
    await assert.rejects(admin.cancel('invoices', '00000000000000ff'), {
      code: 'MESSAGE_NOT_FOUND',
    })
    using whole = new Admin({ nsqd: [other.httpAddress], wholeCluster: true })
    assert.deepEqual((await whole.listDeadLetters('invoices', 'audit')).warnings, [])
  })

  await t.test('dropping a dead letter by its id drops no other', async () => {
    const settings = { partitions: 1, max_attempts: 1 }
    await withAdmin(async (admin) => {
      await admin.setTopicSettings('refunds', settings)
      await admin.createChannel('refunds', 'c')
    })
    await http(1, 'POST', '/mpub?topic=refunds', 'good\nbad 1\nbad 2')
    const { close } = await consume('c', ({ text }) => text === 'good', 'refunds')
    const letters = () => withAdmin((admin) => admin.listDeadLetters('refunds', 'c'))
    await until('two have died', async () => (await letters()).count === 2, WAIT)
    close()
    const [, second] = (await letters()).nodes.flatMap((node) => node.letters)
    await withAdmin((admin) => admin.dropDeadLetters('refunds', 'c', { ids: [second!.id] }))
    assert.equal((await letters()).count, 1)
  })

  await t.test('a dead letter that outlives its topic returns into a new partition', async () => {
    await withAdmin(async (admin) => {
      await admin.deleteTopic('refunds')
      await admin.setTopicSettings('spacer', { partitions: 1 }) // Takes the freed shard.
      await admin.setTopicSettings('refunds', { partitions: 1 })
      await admin.createChannel('refunds', 'c')
      assert.equal((await admin.returnDeadLetters('refunds', 'c')).count, 1)
      const { topics } = await admin.stats({ topic: 'refunds' })
      assert.equal(topics[0]!.partitions![0]!.depth, 1)
    })
  })

  await t.test('a message of the largest size is forwarded whole', async () => {
    const { got, close } = await consume('billing')
    const padding = 'x'.repeat(1024 * 1024 - invoice(100, { padding: '' }).length)
    const bodies = [...nodes.keys()].map((nodeId) => invoice(100 + 7 * nodeId, { padding }))
    for (const nodeId of nodes.keys()) await publish(nodeId, bodies[nodeId - 1]!)
    await until('all arrive', () => got.length === 3, WAIT)
    close()
    assert.ok(got.every(({ text }, i) => text === bodies[i]))
  })

  await t.test('dead letters, history and duplicates move with their partition', async () => {
    await withAdmin((admin) => admin.setChannelSettings('invoices', 'billing', { max_attempts: 1 }))
    const failing = await consume('billing', () => false)
    for (let i = 200; i < 207; i++) await publish(1, invoice(i))
    await untilBacklog('billing', 0)
    failing.close()
    await stop(1)
    await stop(3)
    const letters = () => withAdmin((admin) => admin.listDeadLetters('invoices', 'billing'))
    assert.equal(await publish(2, invoice(200), '&answer=id'), 'OK')
    await until('node 2 has all letters', async () => (await letters()).count === 7, WAIT)
    await withAdmin((admin) => admin.returnDeadLetters('invoices', 'billing'))
    assert.deepEqual([(await letters()).count, await backlog('billing')], [0, 7])
    const replay = await withAdmin((admin) => admin.seek('invoices', 'billing', 'beginning'))
    assert.ok(replay.messages >= 22 + 3 + 7, String(replay.messages))
  })

  await t.test('publishes are forwarded over a direct connection', async () => {
    await start(3)
    let id = 1_000
    const isDirect = async () => {
      await http(3, 'POST', '/pub?topic=invoices', invoice(id++))
      const { text } = await http(3, 'GET', '/metrics')
      return /^nsqd_forwarded_batches_total\{path="direct"\} [1-9]/m.test(text)
    }
    await until('node 3 forwards directly', isDirect, WAIT)
    await stop(3)
  })

  await t.test('a deleted topic starts empty, also on a node that was down', async () => {
    await withAdmin((admin) => admin.deleteTopic('invoices'))
    await start(1)
    assert.equal(nodes.get(1)!.broker.find('invoices'), undefined)
    await withAdmin((admin) => admin.setTopicSettings('invoices', { ...INVOICES, partitions: 2 }))
    assert.notEqual(await publish(1, invoice(5), '&answer=id'), 'OK')
    const { topics } = await withAdmin((admin) => admin.stats({ topic: 'invoices' }))
    assert.deepEqual([topics[0]!.depth, topics[0]!.channels], [1, []])
  })
})
