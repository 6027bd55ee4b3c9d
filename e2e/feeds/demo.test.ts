// `tsq up --demo feeds`, as a visitor walks through its page.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { parseRanking } from '@tsq/feeds'
import { until } from '@tsq/testing'
import type { Locator, Page } from 'playwright-core'
import { parse } from 'smol-toml'

import { UpCluster } from '../cluster/up-cluster.ts'
import { axeViolations, browserMissing, launchBrowser, watchErrors } from '../nsqadmin/browser.ts'

const POSTS = 'ol button'

/** The values shown under this name for each post, in order. */
async function countsOf(page: Page, name: 'likes' | 'higher'): Promise<number[]> {
  const texts = await page.locator(POSTS).allInnerTexts()
  const count = new RegExp(`([\\d,]+)\\s+${name}`)
  return texts.map((text) => Number(count.exec(text)?.[1]?.replaceAll(',', '') ?? 0))
}

test('editing the score reorders the feed', { skip: browserMissing() }, async (t) => {
  await using cluster = await UpCluster.start(() => [
    '--demo=feeds',
    '--nsqlookupd=0',
    '--nsqadmin=false',
  ])
  const url = `http://${await cluster.http('demo')}/`
  const browser = await launchBrowser()
  t.after(() => browser.close())
  const page = await browser.newPage({ reducedMotion: 'reduce' })
  const errors = watchErrors(page)
  const strangers: string[] = []
  page.on('request', (request) => {
    if (!request.url().startsWith(url)) strangers.push(request.url())
  })
  await page.goto(url)
  const score = page.getByLabel('Score', { exact: true })
  const tile = (label: string): Locator => page.locator(`dt:text-is("${label}") + dd`)
  const message = page.getByRole('status').first()
  await page.locator(POSTS).nth(13).waitFor()

  await t.test('by a field', async () => {
    await score.fill('reaction_counts.like')
    // Likes come in all the time.
    await until('the posts are in the order of their likes', async () => {
      const likes = await countsOf(page, 'likes')
      const isFalling = likes.every((count, at) => at === 0 || count <= likes[at - 1]!)
      return isFalling && likes[0]! > likes.at(-1)!
    })
    await page.getByRole('row', { name: /^reaction_counts\.like \d+$/ }).waitFor()
  })

  await t.test('reactions arrive live', async () => {
    await page.getByText(/^Live: \S+ (?:liked|commented on) a post by/).waitFor({ timeout: 60_000 })
  })

  await t.test('an error is shown at its position, and the feed is unchanged', async () => {
    await score.fill('simple_gaus(time) * likes')
    await message.filter({ hasText: 'did you mean simple_gauss?' }).waitFor()
    assert.equal(await page.locator('mark').allInnerTexts().then(String), 'simple_gaus')
    assert.equal(await page.locator(POSTS).count(), 14)
    await page.getByRole('button', { name: 'Newest' }).click()
    await page.locator('mark').waitFor({ state: 'detached' })
    assert.deepEqual([...new Set(await countsOf(page, 'higher'))], [0])
  })

  await t.test('the expression can be exported', async () => {
    const text = 'simple_gauss(time) * (topic == "stars" ? 2 : 1)'
    await score.fill(text)
    await page.getByText('Use it in your own feeds').click()
    const written = await page.locator('details pre').innerText()
    const { groups } = parse(written) as { groups: [{ ranking: { mine: unknown } }] }
    assert.equal(parseRanking('mine', groups[0].ranking.mine).score.text, text)
  })

  await t.test('the keyboard steps through the next days', async () => {
    const slider = page.getByRole('slider', { name: 'Time' })
    await slider.focus()
    await page.keyboard.press('End')
    await page.getByRole('heading', { name: /sees in 5 days$/ }).waitFor()
    await page.keyboard.press('Home')
    await page.getByRole('heading', { name: /sees now$/ }).waitFor()
  })

  await t.test('the fan-out latency is shown', async () => {
    await tile('Fan-out').filter({ hasText: /[1-9]/ }).waitFor()
    await tile('Lag, active readers').filter({ hasText: /\d/ }).waitFor()
    await tile('Lag, all others').filter({ hasText: /\d/ }).waitFor()
  })

  await t.test('works on a phone and in dark mode, and is accessible', async () => {
    assert.deepEqual(await axeViolations(page), [])
    await page.emulateMedia({ colorScheme: 'dark' })
    assert.deepEqual(await axeViolations(page, 'colours'), [])
    await page.setViewportSize({ width: 360, height: 740 })
    const width = await page.evaluate('document.documentElement.scrollWidth')
    assert.equal(width, 360)
  })
  assert.deepEqual([errors, strangers], [[], []])
})
