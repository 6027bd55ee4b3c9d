// What an operator reads in nsqadmin when a node is lost with its disk. Nobody touches the page meanwhile.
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

  // It finishes as many of the dead node's messages as the test allows, and all others once that is above zero.
  let allowed = 0
  const received = new Set<string>()
  await using consumer = new Consumer({
    topic: 'orders',
    channel: 'billing',
    nsqd: [dying, second, third].map(({ tcpAddress }) => tcpAddress),
    maxInFlight: 30,
  })
  consumer.on('error', () => undefined)
  consumer.run(async ({ body }) => {
    const text = body.toString()
    const number = text.endsWith('node 2') ? Number.parseInt(text) : 0
    const mayFinish = (): boolean => number < allowed
    await until('it may be finished', mayFinish, { timeoutMs: 3 * LIMIT_MS })
    received.add(text)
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
    await reads(
      'silent',
      /^localhost:\d+ has stopped sending heartbeats\. Unless it recovers, another node adopts its replicated messages/,
    )
    const taken =
      /^localhost:\d+ is down\. 127\.0\.0\.1:\d+ has adopted its replicated messages and is delivering them: /
    await reads('taken-over', new RegExp(`${taken.source}600 of 600 are left`))
    allowed = 200
    await reads('delivering', new RegExp(`${taken.source}400 of 600 are left`))
    allowed = MESSAGES
    await reads(
      'over',
      /127\.0\.0\.1:\d+ has delivered all 600 adopted messages of its replicated topics\. No action is needed/,
    )
    assert.equal(received.size, 3 * MESSAGES)

    await page.getByRole('link', { name: 'Nodes', exact: true }).click()
    await page.getByRole('heading', { name: 'Nodes (2)' }).waitFor()
    await reads('nodes', /No action is needed/)
    assert.deepEqual(errors, [])
  } finally {
    allowed = MESSAGES
    await browser.close()
  }
})
