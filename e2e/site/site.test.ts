// The manual's site in Chromium. With TSQ_SCREENSHOTS=<folder>, it saves what it checks in light and dark.

import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { after, before, describe, test, type TestContext } from 'node:test'

import type { Browser, Locator, Page } from 'playwright-core'

import { browserMissing, launchBrowser, watchErrors } from '../nsqadmin/browser.ts'
import { OUTPUT, pagesWith, type Preview, run, startPreview } from './site.ts'

const SCREENSHOTS = process.env['TSQ_SCREENSHOTS']
const SCREENS = { desktop: { width: 1280, height: 900 }, phone: { width: 375, height: 740 } }
const VIEWS = (['desktop', 'phone'] as const).flatMap((screen) =>
  (['light', 'dark'] as const).map((scheme) => ({ screen, scheme })),
)
type View = (typeof VIEWS)[number]

describe("the manual's site", { skip: browserMissing() }, () => {
  let browser: Browser | undefined
  let preview: Preview | undefined

  before(async () => {
    run('npm', 'run', 'site')
    preview = await startPreview()
    browser = await launchBrowser()
  })
  after(async () => {
    await browser?.close()
    await preview?.stop()
  })

  /** Runs `visit` in a new browser profile, and fails if a page reports an error. */
  async function browse(
    { screen, scheme }: View,
    visit: (page: Page) => Promise<void>,
  ): Promise<void> {
    const options = { baseURL: preview!.url, viewport: SCREENS[screen], colorScheme: scheme }
    await using page = await browser!.newPage(options)
    const errors = watchErrors(page)
    await visit(page)
    assert.deepEqual(errors, [])
  }

  // The repository's own build cannot check these types, because it does not install the site's package.
  test('its code has no type errors', () => run('npx', 'tsc', '-p', 'site'))

  test('every link and image leads to a file of the site, and to its anchor', () => {
    const files = readdirSync(OUTPUT, { recursive: true, encoding: 'utf8' })
    const pages = new Map(
      files
        .filter((file) => file.endsWith('.html'))
        .map((file) => [`/${file}`, readFileSync(path.join(OUTPUT, file), 'utf8')]),
    )
    assert.ok(pages.size > 100, `only ${pages.size} pages found`)
    const broken = [...pages].flatMap(([page, html]) =>
      Array.from(
        html.matchAll(/<(?:a|img) [^>]*?(?:href|src)="(?!\w+:)([^"]+)"/g),
        ([, link]) => link!,
      )
        .filter((link) => {
          const { pathname, hash } = new URL(link, `http://site${page}`)
          const file = pathname.replace(/\/$/, '/index.html')
          if (hash === '' || !pages.has(file)) return !existsSync(path.join(OUTPUT, file))
          return !pages.get(file)!.includes(` id="${decodeURIComponent(hash.slice(1))}"`)
        })
        .map((link) => `${page}: ${link}`),
    )
    assert.deepEqual(broken, [])
  })

  test("an alert's runbook_url leads to its section, after the site's address", () =>
    browse(VIEWS[0]!, async (page) => {
      await page.goto('docs/guides/run/troubleshooting.md#the-disk-is-full')
      await page.waitForURL('**/troubleshooting.html#the-disk-is-full')
      await page.locator('#the-disk-is-full').waitFor()
    }))

  test('every page of the manual is on the site', () => {
    const docs = path.resolve(import.meta.dirname, '../../../docs')
    const missing = readdirSync(docs, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.md'))
      .map((file) => file.replace(/README\.md$/, 'index.md').replace(/\.md$/, '.html'))
      .filter((file) => !existsSync(path.join(OUTPUT, 'docs', file)))
    assert.deepEqual(missing, [])
  })

  test('the reference, the companions and the design pages have their own sidebars', () =>
    browse(VIEWS[0]!, async (page) => {
      for (const [address, part, title] of [
        ['docs/reference/', 'Operations', 'Disks'],
        ['docs/guides/companions/', 'Messages', 'Tailing and relaying'],
        ['docs/dev/', 'The broker', 'How delivery works'],
      ] as const) {
        await open(page, address)
        const sidebar = page.locator('.VPSidebar')
        await sidebar.getByRole('heading', { name: part, exact: true }).click()
        await sidebar.getByRole('link', { name: title, exact: true }).click()
        await page.getByRole('heading', { level: 1, name: title }).waitFor()
      }
    }))

  test('braces and placeholders stay text', () =>
    browse(VIEWS[0]!, async (page) => {
      await open(page, 'docs/reference/cli/tsq-schedule.html')
      assert.match(await page.locator('main').innerText(), /{{due}} and {{due_ms}}/)
      await open(page, 'docs/reference/cli/nsq_to_file.html')
      assert.match(await page.locator('main').innerText(), /<TOPIC>, <HOST>/)
    }))

  test("GitHub's alerts are boxes", () => {
    const pages = pagesWith('> [!')
    assert.ok(pages.size > 0)
    for (const [address, count] of pages) {
      const html = readFileSync(
        path.join(OUTPUT, address.replace(/(?<=^|\/)$/, 'index.html')),
        'utf8',
      )
      assert.equal(html.match(/custom-block github-alert/g)?.length, count, address)
    }
  })

  for (const view of VIEWS) {
    describe(`${view.screen}, ${view.scheme}`, () => {
      test('the sidebar leads to a page', () =>
        browse(view, async (page) => {
          await open(page, '')
          await capture(page, 'home', view)
          if (view.screen === 'phone') await page.getByRole('button', { name: 'Menu' }).click()
          const sidebar = page.locator('.VPSidebar')
          await sidebar.getByRole('heading', { name: 'Operate', exact: true }).click()
          await capture(page, 'sidebar', view)
          await sidebar.getByRole('link', { name: 'Troubleshooting' }).click()
          await page.getByRole('heading', { level: 1, name: 'Troubleshooting' }).waitFor()
        }))

      test('a picture follows the colour scheme', () =>
        browse(view, async (page) => {
          await open(page, [...pagesWith('<picture>').keys()][0]!)
          const image = page.locator('main img:visible').first()
          assert.match((await image.getAttribute('src'))!, new RegExp(`-${view.scheme}\\.`))
          await capture(image, 'picture', view)
        }))

      test('search finds a page', () =>
        browse(view, async (page) => {
          await open(page, '')
          await page.getByRole('button', { name: 'Search' }).click()
          await page.getByRole('searchbox').fill('why is my disk full')
          const results = page.locator('.VPLocalSearchBox .result')
          await results.first().waitFor()
          await capture(page, 'search', view)
          await results
            .and(page.locator('[href$="troubleshooting.html#the-disk-is-full"]'))
            .click({ position: { x: 20, y: 20 } })
          await page.getByRole('heading', { level: 1, name: 'Troubleshooting' }).waitFor()
        }))

      test('a tab switches every group, and the choice is remembered', () =>
        browse(view, async (page) => {
          const pages = [...pagesWith('<!-- tabs -->')].toSorted(([, a], [, b]) => b - a)
          const [address, count] = pages[0]!
          await open(page, address)
          const groups = page.locator('.vp-code-group')
          assert.equal(await groups.count(), count)
          const withPython = groups.filter({ has: page.locator('.language-python') })
          const python = groups.locator('.language-python:visible')
          assert.equal(await python.count(), 0)
          await withPython.last().locator('label', { hasText: 'Python' }).click()
          assert.equal(await python.count(), await withPython.count())
          assert.equal(await groups.locator('pre:visible').count(), count)
          await capture(page, 'tabs', view)
          await open(page, pages.at(-1)![0])
          await python.first().waitFor()
          await assertFits(page)
        }))

      test('every diagram is drawn', (t) =>
        browse(view, async (page) => {
          const pages = pagesWith('```mermaid')
          assert.ok(pages.size > 0)
          for (const [address, count] of pages) {
            await open(page, address)
            const diagrams = await page.locator('.diagram').all()
            assert.equal(diagrams.length, count, address)
            for (const [i, diagram] of diagrams.entries()) {
              const name = `diagram-${address.replace('.html', '').replaceAll('/', '-')}-${i + 1}`
              await assertDrawn(t, diagram, name)
              await capture(diagram, name, view)
            }
            await assertFits(page)
          }
        }))
    })
  }
})

