// An operator's main tasks: finding lagging channels, stuck consumers and unresponsive nodes, on a desktop and a phone.

import assert from 'node:assert/strict'
import { describe } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'

import { Consumer } from '@tsq/client'
import { skipEach, until } from '@tsq/testing'
import type { Browser, Locator, Page } from 'playwright-core'

import { AdminPage } from './admin-page.ts'
import { axeViolations, browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'

const LIMIT_MS = 20_000
const DESKTOP = { width: 1280, height: 800 }
const PHONE = { width: 390, height: 844 }
const BACKLOG = 3_000
/** A name of the maximum length. */
const LONG = 'billing.invoices-created-by-the-nightly-run-of-all-subscriptions'

function lines(count: number): string {
  return Array.from({ length: count }, (_, i) => `{"number":${i}}`).join('\n')
}

const { after, before, it } = skipEach(browserMissing())

describe('an operator in a browser', () => {
  let cluster: Cluster
  let browser: Browser
  let page: Page
  let errors: string[]
  let view: AdminPage
  const consumers: Consumer[] = []
  let publishing: NodeJS.Timeout | undefined

  const consume = (topic: string, channel: string, handler: () => Promise<unknown>): void => {
    const nsqd = cluster.nsqds.map((node) => node.tcpAddress)
    const timing = { msgTimeoutMs: 1_000, closeTimeoutMs: 0, maxAttempts: 0 }
    const consumer = new Consumer({ topic, channel, nsqd, maxInFlight: 2, ...timing })
    consumer.run(async () => void (await handler()))
    consumers.push(consumer)
  }
  const row = (name: string): Locator => page.getByRole('row', { name: new RegExp(name) })
  const tile = (label: string): Locator =>
    page.locator('dt', { hasText: label }).locator('xpath=../dd')

  before(async () => {
    cluster = await startCluster(['--http-client-request-timeout=8s'])
    for (const node of cluster.nsqds) {
      for (const [topic, channel] of [
        [LONG, 'mailer'],
        ['growing', 'late'],
        ['stuck', 'hung'],
      ] as const) {
        await node.postOk(`/topic/create?topic=${topic}`)
        await node.postOk(`/channel/create?topic=${topic}&channel=${channel}`)
        await node.postOk(`/mpub?topic=${topic}`, lines(topic === LONG ? BACKLOG : 10))
      }
    }
    consume(LONG, 'mailer', () => pause(50))
    consume('stuck', 'hung', () => pause(LIMIT_MS * 10, undefined, { ref: false }))
    const publish = async (): Promise<void> =>
      cluster.nsqds[0].postOk('/mpub?topic=growing', lines(5))
    publishing = setInterval(() => void publish().catch(() => undefined), 100)
    browser = await launchBrowser()
    page = await browser.newPage({ viewport: DESKTOP, reducedMotion: 'reduce' })
    page.setDefaultTimeout(LIMIT_MS)
    errors = watchErrors(page)
    view = new AdminPage(page, cluster.admin.httpAddress)
  })

  after(async () => {
    clearInterval(publishing)
    await browser?.close()
    await Promise.all(consumers.map((consumer) => consumer.close()))
    await cluster?.close()
  })

  it('is warned of consumers that finish nothing', async () => {
    await view.open('/')
    await page.getByText(/channel hung of stuck .* its consumers finish nothing/).waitFor()
    assert.equal(await page.getByRole('link', { name: 'tsq', exact: true }).count(), 1)
    assert.equal(await page.title(), 'Overview · tsq')
  })

  it('sees the lag as a duration, with its trend', async () => {
    await view.open('/topics')
    await row('Select growing').getByText('growing', { exact: true }).last().waitFor()
    await row(LONG)
      .getByText(/drains in \d+ (s|min)/)
      .waitFor()
    assert.match((await row('Select growing').textContent())!, /\d+ s/)
    await view.open(`/topics/${LONG}`)
    await until('the oldest has an age', async () =>
      /^\d+ (s|min)$/.test((await tile('Oldest message age').textContent())!),
    )
    assert.match((await tile('Trend').textContent())!, /^drains in \d+ (s|min)$/)
    await row('mailer')
      .getByText(/drains in/)
      .waitFor()
    await view.open(`/topics/${LONG}/mailer`)
    await until('the channel has an age too', async () =>
      /^\d+ (s|min)$/.test((await tile('Oldest message age').textContent())!),
    )
  })

  it('sees the same depth everywhere', async () => {
    const [node] = cluster.nsqds
    const waiting = new Set<string | null>()
    await view.open('/topics')
    waiting.add(await row('stuck').locator('td').nth(1).textContent())
    await view.open('/topics/stuck')
    waiting.add(await tile('Depth').textContent())
    waiting.add(await page.getByRole('table').first().locator('tfoot td').first().textContent())
    assert.equal(waiting.size, 1, [...waiting].join())
    assert.ok(Number([...waiting][0]) > 0)
    await view.open(`/nodes/${encodeURIComponent(node.httpAddress)}`)
    const ofNode = page.getByRole('region', { name: 'stuck', exact: true }).getByText(/^Depth\d+/)
    assert.notEqual(await ofNode.textContent(), 'Depth0')
  })

  it('sees memory, disk and uptime of a node', async () => {
    await view.open(`/nodes/${encodeURIComponent(cluster.nsqds[0].httpAddress)}`)
    await until('memory', async () => (await tile('Memory').textContent())!.endsWith(' MiB'))
    assert.match((await tile('On disk').textContent())!, /[KM]iB .*(GiB|TiB) free$/)
    assert.match((await tile('Uptime').textContent())!, /^\d+ (s|min)$/)
  })

  it('gets an explanation for an invalid name, and for a new topic without channels', async () => {
    await view.open('/lookup')
    await page.getByLabel('Topic Name').fill('bad name!')
    await view.button('Create').click()
    await page.getByText('Invalid topic name.').waitFor()
    await page.getByLabel('Topic Name').fill('brand-new')
    await view.button('Create').click()
    await page.getByText('Created topic brand-new.').waitFor()
    await page.getByText('A new topic appears on an nsqd with its first message.').waitFor()
    assert.equal(await page.getByText(/inactive/i).count(), 0)
  })

  it('tails one message per line, and expands one with a click', async () => {
    await view.open('/topics/growing?view=tail')
    await page.getByLabel('Maximum messages per second').selectOption('50')
    await view.button('Start').click()
    const shown = page.locator('main li summary')
    await until('thirty messages', async () => (await shown.count()) >= 30)
    await view.button('Stop').scrollIntoViewIfNeeded()
    const { height } = (await shown.first().boundingBox())!
    assert.ok(height < 32, `${height} px a message`)
    await shown.first().click()
    await page.getByText('attempts 1').waitFor()
    await view.shoot('tail')

    // The list shows 100 messages, so that many more would have pushed it out.
    const status = page.locator('main [role=status]', { hasText: 'live' })
    const received = async () =>
      Number(/([\d,]+) messages/.exec((await status.textContent())!)![1]!.replaceAll(',', ''))
    const enough = (await received()) + 100
    await until('a hundred more messages', async () => (await received()) > enough)
    assert.equal(await page.getByText('attempts 1').count(), 1)
    const expanded = page.locator('main li details[open] summary')
    const listed = async () => (await shown.allTextContents()).join()
    const text = await listed()
    await expanded.click()
    await until('the list moves on', async () => (await listed()) !== text)
    assert.doesNotMatch((await status.textContent())!, /paused/)
    await view.button('Stop').click()
  })

  it('sees integer message counts in charts, and no empty column', async () => {
    // What a canvas shows is not in the document.
    const texts: string[] = []
    await page.exposeFunction('noteText', (text: string) => texts.push(text))
    await page.addInitScript(`{
      const { fillText } = CanvasRenderingContext2D.prototype
      CanvasRenderingContext2D.prototype.fillText = function (text, ...place) {
        noteText(String(text))
        return fillText.call(this, text, ...place)
      }
    }`)
    await cluster.nsqds[0].postOk('/topic/create?topic=quiet')
    await cluster.nsqds[0].postOk('/channel/create?topic=quiet&channel=one')
    await until('the quiet topic is sampled', async () => {
      texts.length = 0
      await view.open('/topics/quiet/one')
      await page.locator('canvas').first().waitFor()
      return texts.includes('1')
    })
    assert.deepEqual(
      texts.filter((text) => /^0\.[38]$/.test(text)),
      [],
    )
    await page.getByRole('table').first().waitFor()
    assert.equal(await page.getByRole('columnheader', { name: 'Delivery' }).count(), 0)
  })

  it('sees every column at 1280 px, and every page and unbroken rows at 390', async () => {
    const node = encodeURIComponent(cluster.nsqds[0].httpAddress)
    const pages: [string, string][] = [
      ['overview', '/'],
      ['topics', '/topics'],
      ['topic', `/topics/${LONG}`],
      ['channel', `/topics/${LONG}/mailer`],
      ['nodes', '/nodes'],
      ['node', `/nodes/${node}`],
      ['lookup', '/lookup'],
    ]
    const found: string[] = []
    for (const [name, url] of pages) {
      for (const [device, size] of [
        ['desk', DESKTOP],
        ['phone', PHONE],
      ] as const) {
        await page.setViewportSize(size)
        await view.open(url)
        await page.locator('[role=status]', { hasText: 'Loading' }).waitFor({ state: 'detached' })
        for (const colorScheme of ['light', 'dark'] as const) {
          await page.emulateMedia({ colorScheme })
          await view.shoot(`${name}-${device}-${colorScheme}`)
          for (const text of await axeViolations(page, 'colours')) found.push(`${name}: ${text}`)
        }
        found.push(
          ...(await page.evaluate<string[]>(LOOK)).map((text) => `${name}, ${device}: ${text}`),
        )
      }
    }
    await page.setViewportSize(DESKTOP)
    assert.deepEqual(found, [])
  })

  it('sees the other nodes while one is frozen, and that it is unresponsive', async () => {
    const [well, frozen] = cluster.nsqds
    frozen.signal('SIGSTOP')
    await view.open(`/topics/${LONG}`)
    await row(well.httpAddress).waitFor()
    await page.getByText(`${frozen.httpAddress} is not responding`).waitFor()
    await view.open('/nodes')
    await row(frozen.httpAddress.split(':')[1]!).getByText('not responding since').waitFor()
    await view.shoot('frozen')
    await view.open(`/topics/${LONG}`)
    // No "within": the request did not wait for the timeout.
    await page.getByText(`${frozen.httpAddress} is not responding (no answer for`).waitFor()
    frozen.signal('SIGCONT')
  })

  it('causes no browser errors', () => {
    assert.deepEqual(errors, [])
  })
})

/** The clipped or broken elements of the current page. Runs in the browser. */
const LOOK = `(() => {
  const found = []
  const nav = document.querySelector('nav[aria-label=Pages]')
  if (nav.scrollWidth > nav.clientWidth) found.push('pages are cut off')
  for (const region of document.querySelectorAll('main [role=region]')) {
    const name = region.getAttribute('aria-label')
    if (innerWidth > 1000 && region.scrollWidth > region.clientWidth) {
      found.push(name + ' is ' + region.scrollWidth + ' px wide in ' + region.clientWidth)
    }
    for (const cell of region.querySelectorAll('tbody th')) {
      const top = cell.getBoundingClientRect().height
      if (Math.abs(top - Math.round(top)) > 0.01) found.push(name + ' has rows of ' + top + ' px')
    }
  }
  return [...new Set(found)]
})()`
