// nsqadmin with logins and roles, and in read-only mode, in a browser.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe } from 'node:test'

import { type DaemonProcess, scriptOf, skipEach, startDaemon } from '@tsq/testing'
import type { Browser, Page } from 'playwright-core'

import { axeViolations, browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'

const NSQADMIN = scriptOf('nsqadmin')
const PASSWORD = 'correct horse'
const BASE_PATH = '/ops/nsq'

const { after, before, it } = skipEach(browserMissing())

describe('nsqadmin logins and roles', () => {
  let cluster: Cluster
  let readOnly: DaemonProcess
  let browser: Browser
  let page: Page
  let errors: string[]

  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const logIn = async (user: string, password: string): Promise<void> => {
    await page.getByLabel('User').fill(user)
    await page.getByLabel('Password').fill(password)
    await button('Log in').click()
  }
  /** A user who may act sees the buttons on the topic page. */
  const buttonsOfTopic = async (): Promise<string[]> => {
    await page.getByRole('heading', { name: 'orders', level: 1 }).waitFor()
    await page.getByRole('table').first().waitFor()
    const names = ['Pause Topic', 'Empty Topic', 'Delete Topic', '✘']
    const found: string[] = []
    for (const name of names) {
      const count = await page.locator('button', { hasText: name }).count()
      if (count > 0) found.push(name)
    }
    return found
  }

  before(async () => {
    const hash = execFileSync(process.execPath, [NSQADMIN, 'hash-password'], { input: PASSWORD })
    const users = ['viewer', 'operator', 'admin'].map(
      (role) => `--user=a-${role}:${role}:${hash.toString().trim()}`,
    )
    cluster = await startCluster([...users, `--base-path=${BASE_PATH}`])
    await cluster.nsqds[0].postOk('/pub?topic=orders', 'one')
    const flags = [`--lookupd-http-address=${cluster.lookupd.httpAddress}`, '--read-only']
    readOnly = await startDaemon('nsqadmin', { flags })
    browser = await launchBrowser()
    page = await browser.newPage()
    page.setDefaultTimeout(20_000)
    errors = watchErrors(page)
  })

  after(async () => {
    await browser?.close()
    await readOnly?.[Symbol.asyncDispose]()
    await cluster?.close()
  })

  it('asks for a login, and reports a wrong one', async () => {
    await page.goto(`http://${cluster.admin.httpAddress}${BASE_PATH}/topics/orders`)
    await page.getByLabel('Password').waitFor()
    assert.deepEqual(await axeViolations(page), [])
    await logIn('a-viewer', 'wrong')
    await page.getByRole('alert').getByText('The user or the password is wrong').waitFor()
    assert.equal(await page.getByText('orders').count(), 0)
  })

  it('shows each role what it may do, below the base path', async () => {
    const expected = {
      viewer: [],
      operator: ['Pause Topic', 'Empty Topic'],
      admin: ['Pause Topic', 'Empty Topic', 'Delete Topic', '✘'],
    }
    for (const [role, buttons] of Object.entries(expected)) {
      await logIn(`a-${role}`, PASSWORD)
      assert.deepEqual(await buttonsOfTopic(), buttons, role)
      const audit = page.getByRole('link', { name: 'Audit log' })
      assert.equal(await audit.count(), role === 'viewer' ? 0 : 1)
      const publish = page.getByRole('link', { name: 'Publish' })
      assert.equal(await publish.count(), role === 'viewer' ? 0 : 1)
      await page.getByRole('link', { name: 'Topics', exact: true }).first().click()
      await page.waitForURL(`**${BASE_PATH}/topics`)
      await page.getByRole('link', { name: 'orders' }).click()
      await page.waitForURL(`**${BASE_PATH}/topics/orders`)
      await button('Log out').click()
      await page.getByLabel('Password').waitFor()
    }
  })

  it('records the logged-in user of an action', async () => {
    await logIn('a-admin', PASSWORD)
    await button('Pause Topic').click()
    await page.getByRole('dialog').getByRole('button', { name: 'Pause' }).click()
    await page.getByText('Paused topic orders.').waitFor()
    await button('Close').click()
    await page.getByRole('link', { name: 'Audit log' }).click()
    await page.getByRole('row', { name: /a-admin .* pause_topic/ }).waitFor()
  })

  it('says that a logout has failed', async () => {
    await page.route('**/api/logout', (route) => route.abort(), { times: 1 })
    await button('Log out').click()
    await page.getByRole('heading', { name: 'You are still logged in' }).waitFor()
    await button('Close').click()
  })

  it('shows the next user nothing that an expired login has loaded', async () => {
    await page.goto(`http://${cluster.admin.httpAddress}${BASE_PATH}/audit`)
    await page.getByText('pause_topic').waitFor()
    await page.context().clearCookies()
    await logIn('a-viewer', PASSWORD)
    await page.getByRole('alert').waitFor()
    assert.doesNotMatch(await page.getByRole('main').innerText(), /pause_topic/)
  })

  it("follows the user in a proxy's header, and shows the next one nothing of the last", async () => {
    const flags = [`--lookupd-http-address=${cluster.lookupd.httpAddress}`, '--admin-user=ann']
    await using admin = await startDaemon('nsqadmin', { flags })
    await cluster.nsqds[0].postOk('/pub?topic=letters', 'private words')
    await using proxied = await browser.newPage({ extraHTTPHeaders: { 'X-Forwarded-User': 'ann' } })
    await proxied.goto(`http://${admin.httpAddress}/topics/letters?view=messages`)
    await proxied.getByText('private words').waitFor()
    await proxied.setExtraHTTPHeaders({ 'X-Forwarded-User': 'vic' })
    await proxied.getByText('vic', { exact: true }).waitFor()
    assert.doesNotMatch(await proxied.content(), /private words|Delete Topic/)
  })

  it('offers no actions in read-only mode', async () => {
    await page.goto(`http://${readOnly.httpAddress}/topics/orders`)
    await page.getByText('read only').waitFor()
    assert.deepEqual(await buttonsOfTopic(), [])
    await page.getByRole('link', { name: 'Lookup' }).click()
    await page.getByRole('columnheader', { name: 'nsqlookupd Host' }).waitFor()
    assert.equal(await button('Create').count(), 0)
  })

  it('causes no browser errors', () => {
    assert.deepEqual(errors, [])
  })
})
