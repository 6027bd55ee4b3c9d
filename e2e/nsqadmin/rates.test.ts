// What the web UI shows of a queue that is held back by its rate.

import assert from 'node:assert/strict'
import { describe } from 'node:test'

import { skipEach } from '@tsq/testing'
import { Admin, Queue } from 'tsq'

import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { startCluster } from './cluster.ts'

const { it } = skipEach(browserMissing())

describe('rates in a browser', () => {
  it('says until when a queue waits, and that its schedule skips runs meanwhile', async (t) => {
    const cluster = await startCluster([], true)
    t.after(() => cluster.close())
    await using browser = await launchBrowser()
    const page = await browser.newPage({ reducedMotion: 'reduce', timezoneId: 'UTC' })
    page.setDefaultTimeout(20_000)
    const errors = watchErrors(page)
    const view = new AdminPage(page, cluster.admin.httpAddress)
    await using queue = new Queue('calls', {
      connection: cluster.nsqds[0].httpAddress,
      rate: '6/h',
    })
    await queue.addBulk(Array.from({ length: 60 }, (_, i) => ({ id: `call-${i}`, data: i })))
    const startMs = Date.now()
    queue.work(() => undefined, { concurrency: 10 })

    await view.open('/topics/calls/workers')
    const label = page.getByText(/^waits for its rate until /)
    const [, time] = /until (\S+ \S+)/.exec(await label.innerText())!
    const untilMs = Date.parse(`${time!.replace(' ', 'T')}Z`) - 3_600_000
    assert.ok(untilMs >= startMs - 2_000 && untilMs <= Date.now() + 2_000, time)
    await view.inspect('rate-queue')
    await view.open('/queues')
    await label.waitFor()
    await view.shoot('rate-queues')

    using admin = new Admin({ lookupd: cluster.lookupd.httpAddress })
    await admin.setSchedule('poll', { topic: 'calls', every: '1s', body: '"poll"', id: 'poll' })
    await view.open('/schedules')
    await page.getByText('last run skipped').waitFor()
    await view.button('Edit poll').click()
    await page.getByLabel('Body').waitFor()
    await view.shoot('schedule-skipping')
    assert.deepEqual(errors, [])
  })
})
