import assert from 'node:assert/strict'
import { describe } from 'node:test'

import { skipEach } from '@tsq/testing'
import type { Browser, Page } from 'playwright-core'

import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'

const { after, before, it } = skipEach(browserMissing())

describe('publishing and cancelling in a browser', () => {
  let cluster: Cluster
  let browser: Browser
  let page: Page
  let errors: string[]
  let view: AdminPage

  before(async () => {
    cluster = await startCluster()
    for (const node of cluster.nsqds) {
      await node.postOk('/topic/create?topic=orders')
      await node.postOk('/channel/create?topic=orders&channel=billing')
      await node.postOk('/channel/create?topic=orders&channel=audit')
      await node.configureTopic('orders', { order_by: 'off' })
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

  it('names a malformed header and publishes nothing', async () => {
    await view.open('/topics/orders?view=publish')
    await page.getByLabel('Body').fill('reminder')
    await page.getByLabel('Headers').fill('tenant: a\nno colon')
    await page.getByText('Line 2 is not name: value').waitFor()
    assert.ok(await view.button('Publish').isDisabled())
    await page.getByLabel('Headers').fill('##ttl: soon')
    await view.button('Publish').click()
    await page.getByText('header ##ttl must be').waitFor()
  })

  it('stores the key and the headers', async () => {
    await page.getByLabel('Headers').fill('Tenant: Zoë <i>&</i> 日本\n\nsource=web: form')
    await page.getByLabel('Ordering key').fill('c7&ü')
    await page.getByLabel('Delay in seconds').fill('600')
    await page.getByRole('button', { name: 'Publish in' }).click()
    await page.getByText('header Tenant is stored as tenant').waitFor()
    await view.inspect('publish-headers')
    await view.open('/topics/orders/billing?view=messages&state=deferred')
    await page.getByText('reminder').click()
    const shown = await page.getByLabel('Headers').locator('dt, dd').allTextContents()
    assert.deepEqual(shown, ['tenant', 'Zoë <i>&</i> 日本', 'source', 'web: form', '##key', 'c7&ü'])
    await view.inspect('deferred')
  })

  it('cancels a deferred message in every channel, after a confirmation', async () => {
    const cancel = page.getByRole('listitem').getByRole('button', { name: 'Cancel' })
    await cancel.click()
    await view.button('Keep it').click()
    await cancel.click()
    await view.shoot('cancel')
    await view.confirm('Cancel message')
    await page.getByText('No such message.').waitFor()
    await view.open('/topics/orders/audit?view=messages&state=deferred')
    await page.getByText('No such message.').waitFor()
    await view.open('/audit')
    await page.getByRole('row', { name: /cancel_message/ }).waitFor()
    assert.deepEqual(errors, [])
  })
})
