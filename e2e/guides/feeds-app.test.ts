// The app of "Build a feeds app", exactly as printed, in Chromium. Its page has another origin than the feeds.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { findFreePort } from '@tsq/testing'
import type { Page } from 'playwright-core'

import { blocksOf, GuideFeeds, ROOT } from '../feeds/guide.ts'
import { browserMissing, launchBrowser, watchErrors } from '../nsqadmin/browser.ts'

async function submit(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label).first().fill(text)
  await page.keyboard.press('Enter')
}

test(
  'a page on another origin posts, likes, comments and sees notifications arrive',
  { skip: browserMissing() },
  async (t) => {
    const port = await findFreePort()
    const origin = `http://127.0.0.1:${port}`
    await using service = await GuideFeeds.start()
    const { folder } = service
    symlinkSync(path.join(ROOT, 'node_modules'), folder.at('node_modules'))
    const [server = '', ...script] = blocksOf('feeds-app.md', 'mjs')
    writeFileSync(folder.at('server.mjs'), server)
    writeFileSync(folder.at('page.js'), script.join('\n'))
    writeFileSync(folder.at('index.html'), blocksOf('feeds-app.md', 'html')[0]!)
    await using feeds = await service.run(
      blocksOf('feeds-app.md', 'toml')[0]!.replace('http://127.0.0.1:8080', origin),
    )
    const { realtime_address: realtime } = JSON.parse(await feeds.get('/ready')) as {
      realtime_address: string
    }
    const app = spawn(process.execPath, ['server.mjs'], {
      cwd: folder.path,
      env: { ...process.env, PORT: String(port), FEEDS: feeds.httpAddress, REALTIME: realtime },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    t.after(() => app.kill())
    await once(app.stdout, 'data')
    const browser = await launchBrowser()
    t.after(() => browser.close())

    const errors: string[][] = []
    const open = async (user: string): Promise<Page> => {
      const page = await browser.newPage()
      errors.push(watchErrors(page))
      await page.goto(`${origin}/?user=${user}`)
      await page.getByText('0 new').waitFor()
      return page
    }
    const [anna, bob] = await Promise.all([open('anna'), open('bob')])
    await submit(bob, 'Text', 'Soup & <b>bread</b>')
    await bob.getByText('bob: Soup & <b>bread</b>').waitFor()
    await submit(anna, 'Name', 'bob')
    await anna.getByText('bob: Soup').waitFor()
    await submit(bob, 'Text', 'Rain')
    await anna.getByRole('listitem').filter({ hasText: 'Rain' }).waitFor()

    await anna
      .getByRole('listitem')
      .filter({ hasText: 'Soup' })
      .getByRole('button', { name: 'Like (0)' })
      .click()
    await bob.getByText('1 new: like by anna').waitFor()
    await anna.getByRole('button', { name: 'Unlike (1)' }).waitFor()
    assert.match(await anna.getByRole('listitem').first().innerText(), /Soup/)
    await submit(anna, 'Comment', 'Tasty')
    await bob.getByText('2 new: comment by anna, like by anna').waitFor()
    await anna.getByText('anna: Tasty').waitFor()
    await anna.getByRole('button', { name: 'Unlike (1)' }).click()
    await bob.getByText('1 new: comment by anna').waitFor()
    assert.deepEqual(errors.flat(), [])
  },
)
