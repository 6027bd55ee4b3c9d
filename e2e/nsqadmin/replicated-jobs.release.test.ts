// The pages of a queue in a replicated cluster, before and after a change of its leader.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { startDaemon } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import { Queue } from 'tsq'

import { natsProgram } from '../replication/nats-program.ts'
import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'

const jobsOf = (data: string, length: number, delay?: string) =>
  Array.from({ length }, (_, i) => ({ id: `${data}-${i}`, data, delay }))

test(
  'the jobs of a replicated queue are counted, listed and changed',
  { skip: browserMissing() },
  async (t) => {
    await using cluster = await ReplicatedCluster.start({ natsServer: await natsProgram() })
    const connection = cluster.lookupd.httpAddress
    await using queue = new Queue('mail', { connection, attempts: 1, keepFinished: '7d' })
    let isRepaired = false
    queue.on('failed', () => {}).on('error', () => {})
    queue.work(({ data }) => assert.ok(data !== 'bad' || isRepaired, 'mailbox full'))
    await queue.addBulk([...jobsOf('good', 12), ...jobsOf('bad', 8), ...jobsOf('later', 60, '1d')])
    const flags = [`--lookupd-http-address=${connection}`, '--sample-interval=1s']
    await using admin = await startDaemon('nsqadmin', { flags })
    const browser = await launchBrowser()
    t.after(() => browser.close())
    const page = await browser.newPage({ reducedMotion: 'reduce' })
    const errors = watchErrors(page)
    const view = new AdminPage(page, admin.httpAddress)
    const expectCounts = async (delayed: number, finished: number, dead: number): Promise<void> => {
      await view.open('/queues')
      await page.getByRole('row', { name: `mail 0 ${delayed} 0 ${finished} ${dead}` }).waitFor()
      await view.open('/topics/mail/workers?view=jobs&state=finished')
      for (const name of [`Delayed ${delayed}`, `Finished ${finished}`, `Dead ${dead}`])
        await page.getByRole('link', { name, exact: true }).waitFor()
      await page.getByText(`Page 1: ${finished} jobs`).waitFor()
    }
    await expectCounts(60, 12, 8)
    await view.open('/topics/mail/workers')
    await page.getByText('Page 1: 50 jobs').waitFor()
    await view.button('Next page').click()
    await page.getByText('Page 2: 10 jobs').waitFor()

    isRepaired = true
    for (const [action, id, verb] of [
      ['Run now', 'later-1', 'Run now'],
      ['Cancel', 'later-2', 'Cancel job'],
      ['Retry', 'bad-1', 'Retry'],
      ['Drop', 'bad-2', 'Drop'],
      ['Run again', 'good-1', 'Run again'],
    ] as const) {
      await view.open(`/topics/mail/workers/job?id=${id}`)
      await view.button(`${action} ${id}`).click()
      await view.confirm(verb)
    }
    await expectCounts(58, 17, 6)

    const [leader] = await cluster.leaders('mail')
    await leader!.end('SIGTERM')
    await cluster.leaders('mail')
    await view.open('/topics/mail/workers/job?id=later-2')
    await page.getByText('cancelled', { exact: true }).waitFor()
    await expectCounts(58, 17, 6)
    await view.open('/topics/mail/workers/job?id=never-added')
    await page.getByText(/records .*go back to/).waitFor()
    assert.deepEqual(errors, [])
  },
)
