// What the web UI says before and after a change, compared with what the broker then has.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe } from 'node:test'

import { skipEach, until } from '@tsq/testing'
import type { Browser, Locator, Page } from 'playwright-core'
import { Admin, Queue } from 'tsq'

import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'

const FAILED = 'Failed to send the mail to the provider:'
const MAILBOX = `Error: ${FAILED} no mailbox for *`

const { after, before, it } = skipEach(browserMissing())

describe('changes in a browser', () => {
  let cluster: Cluster
  let browser: Browser
  let page: Page
  let errors: string[]
  let view: AdminPage
  let admin: Admin
  let connection: string

  const link = (name: string): Locator => page.getByRole('link', { name, exact: true })
  const inDialog = (text: string | RegExp): Promise<void> => view.dialog().getByText(text).waitFor()
  const focused = (): Promise<string> =>
    page.evaluate(
      'document.activeElement.closest("main") ? document.activeElement.textContent : ""',
    )
  const orderFacts = async () => {
    const { headers, channels, body } = await admin.findMessage(
      'orders',
      { publishId: 'o7' },
      { maxBytes: 99 },
    )
    return [headers!['##key'], headers!['##priority'], channels[0]!.due, String(body)]
  }

  before(async () => {
    cluster = await startCluster([], true)
    connection = cluster.nsqds[0].httpAddress
    admin = new Admin({ lookupd: cluster.lookupd.httpAddress })
    browser = await launchBrowser()
    page = await browser.newPage({ reducedMotion: 'reduce', timezoneId: 'UTC' })
    page.setDefaultTimeout(20_000)
    errors = watchErrors(page)
    view = new AdminPage(page, cluster.admin.httpAddress)
  })

  after(async () => {
    admin?.close()
    await browser?.close()
    await cluster?.close()
  })

  it('name what Empty and a limit would discard, and do nothing until confirmed', async () => {
    await using queue = new Queue('reminders', { connection })
    await queue.addBulk([{ data: 1 }, { data: 2 }, { data: 3, delay: '14d' }])
    await view.open('/topics/reminders')
    await view.button('Empty Topic').click()
    await inDialog('Nothing would go')
    await inDialog('The channel workers keeps its 3 messages')
    await view.openQueue('reminders', '?view=settings')
    await page.getByLabel('New value of ttl').fill('10ms')
    await view.button('Save 1 change').click()
    await inDialog(/ttl discards \d unfinished jobs/)
    await page.goBack()
    await view.dialog().waitFor({ state: 'detached' })
    await view.openQueue('reminders')
    await view.button('Empty Queue').click()
    await inDialog('Discards 3 jobs (2 waiting, 1 delayed, 0 running)')
    await view.inspect('empty-dialog')
    assert.equal((await queue.counts()).waiting, 2)
    await page.keyboard.type('reminders')
    await page.keyboard.press('Enter')
    await inDialog('Discarded 3 jobs of queue reminders.')
    await page.keyboard.press('Enter')
    await until('the focus is back', async () => (await focused()) === 'Empty Queue')
    assert.equal((await queue.counts()).delayed, 0)
  })

  it('say that a job has run while its dialog was open', async () => {
    await using queue = new Queue('trials', { connection, keepFinished: '1h' })
    queue.work(() => {})
    await queue.add(1, { id: 'late', delay: '1h' })
    await view.openQueue('trials')
    await view.button('Cancel late').click()
    await inDialog('Cancels the job')
    await queue.promote('late')
    await until('it has run', async () => (await queue.find('late'))?.state === 'finished')
    await view.button('Cancel job').click()
    await inDialog('Not cancelled: it has run.')
    await view.button('Close').click()
    await until('the focus stays in the page', async () => (await focused()) !== '')
    await view.open('/audit')
    await page.getByRole('row', { name: /no change Not cancelled: it has run/ }).waitFor()
    await view.inspect('audit')
  })

  it('show a hold, and end it', async () => {
    await using queue = new Queue('held', { connection })
    const runs: unknown[] = []
    await queue.pause()
    await admin.setChannelSettings('held', 'workers', { hold_until: '2099-01-01T00:00:00Z' })
    queue.work(({ data }) => void runs.push(data))
    await queue.add(1)
    await view.openQueue('held', '?view=overview')
    await view.button('Resume Queue').click()
    await inDialog('It has a hold')
    await view.confirm('Resume')
    await view.inspect('queue-overview')
    assert.deepEqual(runs, [])
    await view.button('End Hold').click()
    await view.confirm('End hold')
    await until('it has run', () => runs.length === 1)
  })

  it('are sent once, never later, and cannot look cancelled once sent', async () => {
    const [nsqd] = cluster.nsqds
    await nsqd.createTopic('events', 'log')
    const depth = async () => (await nsqd.channel('events', 'log'))!.depth
    await view.open('/topics/events?view=publish')
    await page.getByLabel('Body').fill('once')
    await page.context().setOffline(true)
    await view.button('Publish').click()
    await page.getByText('Nothing will be sent later').waitFor()
    await page.context().setOffline(false)
    await view.button('Publish').dblclick({ delay: 100 })
    await page.getByText('Published to').waitFor()

    const gate = new AbortController()
    const opened = once(gate.signal, 'abort')
    await page.route('**/api/topics/events', async (route) => {
      if (route.request().method() === 'POST') await opened
      await route.continue()
    })
    await view.button('Pause Topic').click()
    await view.dialog().getByRole('button', { name: 'Pause' }).click()
    await inDialog('cannot be taken back')
    assert.ok(await view.button('Cancel').isDisabled())
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape')
    gate.abort()
    await inDialog('Paused topic events.')
    await page.unrouteAll()
    assert.deepEqual([(await nsqd.topic('events'))!.paused, await depth()], [true, 1])
  })

  it('group dead jobs by error, keep ticks across pages, and retry a group', async () => {
    await using queue = new Queue<{ customer: string }>('mail', { connection, attempts: 1 })
    queue.on('failed', () => {})
    queue.work(({ data: { customer } }) => {
      const reason = customer.endsWith('0') ? 'timeout after 3000 ms' : `no mailbox for ${customer}`
      throw new Error(`${FAILED} ${reason}`)
    })
    await queue.addBulk(
      Array.from({ length: 60 }, (_, i) => ({ id: `m${i}`, data: { customer: `c43${i}` } })),
    )
    await until('all are dead', async () => (await queue.counts()).dead === 60)
    await queue.pause()
    await view.openQueue('mail', '?view=dead')
    await link(MAILBOX).waitFor()
    await view.button('Retry all 60').waitFor()
    await view.inspect('dead-groups')
    await page.getByRole('rowheader').first().waitFor()
    await page
      .getByRole('checkbox', { name: /^Select m/ })
      .first()
      .check()
    await view.button('Next page').press('Enter')
    await page.getByText('Page 2: 10 jobs').waitFor()
    await page
      .getByRole('checkbox', { name: /^Select m/ })
      .last()
      .check()
    await page.getByRole('rowheader').first().getByRole('link').click()
    await page.getByText('Last error').waitFor()
    await page.goBack()
    await page.getByText('Page 2: 10 jobs').waitFor()
    await view.button('Drop 2 selected').waitFor()
    await view.button('Clear selection').click()
    await view.button(`Retry 54: ${MAILBOX}`).click()
    await inDialog('Retries 54 dead jobs of queue mail')
    await view.confirm('Retry')
    const { waiting, dead } = await queue.counts()
    assert.deepEqual([waiting, dead], [54, 6])
  })

  it('search all states for a value or a filter', async () => {
    await view.openQueue('mail')
    await view.search('c435')
    await page.getByText('Page 1: 11 jobs.').waitFor()
    await page.getByRole('row', { name: /^m50 .* dead/ }).waitFor()
    await page.getByRole('row', { name: /^m51 .* waiting/ }).waitFor()
    await view.inspect('search')
    await view.search('json:/customer in c4310,c4311')
    await page.getByText('Page 1: 2 jobs.').waitFor()
    await view.search('json:customer')
    await page.getByRole('alert').getByText('json:/').waitFor()
    await view.openQueue('mail', '?state=finished')
    await page.getByText('keepFinished').waitFor()
    await view.open('/queues')
    await page.getByRole('row', { name: /^mail/ }).waitFor()
    await page.setViewportSize({ width: 390, height: 844 })
    const box = await page
      .getByRole('row', { name: /^mail/ })
      .getByRole('link', { name: '6' })
      .boundingBox()
    assert.ok(box!.x + box!.width < 390, 'the dead jobs are off the screen')
    await view.inspect('queues')
  })

  it("replace a job's data, and keep its key, options and due time", async () => {
    await using queue = new Queue('orders', { connection, orderBy: 'key' })
    await queue.add({ size: 1 }, { id: 'o7', key: 'ann', priority: 3, delay: '14d' })
    const [key, priority, due] = await orderFacts()
    await view.openQueue('orders', '/job?id=o7')
    assert.equal(await page.getByLabel('New data').inputValue(), '{"size":1}')
    await page.getByLabel('New data').fill('{"size":')
    await view.button('Replace').click()
    await inDialog('the new data is not')
    await view.button('Close').click()
    await page.getByLabel('New data').fill('{"size":2}')
    await view.inspect('job-replace')
    await view.button('Replace').click()
    await view.confirm('Replace')
    assert.deepEqual(await orderFacts(), [key, priority, due, '{"size":2}'])
  })

  it("follow a job's children and progress, and stop one", async () => {
    await using queue = new Queue<number>('videos', { connection, keepResults: true })
    queue.work(
      async (job) => {
        if (job.data !== 2) return `part ${job.data}`
        await job.updateProgress('halfway')
        await once(job.signal, 'abort')
        throw job.signal.reason
      },
      { concurrency: 2 },
    )
    const children = [{ data: 1 }, { data: 2, name: 'slow' }]
    await queue.add(0, { id: 'film', children, allowFailedChildren: true })
    await view.openQueue('videos', '/job?id=film')
    await page.getByText('1 of 2 have ended').waitFor()
    await page.getByRole('row', { name: /slow running "halfway"/ }).waitFor()
    await view.inspect('job-children')
    await view.button('Cancel film').click()
    await inDialog('are cancelled or stopped too: 1')
    await view.button('Keep it').click()
    await link('slow').click()
    await page.getByRole('button', { name: /^Stop / }).click()
    await view.confirm('Stop job')
    await link('film').click()
    await page.getByText('"part 0"').waitFor()
    await page.getByRole('row', { name: /slow cancelled/ }).waitFor()
    assert.equal(await queue.result('film'), 'part 0')
  })

  it("search a queue's schedules, mark declared ones, and refuse a stale form", async () => {
    const schedules = { nightly: { cron: '0 2 * * *', data: 1 } }
    await using queue = new Queue('digests', {
      connection: cluster.nsqds[0].httpAddress,
      schedules,
    })
    for (const id of ['digest:7', 'digest:70', 'digest:8'])
      await queue.schedule(id, { every: '24h', data: id })
    await view.openQueue('digests', '?view=schedules')
    await view.search('digest:7')
    await page.getByText('2 schedules.').waitFor()
    await view.inspect('queue-schedules')

    await admin.setSchedule('poll', { topic: 'digests', every: '24h', body: '1' })
    await view.open('/schedules')
    await page.getByRole('row', { name: /nightly .*from code/ }).waitFor()
    await view.button('Edit poll').click()
    await page.getByLabel('Job name').fill('poll')
    await page.getByLabel('Cron pattern or interval').fill('* 9 1 1 *')
    await admin.setSchedule('poll', { topic: 'digests', every: '48h', body: '1' })
    await view.button('Save').click()
    await inDialog('has been changed since you opened it')
    assert.equal((await admin.schedule('poll')).cron, undefined)
    await view.button('Cancel').click()
    await view.button('Edit poll').click()
    await page.getByLabel('Job name').fill('poll')
    await page.getByLabel('Cron pattern or interval').fill('* 9 1 1 *')
    await view.button('Save').click()
    await page
      .getByRole('status')
      .getByText(/every minute/)
      .waitFor()
    assert.equal((await admin.schedule('poll')).jobName, 'poll')
    await view.inspect('schedule-saved')
  })

  it("give a new topic its tabs, and show a channel's hold and its paused topic", async () => {
    await view.open('/topics/fresh')
    await page.getByText('No running node has a topic fresh').waitFor()
    await admin.createChannel('fresh', 'audit')
    await link('Settings').waitFor()
    await admin.setChannelSettings('fresh', 'audit', { hold_until: '2099-01-01T00:00:00Z' })
    await admin.pauseTopic('fresh')
    await view.open('/topics/fresh/audit')
    await page.getByText('held until').waitFor()
    await page.getByText('topic paused').waitFor()
  })

  it('refresh a filtered list', async () => {
    await using queue = new Queue('growing', { connection })
    await queue.add({ customer: 'c1' })
    await view.openQueue('growing')
    await view.search('json:/customer in c1')
    await page.getByText('Page 1: 1 job.').waitFor()
    await queue.add({ customer: 'c1' })
    // Such a list is read again after 15 s, at the next refresh of the page.
    await page.getByText('Page 1: 2 jobs.').waitFor({ timeout: 60_000 })
  })

  it('cause no browser errors', () => {
    assert.deepEqual(errors, [])
  })
})
