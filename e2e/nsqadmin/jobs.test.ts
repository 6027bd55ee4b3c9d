// Support work on a queue's jobs, by the ids that the application gave them.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe } from 'node:test'

import { skipEach, startDaemon, until } from '@tsq/testing'
import type { Browser, Locator, Page } from 'playwright-core'
import { Queue } from 'tsq'

import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { type Cluster, startCluster } from './cluster.ts'

const RECEIPTS = ['receipt-17', 'receipt-18', 'receipt-19', 'receipt-20', 'receipt-21']
const TIME = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d /
const MARKUP = '<img src=x onerror=alert(1)>'
/** An id with everything that has a meaning in an address or in HTML. */
const ODD_ID = `../a b+%2F?c=d&e#ü ${MARKUP}`

const { after, before, it } = skipEach(browserMissing())

describe('jobs in a browser', () => {
  let cluster: Cluster
  let browser: Browser
  let page: Page
  let errors: string[]
  let view: AdminPage
  let queue: Queue
  let isRepaired = false
  const done: string[] = []

  const job = (id: string): Locator => page.getByRole('row').filter({ hasText: id })
  const link = (name: string): Locator => page.getByRole('link', { name, exact: true })
  const heading = (name: string): Locator => page.getByRole('heading', { name, exact: true })
  const text = (words: string): Locator => page.getByText(words, { exact: true })
  const fact = (label: string): Promise<string> =>
    page.locator(`dt:text-is("${label}") + dd`).innerText()
  const find = async (id: string): Promise<void> => {
    await view.open('/topics/mail/workers')
    await view.search(id)
    await link(`Open ${id}`).click()
  }
  const act = async (button: string, verb: string): Promise<void> => {
    await view.button(button).click()
    await view.confirm(verb)
  }

  before(async () => {
    cluster = await startCluster([], true)
    queue = new Queue('mail', { connection: cluster.nsqds[0].httpAddress, attempts: 1 })
    queue.on('failed', () => undefined)
    queue.work(function sendMail({ id }) {
      if (!isRepaired) throw new Error(`mailbox full ${MARKUP}`)
      done.push(id)
    })
    for (const id of RECEIPTS)
      await queue.add({ customer: id === 'receipt-20' ? 'bob' : 'ann' }, { id, name: 'receipt' })
    for (let i = 0; i < 60; i++)
      await queue.add({ customer: `c${i % 20}` }, { id: `trial-${i}`, delay: '14d' })
    for (const id of RECEIPTS)
      await until(`${id} is dead`, async () => (await queue.find(id))?.state === 'dead')
    isRepaired = true
    browser = await launchBrowser()
    page = await browser.newPage({ reducedMotion: 'reduce', timezoneId: 'UTC' })
    page.setDefaultTimeout(20_000)
    errors = watchErrors(page)
    view = new AdminPage(page, cluster.admin.httpAddress)
  })

  after(async () => {
    await queue?.close()
    await browser?.close()
    await cluster?.close()
  })

  it('are counted on the overview, which shows pauses and holds', async () => {
    const [nsqd] = cluster.nsqds
    await using exports = new Queue('exports', { connection: cluster.nsqds[0].httpAddress })
    await exports.pause()
    await exports.add(1)
    await nsqd.createTopic('events', 'workers')
    const url = `http://${cluster.admin.httpAddress}/api/settings?topic=exports&channel=workers`
    const end = new Date(Date.now() + 3_600_000).toISOString()
    assert.ok((await fetch(url, { method: 'PUT', body: JSON.stringify({ hold_until: end }) })).ok)
    await view.open('/')
    const table = page.getByRole('table', { name: 'Queues' })
    const held = `held until ${end.slice(0, 19).replace('T', ' ')}`
    await table.getByRole('row', { name: `exports paused ${held} no workers 1 0 0 – 0` }).waitFor()
    await table.getByRole('row', { name: 'mail 0 60 0 – 5' }).waitFor()
    assert.deepEqual(await table.getByRole('rowheader').allInnerTexts(), ['exports', 'mail'])
    await view.shoot('jobs-overview')
  })

  it("are listed in pages, under the queue's name", async () => {
    await link('Queues').click()
    await heading('Queues').waitFor()
    await link('mail').click()
    await link('Delayed 60').waitFor()
    assert.equal(await page.title(), 'mail · tsq')
    await link('Settings').waitFor()
    assert.equal(await page.getByRole('link', { name: 'Dead letters' }).count(), 0)
    await page.getByText('Page 1: 50 jobs').waitFor()
    await view.button('Next page').click()
    await page.getByText('Page 2: 10 jobs').waitFor()
    await job('trial-59').waitFor()
    assert.ok(await view.button('Next page').isDisabled())
  })

  it('are listed by customer, run now and cancelled', async () => {
    await view.search('json:/customer=c7')
    await page.getByText('Page 1: 3 jobs').waitFor()
    await view.shoot('jobs-pending')
    await act('Run now trial-27', 'Run now')
    await until('it has run', () => done.includes('trial-27'))
    await act('Cancel trial-47', 'Cancel job')
    await page.getByText('Page 1: 1 job.').waitFor()
    assert.equal(await queue.find('trial-47'), undefined)
  })

  it('are shown with their data, error and stack, and retried', async () => {
    // Findings link to this address.
    await view.open('/topics/mail/workers?view=dead')
    await job('receipt-18').getByText(MARKUP).waitFor()
    await view.inspect('jobs-dead')
    await link('receipt-17').click()
    await page.getByText('"customer": "ann"').waitFor()
    await page.getByRole('alert').getByText(`mailbox full ${MARKUP}`).waitFor()
    await page.getByText(/at .*sendMail/).waitFor()
    await view.inspect('job-dead')
    await act('Retry receipt-17', 'Retry')
    await until('it has run', () => done.includes('receipt-17'))
    await page.getByText(/^finished/).waitFor()
  })

  it("are positions in nsqadmin's API", async () => {
    const url = `http://${cluster.admin.httpAddress}/api/start?topic=mail&at=id:trial-59`
    const { nodes } = (await (await fetch(url)).json()) as { nodes: { messages: number }[] }
    assert.ok(nodes.some(({ messages }) => messages > 0))
  })

  it('are retried and dropped from the list: one, the selected, the matching or all', async () => {
    await view.open('/topics/mail/workers?view=jobs&state=dead&name=receipt')
    await act('Drop receipt-19', 'Drop')
    await page.getByLabel('Select receipt-18').check()
    await act('Retry 1 selected', 'Retry')
    await until('it has run', () => done.includes('receipt-18'))
    await view.open('/topics/mail/workers?view=jobs&state=dead&where=json:/customer=bob')
    await act('Retry all matching', 'Retry')
    await until('it has run', () => done.includes('receipt-20'))
    await view.open('/topics/mail/workers?view=jobs&state=dead')
    await link('Dead 1').waitFor()
    await view.button('Drop all 1').click()
    await page.getByLabel('Type mail to confirm').fill('mail')
    await view.confirm('Drop')
    await text('No dead jobs.').waitFor()
    await link('Dead 0').waitFor()
  })

  it('are run now and cancelled by id', async () => {
    await find('trial-1')
    await act('Run now trial-1', 'Run now')
    await find('trial-2')
    await act('Cancel trial-2', 'Cancel job')
    await page.getByText('no nsqd knows message trial-2').waitFor()
    await until('it has run', () => done.length === 5)
    assert.deepEqual(done, ['trial-27', 'receipt-17', 'receipt-18', 'receipt-20', 'trial-1'])
    await view.open('/audit')
    await page.getByRole('row', { name: /promote_message .* trial-1/ }).waitFor()
  })

  it('show the error before a retry, and are finished only if they have succeeded', async () => {
    await using other = new Queue('sync', {
      connection: cluster.nsqds[0].httpAddress,
      attempts: 1,
      keepDead: { count: 0 },
    })
    other.on('failed', () => undefined)
    other.work(({ id }) => {
      if (id !== 'good') throw new Error(`try later ${MARKUP}`)
    })
    await other.addBulk([
      { id: 'good', data: 0 },
      { id: 'discarded', data: 0 },
      { id: 'retried', data: 0, attempts: 2, retry: '1h' },
    ])
    await until('all have run', async () => {
      const jobs = await Promise.all(['good', 'discarded', 'retried'].map((id) => other.find(id)))
      return jobs.map((one) => one?.state).join() === 'finished,finished_or_removed,delayed'
    })
    await view.open('/topics/sync/workers?view=jobs&state=delayed')
    await job('retried').getByText(`try later ${MARKUP}`).waitFor()
    for (const [id, name] of [
      ['retried', `Error: try later ${MARKUP}`],
      ['discarded', 'finished or removed'],
      ['good', 'finished'],
    ] as const) {
      await view.open(`/topics/sync/workers/job?id=${id}`)
      await text(name).waitFor()
    }
  })

  it('say when they ran, keep each run of an id, and are run again', async () => {
    await using reminders = new Queue<string>('reminders', {
      connection: cluster.nsqds[0].httpAddress,
      keepFinished: '7d',
    })
    const runs: string[] = []
    reminders.work(({ data }) => void runs.push(data))
    for (const data of ['first', 'second']) {
      await reminders.add(data, { id: 'weekly', reuseId: true })
      await until('it has run', async () => (await reminders.find('weekly'))?.state === 'finished')
    }
    await reminders.add('unwanted', { id: 'once', delay: '1h' })
    await reminders.cancel('once')
    await view.open('/')
    await page
      .getByRole('row', { name: 'reminders 0 0 0 3 0' })
      .getByRole('link', { name: '3' })
      .click()
    await link('Finished 3').waitFor()
    await job('once').getByText('cancelled').waitFor()
    await page.getByText('The records go back to').waitFor()
    assert.deepEqual(await page.getByRole('rowheader').allInnerTexts(), [
      'once',
      'weekly',
      'weekly',
    ])
    await job('"first"').getByRole('link').click()
    await link('Show the latest').waitFor()
    await text('"first"').waitFor()
    for (const label of ['Added', 'Started', 'Ended']) assert.match(await fact(label), TIME)
    assert.match(await fact('Duration'), /\dm?s$/)
    assert.notEqual(await fact('Worker'), '')
    await view.shoot('job-finished')
    await reminders.pause()
    await act('Run again weekly', 'Run again')
    await view.button('Run again weekly').click()
    await view.button('Run again').click()
    await view.dialog().getByText('already waiting or running').waitFor()
    await reminders.resume()
    await until('it has run again', () => runs.length > 2)
    assert.deepEqual(runs, ['first', 'second', 'first'])
    await view.open('/topics/reminders/workers/job?id=never-added')
    await page.getByText(/records .*go back to/).waitFor()
    await view.shoot('job-unknown')
  })

  it('show the run for which a replacement waits, and cancel only the replacement', async () => {
    await using reports = new Queue('reports', { connection: cluster.nsqds[0].httpAddress })
    const running = new AbortController()
    using _ = { [Symbol.dispose]: () => running.abort() }
    reports.work(() => new Promise((resolve) => running.signal.addEventListener('abort', resolve)))
    await reports.add({ run: 'first' }, { id: 'report-7' })
    await until('it runs', async () => (await reports.counts()).running === 1)
    await reports.add({ run: 'second' }, { id: 'report-7', replace: 'after' })
    await view.open('/topics/reports?view=find')
    await page.getByLabel('Message id').fill('report-7')
    await view.button('Find').click()
    await page.getByText('waits for an earlier message with this id').waitFor()
    await view.open('/topics/reports/workers/job?id=report-7')
    await page.getByText('"run": "second"').waitFor()
    await link('Show the running job').click()
    await page.getByText('"first"').waitFor()
    await link('Show the latest').click()
    await view.button('Cancel report-7').click()
    await view.button('Cancel job').click()
    await page.getByText('the job that it has replaced is still running').first().waitFor()
    assert.equal((await reports.find('report-7'))?.state, 'running')
  })

  it('are counted for a viewer, who does not see their data', async () => {
    const flags = [`--lookupd-http-address=${cluster.lookupd.httpAddress}`, '--admin-user=ann']
    await using admin = await startDaemon('nsqadmin', { flags })
    await new AdminPage(page, admin.httpAddress).open('/topics/mail/workers/job?id=trial-3')
    await page.getByText('Only operators may see a job').waitFor()
    await link('mail').click()
    await heading('mail').waitFor()
    assert.equal(await link('Jobs').count(), 0)
    await link('Queues').first().click()
    await page.getByRole('row', { name: 'mail 0 56 0 – 0' }).waitFor()
  })

  it('have an address whatever their id is, and their text stays text', async () => {
    await queue.add(MARKUP, { id: ODD_ID, name: MARKUP, delay: '1h', priority: 3, attempts: 7 })
    await view.open(
      `/topics/mail/workers?view=jobs&state=delayed&name=${encodeURIComponent(MARKUP)}`,
    )
    await link(ODD_ID).click()
    await page.reload()
    await heading(ODD_ID).waitFor()
    assert.deepEqual(await Promise.all(['name', 'priority', 'attempts'].map(fact)), [
      MARKUP,
      '3',
      '7',
    ])
    await text(`"${MARKUP}"`).first().waitFor()
    assert.equal(await page.locator('img').count(), 0)
    assert.match(await fact('Added'), TIME)
    await view.shoot('job-delayed')
  })

  it('go by their message id in a plain channel, which keeps its name and tabs', async () => {
    await cluster.nsqds[0].publish('events', 'signed up')
    await view.open('/topics/events/workers?view=jobs')
    await heading('workers').waitFor()
    await link('Dead letters').waitFor()
    await job('signed up').getByRole('link').click()
    await heading(await fact('Message id')).waitFor()
    await text('signed up').waitFor()
    await view.open('/topics/events/workers/job?id=untracked')
    await page.getByText('other ids need dedupe_by=id').waitFor()
  })

  it('show their progress, that they are stopping, and their result, as text', async () => {
    const connection = cluster.nsqds[0].httpAddress
    await using videos = new Queue('videos', { connection, keepResults: true })
    const gate = new AbortController()
    using _ = { [Symbol.dispose]: () => gate.abort() }
    videos.work(async (run) => {
      if (run.id === 'short') return { title: MARKUP }
      await run.updateProgress({ step: MARKUP })
      return once(gate.signal, 'abort')
    })
    await videos.add(1, { id: 'short' })
    await videos.result('short')
    await view.open('/topics/videos/workers/job?id=short')
    await text(JSON.stringify({ title: MARKUP })).waitFor()

    await videos.add(2, { id: 'long' })
    for await (const { progress } of videos.watch('long')) if (progress !== undefined) break
    assert.equal(await videos.cancel('long', { running: true }), 'stopping')
    await view.open('/topics/videos/workers/job?id=long')
    await text(JSON.stringify({ step: MARKUP })).waitFor()
    await page.getByText('It is stopping').waitFor()
    await view.shoot('job-stopping')
  })

  it('are unknown only if every node has answered, and never counted as 0 otherwise', async () => {
    await view.open('/topics/mail/workers/job?id=never-added')
    await text('No job with this id is known.').waitFor()
    await queue.close()
    for (const nsqd of cluster.nsqds) {
      await nsqd.end('SIGKILL')
      await view.open('/topics/mail/workers/job?id=never-added')
      await text('Cannot tell whether this job exists.').waitFor()
      await view.open('/topics/mail/workers?view=dead')
      await link('Dead ?').waitFor()
      await until('all is loaded', async () => (await text('Loading…').count()) === 0)
      assert.doesNotMatch(
        await page.getByRole('main').innerText(),
        /No dead jobs|no such|NOT_FOUND/,
      )
      await view.shoot(`jobs-down-${cluster.nsqds.indexOf(nsqd)}`)
      await view.open('/queues')
      await page.getByRole('row', { name: /^mail( \?| ≥ \d+){5}$/ }).waitFor()
    }
    await view.open('/topics/mail/workers?view=overview')
    await text('The nodes of this queue are not responding.').waitFor()
  })

  it('cause no browser errors', () => {
    assert.deepEqual(errors, [])
  })
})
