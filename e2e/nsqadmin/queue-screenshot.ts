// The picture in the guide to background jobs: a queue's finished jobs, in light and in dark.
//   node e2e/dist/nsqadmin/queue-screenshot.js
// Writes docs/images/queue-{light,dark}.webp.

import { writeFile } from 'node:fs/promises'
import path from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

import { seededRandom, until } from '@tsq/testing'
import { Queue } from 'tsq'

import { launchBrowser } from './browser.ts'
import { startCluster } from './cluster.ts'
import { packed } from './packed.ts'

const FOLDER = path.resolve(import.meta.dirname, '../../../docs/images')
const SIZE = { width: 1280, height: 646 }
const USERS = ['ann', 'bob', 'chen', 'dana', 'emil', 'fatima', 'gus']
const JOBS = 140

interface Mail {
  readonly to: string
  readonly order: number
}

const random = seededRandom()

function jobOf(name: string, order: number): { id: string; name: string; data: Mail } {
  const to = `${USERS[order % USERS.length]}@example.com`
  return { id: `${name}-${order}`, name, data: { to, order } }
}

async function fill(mail: Queue<Mail>): Promise<void> {
  const add = (name: string, from: number, length: number, delay = '0s'): Promise<unknown> =>
    mail.addBulk(Array.from({ length }, (_, i) => ({ ...jobOf(name, from + i), delay })))
  const idle = (): Promise<void> =>
    until('the jobs have run', async () => {
      const { waiting, running } = await mail.counts()
      return waiting + running === 0
    })
  mail.on('failed', () => undefined)
  mail.work(
    async ({ data }) => {
      await pause(80 + 300 * random())
      if (data.order % 50 === 7) throw new Error('mailbox full')
    },
    { concurrency: 20 },
  )
  await add('reminder', 1_010, 38, '14d')
  await add('receipt', 1_000, JOBS)
  await idle()
  await mail.cancel('reminder-1017')
  await mail.promote('reminder-1012')
  await add('invoice', 1_000 + JOBS, 3)
  await idle()
}

const cluster = await startCluster([], true)
try {
  await using browser = await launchBrowser()
  const connection = cluster.nsqds[0].httpAddress
  await using mail = new Queue<Mail>('mail', { connection, attempts: 1, keepFinished: '7d' })
  await fill(mail)
  const page = await browser.newPage({ viewport: SIZE })
  const packer = await browser.newPage()
  await page.goto(
    `http://${cluster.admin.httpAddress}/topics/mail/workers?view=jobs&state=finished`,
  )
  await page.getByRole('heading', { name: 'mail' }).waitFor()
  await page.getByRole('table').waitFor()
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' })
    const picture = await packed(packer, await page.screenshot())
    const file = path.join(FOLDER, `queue-${colorScheme}.webp`)
    await writeFile(file, picture)
    console.log(`${file}: ${picture.length} bytes`)
  }
} finally {
  await cluster.close()
}
