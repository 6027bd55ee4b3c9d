// Effective settings, their sources, and replay in the web UI.

import assert from 'node:assert/strict'
import { describe } from 'node:test'

import { type DaemonProcess, skipEach, startDaemon, until } from '@tsq/testing'
import type { Browser, Locator, Page } from 'playwright-core'

import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { startStubNsqd } from './stub-nsqd.ts'

function startAdmin(...nsqds: readonly string[]): Promise<DaemonProcess> {
  const flags = nsqds.map((address) => `--nsqd-http-address=${address}`)
  return startDaemon('nsqadmin', { flags })
}

const { after, before, it } = skipEach(browserMissing())

describe('settings and replay in a browser', () => {
  let cluster: Cluster
  let browser: Browser
  let page: Page
  let errors: string[]
  let view: AdminPage

  const setting = (name: string): Locator =>
    page.getByRole('listitem').filter({ has: page.getByText(name, { exact: true }) })
  const depth = async (channel: string): Promise<number> => {
    let sum = 0
    for (const node of cluster.nsqds) {
      const response = await fetch(
        `http://${node.httpAddress}/stats?format=json&channel=${channel}`,
      )
      const { topics } = (await response.json()) as {
        topics: { channels: { depth: number }[] }[]
      }
      for (const { channels } of topics) for (const one of channels) sum += one.depth
    }
    return sum
  }

  before(async () => {
    cluster = await startCluster()
    for (const node of cluster.nsqds) {
      await node.postOk('/topic/create?topic=orders')
      await node.postOk('/channel/create?topic=orders&channel=billing')
      await node.postOk('/mpub?topic=orders', 'one\ntwo\nthree')
    }
    browser = await launchBrowser()
    page = await browser.newPage({ reducedMotion: 'reduce' })
    page.setDefaultTimeout(20_000)
    errors = watchErrors(page)
    view = new AdminPage(page, cluster.admin.httpAddress)
  })

  after(async () => {
    await browser?.close()
    await cluster?.close()
  })

  it('asks before a filter skips waiting messages', async () => {
    for (const node of cluster.nsqds) {
      await node.postOk('/topic/create?topic=shop')
      await node.postOk('/channel/create?topic=shop&channel=mail')
      await node.postOk('/mpub?topic=shop', '{"type":"a"}\n{"type":"b"}')
    }
    const count = cluster.nsqds.length
    await view.open('/topics/shop/mail?view=settings')
    await page.getByLabel('New value of filter').fill('json:/type in a')
    await view.button('Save 1 change').click()
    await page.getByText(`skips ${count} of ${2 * count} unfinished messages`).waitFor()
    assert.equal(await depth('mail'), 2 * count)
    await view.button('Save and discard').click()
    await until('the others are skipped', async () => (await depth('mail')) === count)
  })

  it('says what several partitions make final before it saves them', async () => {
    await view.open('/topics/orders?view=settings')
    await page.getByLabel('New value of partitions').fill('3')
    await page.getByLabel('New value of order_by').fill('json:/customer')
    await view.button('Save 2 changes').click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText(/order_by=json:\/customer, dedupe_by=id .* become final/).waitFor()
    await dialog.getByRole('button', { name: 'Cancel' }).click()
    await view.button('Undo').click()
  })

  it('changes settings on every node, and reports invalid ones', async () => {
    await view.open('/topics/orders')
    await page.getByRole('link', { name: 'Settings' }).click()
    await setting('max_attempts').getByText('default').waitFor()
    await page.getByLabel('New value of max_attempts').fill('many')
    await view.button('Save 1 change').click()
    const refusal = page.getByText('max_attempts="many": must be an integer from 1 to 65535')
    await until('the refusal is inside the window', async () => {
      const box = await refusal.boundingBox()
      return box !== null && box.y >= 0 && box.y + box.height <= page.viewportSize()!.height + 1
    })
    await page.getByLabel('New value of max_attempts').fill('2')
    await page.getByLabel('New value of when_full').selectOption('drop_oldest')
    await page.getByText('tsq topic set orders max_attempts=2 when_full=drop_oldest').waitFor()
    await view.inspect('settings')
    await view.button('Save 2 changes').click()
    await setting('max_attempts').getByText('set here').waitFor()
    for (const node of cluster.nsqds) {
      const response = await fetch(`http://${node.httpAddress}/topic/settings?topic=orders`)
      const { own } = (await response.json()) as { own: object }
      assert.deepEqual(own, { max_attempts: 2, when_full: 'drop_oldest' })
    }
    await view.open('/audit')
    await page.getByText('max_attempts=2 when_full=drop_oldest').waitFor()
  })

  it('shows the source of a channel setting, and which nodes differ', async () => {
    const [first] = cluster.nsqds
    const url = `http://${first.httpAddress}/topic/settings?topic=orders&channel=billing`
    const { status } = await fetch(url, { method: 'PUT', body: '{"max_attempts":7}' })
    assert.equal(status, 200)
    await view.open('/topics/orders/billing?view=settings')
    const attempts = setting('max_attempts')
    await attempts.getByText('the topic').waitFor()
    await attempts.getByText(`only on ${first.httpAddress}`).waitFor()
    await view.shoot('nodes-differ')
    await view.button('Reset max_attempts').click()
    await view.button('Save 1 change').click()
    await attempts.getByText('only on').first().waitFor({ state: 'detached' })
    assert.equal(await attempts.getByText('the topic').count(), 1)
  })

  it('creates a channel that starts two hours ago', async () => {
    await view.open('/topics/orders?view=new-channel')
    await page.getByLabel('Name of the channel').fill('reports')
    await page.getByLabel('How long ago').fill('2h')
    await view.button('Create channel with 6 messages').waitFor()
    await view.inspect('new-channel')
    await view.button('Create channel with 6 messages').click()
    await page.getByText('Created channel orders/reports, with 6 messages to deliver').waitFor()
    assert.equal(await depth('reports'), 6)
    await page.getByRole('link', { name: 'To reports' }).click()
    await page.getByRole('heading', { name: 'reports', level: 1 }).waitFor()
  })

  it('replays messages', async () => {
    for (const node of cluster.nsqds) {
      await node.postOk('/channel/empty?topic=orders&channel=reports')
    }
    assert.equal(await depth('reports'), 0)
    await view.open('/topics/orders/reports?view=replay')
    await view.button('Oldest message').click()
    await view.button('Replay 6 messages').waitFor()
    await page.getByText('tsq channel seek orders reports beginning').waitFor()
    await view.inspect('replay')
    await view.button('Replay 6 messages').click()
    await page.getByText('with 6 messages to deliver').waitFor()
    await until('they wait again', async () => (await depth('reports')) === 6)
  })

  it('keeps older unread messages unless skipping is chosen', async () => {
    await view.open('/topics/orders/reports?view=replay')
    await page.getByLabel('How long ago').fill('1ms')
    await view.button('Replay 0 messages').click()
    await page.getByText('with 6 messages to deliver').waitFor()
    assert.equal(await depth('reports'), 6)
    await page.getByLabel('Skip 6 older unread messages').check()
    await page.getByText('6 unread messages before this position will be discarded').waitFor()
    await view.inspect('replay-skip')
    await view.button('Replay 0 messages').click()
    await page.getByText('Skipped 6 unread messages').waitFor()
    assert.equal(await depth('reports'), 0)
  })

  it("hides these features for NSQ's own nsqd", async () => {
    await using theirs = await startStubNsqd('localhost', 'orders')
    const link = page.getByRole('link', { name: 'Settings' })
    {
      await using admin = await startAdmin(theirs.address)
      await page.goto(`http://${admin.httpAddress}/topics/orders`)
      await page.getByRole('table').first().waitFor()
      assert.equal(await link.count(), 0)
      assert.equal(await page.getByRole('link', { name: 'New channel' }).count(), 0)
    }
    await using admin = await startAdmin(theirs.address, cluster.nsqds[0].httpAddress)
    await page.goto(`http://${admin.httpAddress}/topics/orders`)
    await link.click()
    await page.getByText(`Not on ${theirs.address}: NSQ's nsqd does not support this.`).waitFor()
    assert.equal(await page.getByText('only on').count(), 0)
  })

  it('causes no browser errors', () => {
    assert.deepEqual(errors, [])
  })
})
