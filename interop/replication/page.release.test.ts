// What an operator reads in nsqadmin when a topic's leader is lost with its disk. Nobody touches the page meanwhile.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Consumer } from '@tsq/client'
import { NatsCluster, type NsqdProcess, startDaemon, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { RunningLookupd } from '../daemons/nsqlookupd.ts'
import { helpers } from '../nsqadmin/helpers.ts'
import { prepareOrSkip } from '../skip.ts'
import { startReplicated } from './nodes.ts'

const LIMIT_MS = 60_000
const MESSAGES = 600
const DESKTOP = { width: 1360, height: 900 }

/** Starts one with messages on a host of its own, since the page names nodes by their hosts. */
async function startNode(
  nodeId: number,
  lookupd: RunningLookupd,
  nats: NatsCluster,
): Promise<NsqdProcess> {
  // The node that dies has its own host name, to tell it apart in the UI.
  const host = nodeId === 2 ? 'localhost' : '127.0.0.1'
  const node = await startReplicated(nodeId, lookupd, nats, [`--broadcast-address=${host}`])
  await node.postOk('/topic/create?topic=orders')
  await node.postOk('/channel/create?topic=orders&channel=billing')
  const bodies = Array.from({ length: MESSAGES }, (_, number) => `${number} of node ${nodeId}`)
  await node.postOk('/mpub?topic=orders', bodies.join('\n'))
  return node
}

test('the page shows the failover of a dead node until it completes', async (t) => {
  const { AdminPage, browserMissing, launchBrowser, watchErrors } = await helpers()
  const missing = browserMissing()
  if (missing !== false) return t.skip(missing)
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  await using lookupd = await RunningLookupd.start('ours')
  // As the only node, it becomes the leader.
  await using dying = await startNode(2, lookupd, nats)
  await using second = await startNode(3, lookupd, nats)
  await using third = await startNode(4, lookupd, nats)
  await using admin = await startDaemon('nsqadmin', {
    flags: [
      '--http-address=127.0.0.1:0',
      `--lookupd-http-address=127.0.0.1:${lookupd.httpPort}`,
      '--sample-interval=1s',
    ],
  })

  let mayFinish = false
  const received = new Set<string>()
  await using consumer = new Consumer({
    topic: 'orders',
    channel: 'billing',
    nsqd: [dying, second, third].map(({ tcpAddress }) => tcpAddress),
    maxInFlight: 30,
  })
  consumer.on('error', () => undefined)
  consumer.run(async ({ body }) => {
    await until('it may be finished', () => mayFinish, { timeoutMs: 3 * LIMIT_MS })
    received.add(body.toString())
  })

  const browser = await launchBrowser()
  try {
    const page = await browser.newPage({ viewport: DESKTOP, reducedMotion: 'reduce' })
    page.setDefaultTimeout(LIMIT_MS)
    const errors = watchErrors(page)
    const view = new AdminPage(page, admin.httpAddress)
    const reads = async (name: string, text: RegExp): Promise<void> => {
      await page.getByText(text).waitFor()
      await view.shoot(name)
    }
    await view.open('/')
    await page.getByLabel('Refresh').selectOption('1')
    await reads('well', /^orders$/)
    assert.equal(await page.getByText('localhost').count(), 0)

    await dying.lose()
    await reads('lost', /^localhost:\d+ is missing.*ECONNREFUSED/)
    await reads('absent', /^localhost:\d+ has been stopped or down for /)
    mayFinish = true
    await until('all are delivered', () => received.size === 3 * MESSAGES, {
      timeoutMs: 2 * LIMIT_MS,
    })
    await view.open('/topics/orders')
    const leader = page.getByRole('table', { name: 'Leader of this topic' })
    await leader.getByText(/^127\.0\.0\.1:\d+/).waitFor()
    await view.shoot('new-leader')
    assert.deepEqual(errors, [])
  } finally {
    mayFinish = true
    await browser.close()
  }
})
