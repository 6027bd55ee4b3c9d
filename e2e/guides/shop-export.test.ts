// The export of examples/shop in Chromium. interop/install runs the rest of that example.

import assert from 'node:assert/strict'
import path from 'node:path'
import { test } from 'node:test'

import { DaemonProcess, NsqdProcess, until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { Client } from 'pg'

import { ROOT } from '../feeds/guide.ts'
import { axeViolations, browserMissing, launchBrowser, watchErrors } from '../nsqadmin/browser.ts'

const PATIENT = { timeoutMs: 30_000 }

test(
  "the shop's export shows its progress, outlasts a reload, and can be cancelled",
  { skip: browserMissing() || postgresMissing() },
  async (t) => {
    await using postgres = await TestPostgres.start()
    await using nsqd = await NsqdProcess.start()
    const variables = [`DATABASE_URL=${postgres.url}`, `TSQ_ADDRESS=${nsqd.httpAddress}`, 'PORT=0']
    const start = (file: string): DaemonProcess => {
      const program = [process.execPath, path.join(ROOT, 'examples/shop', file)]
      // DaemonProcess reads only standard error.
      return new DaemonProcess(['sh', '-c', 'exec env "$@" >&2', 'sh', ...variables, ...program])
    }
    const addOrders = async (count: number): Promise<void> => {
      const db = new Client(postgres.url)
      await db.connect()
      const insert =
        "INSERT INTO orders (customer, cents) SELECT 'ann', generate_series(1, $1::int)"
      await db.query(insert, [count])
      await db.end()
    }
    await using setup = start('setup.js')
    assert.equal((await setup.ended).code, 0, setup.output)
    await addOrders(2)
    await using server = start('server.js')
    await until('the server listens', () => server.output.includes('open http'), PATIENT)
    const origin = /open (\S+)/.exec(server.output)![1]!

    const browser = await launchBrowser()
    t.after(() => browser.close())
    const page = await browser.newPage()
    const errors = watchErrors(page)
    const press = (name: string) => page.getByRole('button', { name }).click()
    const says = (text: string) => page.getByRole('status').getByText(text).waitFor()
    await page.goto(origin)
    await press('Export')
    await says('Waiting for a worker')
    assert.deepEqual(await axeViolations(page), [])

    // The job does not change, so only the signal can end the first watch.
    await page.reload()
    await until('the watch ends', () => server.output.includes('stopped watching'), PATIENT)
    await says('Waiting for a worker')

    await using worker = start('worker.js')
    await says('The export is ready')
    const href = await page.getByRole('link', { name: 'Download' }).getAttribute('href')
    assert.equal(
      await (await fetch(new URL(href!, origin))).text(),
      '{"id":1,"customer":"ann","cents":1}\n{"id":2,"customer":"ann","cents":2}\n',
    )

    await addOrders(998)
    await press('Export')
    await page.locator('progress[max="1000"]:not([value="0"])').waitFor()
    await press('Cancel')
    await says('The export was cancelled')
    assert.equal(await page.locator('progress:visible, a:visible, #cancel:visible').count(), 0)
    await page.reload()
    await says('The export was cancelled')
    await page.goto(`${origin}#unknown`)
    await says('There is no such export')

    assert.deepEqual(errors, [])
    for (const program of [server, worker]) {
      assert.equal((await program.stop()).code, 0, program.output)
      assert.doesNotMatch(program.output, /^(?!open |stopped watching |report )./m)
    }
  },
)
