// Tested with Miniflux 2.3.6. It needs PostgreSQL.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'

import { findFreePort } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'
import type { Page } from 'playwright-core'

import { start } from '../programs.ts'
import { download, follow, passwordOf, requireProgram, type Site, USERS } from './site.ts'

const SUBMIT = 'main form button[type=submit]'

function rssAt(origin: string): string {
  const items = [1, 2, 3].map(
    (n) =>
      `<item><title>Story ${n}</title><link>${origin}/${n}</link><pubDate>0${n} Jan 2024 10:00:00 GMT</pubDate><description>Text ${n}</description></item>`,
  )
  return `<rss version="2.0"><channel><title>News</title><link>${origin}/</link>${items.join('')}</channel></rss>`
}

async function logIn(page: Page, user: string): Promise<void> {
  await page.goto('/')
  await page.fill('[name=username]', user)
  await page.fill('[name=password]', passwordOf(user))
  await follow(page, SUBMIT)
}

async function browse(page: Page): Promise<void> {
  for (const path of ['/unread', '/feeds', '/history']) await page.goto(path)
}

export async function miniflux(_snapshot: string, t: TestContext): Promise<Site> {
  await requireProgram('miniflux')
  const postgres = await TestPostgres.listen()
  t.after(() => postgres[Symbol.asyncDispose]())
  const news = createServer(({ url, headers }, response) =>
    url === '/rss' ? response.end(rssAt(`http://${headers.host}`)) : response.writeHead(404).end(),
  )
  await once(news.listen(0, '127.0.0.1').unref(), 'listening')
  const serve = async (database: string, ...more: string[]) => {
    const port = await findFreePort()
    const settings = [
      `DATABASE_URL=postgres://tsq@127.0.0.1:${postgres.port}/${database}?sslmode=disable`,
      `LISTEN_ADDR=127.0.0.1:${port}`,
      'DISABLE_SCHEDULER_SERVICE=1',
      'FETCHER_ALLOW_PRIVATE_NETWORKS=1',
    ]
    return {
      ...(await start(['env', ...settings, ...more, 'miniflux'], /Starting HTTP server/)),
      port,
    }
  }
  await postgres.query('CREATE DATABASE snapshot')
  for (const user of USERS) {
    const account = [`ADMIN_USERNAME=${user}`, `ADMIN_PASSWORD=${passwordOf(user)}`]
    await using _ = await serve('snapshot', 'RUN_MIGRATIONS=1', 'CREATE_ADMIN=1', ...account)
  }
  let copies = 0
  return {
    rules: [],
    regressions: [
      { request: /^GET \/export/, text: 'xmlUrl', replacement: 'corrupt' },
      { request: /^POST \/entry\/star/, text: 'OK', replacement: 'Wrong' },
    ],
    accountOf: (username) => ({ username, password: passwordOf(username) }),
    async serve() {
      const database = `copy${++copies}`
      await postgres.query(`CREATE DATABASE ${database} TEMPLATE snapshot`)
      return serve(database)
    },
    logIn,
    browse,
    async use(page, user) {
      await logIn(page, user)
      await page.goto('/category/create')
      await page.fill('[name=title]', `Reading of ${user}`)
      await follow(page, SUBMIT)
      await page.goto('/subscribe')
      await page.fill('[name=url]', `http://127.0.0.1:${(news.address() as AddressInfo).port}/rss`)
      await follow(page, SUBMIT)
      await follow(page, '.item-title a')
      await Promise.all([
        page.waitForResponse(/\/star\//),
        page.locator('[data-toggle-starred]').first().click(),
      ])
      await page.goto('/keys/create')
      await page.fill('[name=description]', 'phone')
      await follow(page, SUBMIT)
      await download(page, '/export')
      for (const path of ['/starred', '/settings', '/sessions']) await page.goto(path)
      await browse(page)
    },
  }
}
