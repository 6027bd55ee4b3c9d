// Figures that lack a node say so, for as long as it is away.

import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'

import { skipEach, startDaemon, until } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import { Admin, Queue } from 'tsq'

import { natsProgram } from '../replication/nats-program.ts'
import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser } from './browser.ts'
import { startCluster } from './cluster.ts'

/** Longer than nsqadmin can keep a node that discovery does not remember. */
const AWAY_MS = 65_000

const { it } = skipEach(browserMissing())

it('a stopped node is named on every page, until it is forgotten', async (t) => {
  const cluster = await startCluster([], true)
  t.after(() => cluster.close())
  const [running, stopped] = cluster.nsqds
  const { httpAddress: address } = stopped
  for (const nsqd of cluster.nsqds) await nsqd.createTopic('orders', 'billing')
  await stopped.createTopic('lonely', 'only')
  await using browser = await launchBrowser()
  const page = await browser.newPage({ reducedMotion: 'reduce' })
  const view = new AdminPage(page, cluster.admin.httpAddress)
  const notice = page.getByRole('region', { name: 'Missing nodes' })
  await view.open('/nodes')
  await page.getByRole('heading', { name: 'Nodes (2)' }).waitFor()
  await stopped.end('SIGTERM')
  const longAway = pause(AWAY_MS)
  await notice.getByText(`tsq forget ${address}`).waitFor()

  await view.open('/topics/orders?view=settings')
  await page.getByLabel('New value of max_attempts').fill('3')
  await view.button('Save 1 change').click()
  await page.locator('[data-status=partial]').getByText(address).waitFor()
  assert.match(await running.get('/topic/settings?topic=orders'), /"max_attempts":3/)
  await view.inspect('absent-settings')
  await view.open('/topics/orders?view=tail')
  await view.button('Start').click()
  await page.getByText('misses some nodes').waitFor()
  await until('a message is tailed', async () => {
    await running.publish('orders', 'seen')
    return (await page.getByText('seen').count()) > 0
  })
  await view.button('Stop').click()
  await page.getByText('stopped', { exact: true }).waitFor()
  assert.notEqual(await page.getByText('seen').count(), 0)

  await longAway
  for (const url of [
    '/',
    '/queues',
    '/topics',
    '/topics/orders/billing',
    '/schedules',
    '/counter',
  ]) {
    await view.open(url)
    await notice.getByText(`${address} is missing`).waitFor()
  }
  await view.open('/topics/lonely')
  await page.getByText('A missing node may have some').waitFor()
  await view.open('/lookup')
  await page.getByText('may also be on a missing node').waitFor()
  assert.equal(await view.button('Delete lonely').count(), 0)

  // An nsqadmin that has never seen the node knows of it too.
  const flags = [`--lookupd-http-address=${cluster.lookupd.httpAddress}`, '--sample-interval=1s']
  await using later = await startDaemon('nsqadmin', { flags })
  const laterView = new AdminPage(page, later.httpAddress)
  await laterView.open('/nodes')
  await page.getByRole('heading', { name: 'Nodes (1 of 2)' }).waitFor()
  await laterView.inspect('absent-nodes')
  await view.open('/nodes')
  await notice.waitFor()
  await cluster.lookupd.postOk(`/departed/forget?node=${address}`)
  await notice.waitFor({ state: 'detached' })
})

it('during a failover, a partitioned queue shows no count as final that is not', async () => {
  await using cluster = await ReplicatedCluster.start({ natsServer: await natsProgram() })
  const connection = cluster.lookupd.httpAddress
  {
    await using queue = new Queue('mail', { connection, attempts: 1 })
    queue.on('failed', () => {}).on('error', () => {})
    queue.work(({ id }) => assert.fail(`no mailbox for ${id}`))
    await queue.addBulk(Array.from({ length: 40 }, (_, i) => ({ id: `m${i}`, data: i })))
    await until('all are dead', async () => (await queue.counts()).dead === 40)
  }
  const flags = [`--lookupd-http-address=${connection}`, '--sample-interval=1s']
  await using site = await startDaemon('nsqadmin', { flags })
  await using browser = await launchBrowser()
  const page = await browser.newPage({ reducedMotion: 'reduce' })
  const view = new AdminPage(page, site.httpAddress)
  await view.openQueue('mail', '?view=dead')
  await view.button('Retry all 40').waitFor()

  const [leader] = await cluster.leaders('mail')
  await leader!.end('SIGKILL')
  await view.openQueue('mail', '?view=dead')
  const dead = page.getByRole('link', { name: /^Dead / })
  await until(
    'the count is whole again',
    async () => {
      const text = (await dead.innerText()).replace(/\s+/, ' ')
      assert.match(text, /^Dead (\?|≥ \d+|40)$/)
      assert.equal(await page.getByText('No dead jobs').count(), 0)
      return text === 'Dead 40'
    },
    { timeoutMs: 120_000, everyMs: 100 },
  )
  await page.getByRole('button', { name: /^Retry (≥ )?40: / }).click()
  await view.dialog().getByText('Retries 40 dead jobs').waitFor()
  await view.button('Retry').click()
  await view.dialog().getByText('Retried 40 dead jobs').waitFor()
  using admin = new Admin({ lookupd: connection })
  const { waiting, dead: left } = await admin.countMessages('mail', 'workers')
  assert.deepEqual([waiting, left], [40, 0])
})
