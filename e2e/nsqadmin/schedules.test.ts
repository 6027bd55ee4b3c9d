// Schedules in the web UI.

import assert from 'node:assert/strict'
import { describe } from 'node:test'

import { skipEach } from '@tsq/testing'

import { AdminPage } from './admin-page.ts'
import { browserMissing, launchBrowser, watchErrors } from './browser.ts'
import { startCluster } from './cluster.ts'

const { it } = skipEach(browserMissing())

describe('schedules in a browser', () => {
  it('creates, runs, edits, pauses and deletes a schedule, and shows its next runs', async (t) => {
    const cluster = await startCluster()
    t.after(() => cluster.close())
    await using browser = await launchBrowser()
    const page = await browser.newPage({ reducedMotion: 'reduce', timezoneId: 'UTC' })
    page.setDefaultTimeout(20_000)
    const errors = watchErrors(page)
    const view = new AdminPage(page, cluster.admin.httpAddress)
    const row = page.getByRole('row').filter({ hasText: 'leap' })
    const confirm = async (verb: string): Promise<void> => {
      await view.button(`${verb} leap`).click()
      await page.getByRole('dialog').getByRole('button', { name: verb }).click()
      await view.button('Close').click()
    }

    await view.open('/schedules')
    await view.button('New Schedule').click()
    await page.getByLabel('Name', { exact: true }).fill('leap')
    await page.getByLabel('Topic').fill('reports')
    await page.getByLabel('Cron pattern or interval').fill('0 4 29 2 *')
    await page.getByLabel('Time zone').fill('Europe/Berlin')
    await page.getByLabel('Skip while this id is pending').fill('report')
    await page.getByLabel('Body').fill('<b>{{due}}</b>')
    await view.button('Save').click()
    await row
      .getByText(/-02-29 03:00:00 UTC/)
      .nth(2)
      .waitFor()
    await confirm('Run')
    await row.getByRole('cell', { name: '1', exact: true }).waitFor()

    await view.button('New Schedule').click()
    for (const label of [/^Name/, /^Topic/, /^Body/]) await page.getByLabel(label).fill('leap')
    await page.getByLabel('Cron pattern or interval').fill('1h')
    await view.button('Save').click()
    await page.getByText(/there is a schedule leap already/).waitFor()
    await view.button('Cancel').click()

    await view.button('Edit leap').click()
    assert.equal(await page.getByLabel('Body').inputValue(), '<b>{{due}}</b>')
    assert.equal(await page.getByLabel('Skip while this id is pending').inputValue(), 'report')
    await view.inspect('schedules')
    assert.deepEqual(errors, [])
    await page.getByLabel('Cron pattern or interval').fill('61 * * * *')
    await view.button('Save').click()
    await page.getByText(/Invalid value for minute/).waitFor()
    await page.getByLabel('Cron pattern or interval').fill('12h')
    await view.button('Save').click()
    await row.getByText('every 12h').waitFor()

    await confirm('Pause')
    await row.getByText('paused').waitFor()
    await confirm('Delete')
    await page.getByText('No schedules.').waitFor()
  })
})
