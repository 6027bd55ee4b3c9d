// A message that keeps failing is found, inspected, and redelivered after a fix.

import assert from 'node:assert/strict'
import { describe } from 'node:test'

import { Consumer } from '@tsq/client'
import { skipEach, until } from '@tsq/testing'
import type { Browser, Locator, Page } from 'playwright-core'

import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'

const ORDERS = ['c7', 'c7', 'c8', 'c9'].map((customer, i) => JSON.stringify({ order: i, customer }))

const { after, before, it } = skipEach(browserMissing())

describe('dead letters in a browser', () => {
  let cluster: Cluster
  let browser: Browser
  let page: Page
  let errors: string[]
  let view: AdminPage
  let consumer: Consumer
  let isRepaired = false
  const delivered: string[] = []

  const letter = (text: string): Locator => page.getByRole('listitem').filter({ hasText: text })

  before(async () => {
    cluster = await startCluster()
    for (const node of cluster.nsqds) {
      await node.postOk('/topic/create?topic=orders')
      await node.postOk('/channel/create?topic=orders&channel=billing')
    }
    consumer = new Consumer({
      topic: 'orders',
      channel: 'billing',
      nsqd: cluster.nsqds.map(({ tcpAddress }) => tcpAddress),
      clientId: 'worker-3',
      requeueDelayMs: 0,
      maxBackoffMs: 0,
    })
    consumer.on('handlerError', () => undefined)
    consumer.run((message) => {
      if (!isRepaired) throw new Error('no such customer')
      delivered.push(message.body.toString())
    })
    browser = await launchBrowser()
    page = await browser.newPage({ reducedMotion: 'reduce' })
    page.setDefaultTimeout(20_000)
    errors = watchErrors(page)
    view = new AdminPage(page, cluster.admin.httpAddress)
  })

  after(async () => {
    await consumer?.close()
    await browser?.close()
    await cluster?.close()
  })

  it('appear once a message has used up its attempts', async () => {
    await view.open('/topics/orders/billing?view=dead')
    await page.getByText('No dead letters.').waitFor()
    await page.getByRole('link', { name: 'Settings' }).last().click()
    await page.getByLabel('New value of order_by').fill('json:/customer')
    await page.getByLabel('New value of max_attempts').fill('2')
    await view.button('Save 2 changes').click()
    await page.getByText('Saved order_by').waitFor()
    for (const [i, order] of ORDERS.entries()) {
      await cluster.nsqds[i % 2]!.postOk('/pub?topic=orders&key=k1', order)
    }
    await page.getByRole('link', { name: 'Dead letters (4)' }).waitFor()
  })

  it("are counted on the topic's page, beside each channel's filter", async () => {
    const filter = 'json:/customer not in "<b>x y</b>"'
    for (const { httpAddress } of cluster.nsqds) {
      const url = `http://${httpAddress}/topic/settings?topic=orders&channel=billing`
      assert.equal(
        (await fetch(url, { method: 'PUT', body: JSON.stringify({ filter }) })).status,
        200,
      )
    }
    await view.open('/topics/orders')
    const row = page.getByRole('row').filter({ hasText: filter })
    await row.getByRole('link', { name: '4', exact: true }).click()
    await page.getByText('4 dead letters').waitFor()
  })

  it('are announced on the first page', async () => {
    await view.open('/')
    const warning = page.getByText('channel billing of orders has 4 dead letters')
    await warning.getByRole('link', { name: 'View', exact: true }).click()
    await page.getByText('4 dead letters').waitFor()
  })

  it('show why they failed', async () => {
    await letter('"order":2').getByText('requeued').click()
    await page
      .getByText(/Its consumer worker-3 \(.*\) requeued it at delivery 2, the last/)
      .waitFor()
    await letter('"order": 2').getByText('##dead_from').waitFor()
    await letter('"order": 2').getByText('orders/billing').waitFor()
    await view.inspect('dead-letters')
  })

  it('are returned with one click, and delivered', async () => {
    isRepaired = true
    await letter('"order":2').getByRole('button', { name: 'Return' }).click()
    await page.getByText('Returned 1 dead letter of').waitFor()
    await until('it is delivered', () => delivered.length === 1)
    assert.deepEqual(delivered, [ORDERS[2]])
    await page.getByText('3 dead letters').waitFor()
  })

  it('are selected by content, and dropped after a confirmation', async () => {
    await page.getByLabel('Value in the body').fill('json:/customer=c7')
    await view.button('Filter').click()
    await page.getByText('2 dead letters').waitFor()
    await letter('"order":1').getByRole('checkbox').check()
    await view.button('Drop 1 selected').click()
    await view.dialog().getByRole('button', { name: 'Cancel' }).click()
    await page.getByText('2 dead letters').waitFor()
    assert.equal(await letter('"order":1').getByRole('button', { name: 'Drop' }).count(), 0)
    await letter('"order":1').getByText('requeued').click()
    await letter('"order":1').getByRole('button', { name: 'Drop' }).click()
    await view.inspect('drop-dialog')
    await view.confirm('Drop')
    await page.getByText('1 dead letter', { exact: true }).waitFor()
    await view.button('Return all 1').click()
    await until('the other one is delivered', () => delivered.length === 2)
    assert.equal(delivered[1], ORDERS[0])
    await page.getByText('No dead letter matches the filter.').waitFor()
    await page.getByLabel('Value in the body').fill('customer=c7')
    await view.button('Filter').click()
    await page.getByText('such as json:/customer=…').waitFor()
  })

  it('are all dropped only after typing the name', async () => {
    await view.open('/topics/orders/billing?view=dead')
    await view.button('Drop all 1').click()
    await page.getByLabel('Type billing to confirm').fill('billing')
    await view.confirm('Drop all')
    await page.getByText('No dead letters.').waitFor()
    assert.equal(delivered.length, 2)
  })

  it('actions are recorded in the audit log', async () => {
    await view.open('/audit')
    await page.getByRole('row', { name: /drop_dead .* all/ }).waitFor()
    await page.getByRole('row', { name: /return_dead .* json:\/customer=c7/ }).waitFor()
  })

  it('cause no browser errors', () => {
    assert.deepEqual(errors, [])
  })
})