/** Loads a page, and waits until its scripts have taken over. */
async function open(page: Page, address: string): Promise<void> {
  await page.goto(`./${address}`)
  await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined')
}

async function assertDrawn(t: TestContext, diagram: Locator, name: string): Promise<void> {
  const drawing = diagram.locator('> svg')
  const failure = diagram.filter({ hasText: 'could not be drawn' })
  await drawing.or(failure).waitFor()
  assert.deepEqual(await failure.allInnerTexts(), [], name)
  const { width, height } = (await drawing.boundingBox())!
  assert.ok(width > 50 && height > 50, `${name} measures ${width} by ${height}`)
  const fullWidth = Number((await drawing.getAttribute('viewBox'))!.split(' ')[2])
  assert.ok(width > 0.6 * fullWidth, `${name} has shrunk from ${fullWidth} to ${width} px`)
  assert.ok((await drawing.locator('text, .nodeLabel').count()) > 1, `${name} has no labels`)
  const room = (await diagram.boundingBox())!.width
  if (width > room + 1) t.diagnostic(`${name} scrolls sideways: ${Math.round(width)} px in ${room}`)
}

async function assertFits(page: Page): Promise<void> {
  const excess = await page.evaluate<number>('document.documentElement.scrollWidth - innerWidth')
  assert.ok(excess <= 0, `${page.url()} is ${excess} px wider than the screen`)
}

async function capture(
  subject: Page | Locator,
  name: string,
  { screen, scheme }: View,
): Promise<void> {
  if (SCREENSHOTS === undefined) return
  const file = path.join(SCREENSHOTS, `${name}-${screen}-${scheme}.png`)
  await subject.screenshot({ path: file, animations: 'disabled' })
}
