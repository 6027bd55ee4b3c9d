// What nsqadmin shows when replication is degraded, and when a node has died.

import assert from 'node:assert/strict'
import { describe } from 'node:test'

import { type DaemonProcess, skipEach, startDaemon } from '@tsq/testing'
import type { Browser, Page } from 'playwright-core'

import { AdminPage } from './admin-page.ts'
import { axeViolations, browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { startStubNsqd, type StubNsqd } from './stub-nsqd.ts'

const LIMIT_MS = 20_000
const PHONE = { width: 390, height: 844 }
const DESKTOP = { width: 1360, height: 900 }
const MIB = 1024 * 1024
/** A dead node. */
const DEAD = '127.0.0.9:4151'

const HEALTHY = {
  home: '17_k3f9x2ab',
  state: 'open',
  error: '',
  term: 4,
  synced: true,
  bytes: 85 * MIB,
  waiting_bytes: 2_048,
  without_copy_bytes: 0,
  last_ok_ms: 12,
  adopted: [],
  silent: [],
}
const TAKEN = {
  home: '16_q7w2mmkd',
  from: DEAD,
  state: 'served',
  message_count: 120_431,
  depth: 120_431,
  bytes: 340 * MIB,
  read_bytes: 340 * MIB,
}

function nodePage({ address }: StubNsqd): string {
  return `/nodes/${encodeURIComponent(address)}`
}

const { after, before, it } = skipEach(browserMissing())

describe('replicated topics in nsqadmin', () => {
  const nodes: StubNsqd[] = []
  let admin: DaemonProcess
  let browser: Browser
  let page: Page
  let errors: string[]
  let view: AdminPage

  before(async () => {
    for (const host of ['127.0.0.1', 'localhost']) nodes.push(await startStubNsqd(host, 'orders'))
    for (const node of nodes) node.replication = HEALTHY
    const addresses = nodes.map(({ address }) => `--nsqd-http-address=${address}`)
    admin = await startDaemon('nsqadmin', {
      flags: ['--http-address=127.0.0.1:0', '--sample-interval=1s', ...addresses],
    })
    browser = await launchBrowser()
    page = await browser.newPage({ viewport: DESKTOP, reducedMotion: 'reduce' })
    page.setDefaultTimeout(LIMIT_MS)
    errors = watchErrors(page)
    view = new AdminPage(page, admin.httpAddress)
  })

  after(async () => {
    await browser?.close()
    await admin?.[Symbol.asyncDispose]()
    for (const node of nodes) await node[Symbol.asyncDispose]()
  })

  /** Takes screenshots of the current page, and returns its problems. */
  async function look(name: string): Promise<string[]> {
    const found: string[] = []
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme })
      found.push(...(await axeViolations(page)))
      await view.shoot(`${name}-${colorScheme}`)
    }
    await page.emulateMedia({ colorScheme: 'light' })
    await page.setViewportSize(PHONE)
    const width = await page.evaluate<number>('document.documentElement.scrollWidth')
    if (width > PHONE.width) found.push(`${name} is ${width} wide on a phone`)
    await view.shoot(`${name}-phone`)
    await page.setViewportSize(DESKTOP)
    return found
  }

  it('marks them, and shows each node as healthy', async () => {
    await view.open('/topics')
    await page.getByRole('row', { name: /orders replicated/ }).waitFor()
    assert.deepEqual(await look('replicated-topics'), [])
    await view.open('/topics/orders')
    await page.locator('h1 + *', { hasText: 'replicated' }).waitFor()
    await view.open(nodePage(nodes[0]!))
    await page.getByText('survives the loss of this node').waitFor()
  })

  it('shows a node that is down, and the restore of its stream from 0.9.0', async () => {
    const [heir] = nodes
    const reading = { state: 'reading', message_count: null, depth: null, read_bytes: 150 * MIB }
    heir!.replication = { ...HEALTHY, adopted: [{ ...TAKEN, ...reading }] }
    await view.open('/')
    await page.getByText('is restoring the stream that 127.0.0.9 had from tsq 0.9.0: 44%').waitFor()
    const absent = [{ address: DEAD, age_ms: 9_000 }]
    heir!.replication = { ...HEALTHY, adopted: [TAKEN], absent_peers: absent }
    await page.getByText('Messages left in it: 120,431').waitFor()
    await page.getByText('127.0.0.9 has been stopped or down for 9 s').waitFor()
    assert.deepEqual(await look('taken-over'), [])
  })

  it('warns about a lost quorum and unreplicated messages', async () => {
    const cut = {
      ...HEALTHY,
      state: 'no quorum',
      last_ok_ms: 41_000,
      error: 'insufficient storage',
    }
    nodes[0]!.replication = { ...cut, without_copy_bytes: 1_200 * MIB }
    nodes[1]!.replication = cut
    await view.open('/')
    await page.getByText('to replicated topics on 127.0.0.1 and localhost').waitFor()
    await page.getByText('1.2 GiB of older messages are only on the disk of 127.0.0.1').waitFor()
    assert.deepEqual(await look('no-quorum'), [])
    await view.open(nodePage(nodes[0]!))
    await page.getByText('NATS has not acknowledged a write for 41 s').waitFor()
    assert.deepEqual(await look('no-quorum-node'), [])
    await view.open('/nodes')
    await page
      .getByRole('row', { name: /localhost/ })
      .getByText('no quorum')
      .waitFor()
  })

  it('names topics that only some nodes replicate, and shows nothing if none does', async () => {
    nodes[0]!.replication = HEALTHY
    nodes[1]!.replication = undefined
    await view.open('/topics')
    await page.getByText('replicated on 1 of 2 nodes').waitFor()
    await view.shoot('replicated-partly')
    nodes[0]!.replication = undefined
    await page.getByText('replicated on').waitFor({ state: 'detached' })
    await view.open(nodePage(nodes[0]!))
    await page.getByRole('heading', { name: /^Topics/ }).waitFor()
    assert.equal(await page.getByRole('heading', { name: 'Replication' }).count(), 0)
    assert.deepEqual(errors, [])
  })
})
