// Tested with Gitea 1.25.5. It does not run as root, so it runs as nobody.

import { chmodSync, cpSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

import { findFreePort } from '@tsq/testing'
import type { Page } from 'playwright-core'

import { start } from '../programs.ts'
import { download, follow, passwordOf, requireProgram, run, type Site, USERS } from './site.ts'

/** Configures the folder, and returns the arguments of `setpriv` that run Gitea in it. */
async function prepare(folder: string, port: number): Promise<string[]> {
  const settings = `RUN_USER = nobody
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = ${port}
ROOT_URL = http://127.0.0.1:${port}/
PUBLIC_URL_DETECTION = auto
DISABLE_SSH = true
OFFLINE_MODE = true
GRACEFUL_HAMMER_TIME = 1s
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
`
  writeFileSync(join(folder, 'app.ini'), settings)
  chmodSync(dirname(folder), 0o711)
  await run('chown', ['-R', 'nobody', folder])
  const user = [
    '--reuid=nobody',
    '--regid=65534',
    '--clear-groups',
    'env',
    'USER=nobody',
    `HOME=${folder}`,
  ]
  return [...user, 'gitea', `--work-path=${folder}`, `--config=${join(folder, 'app.ini')}`]
}

async function logIn(page: Page, user: string): Promise<void> {
  await page.goto('/user/login')
  await page.fill('[name=user_name]', user)
  await page.fill('[name=password]', passwordOf(user))
  await follow(page, 'form button.primary')
}

export async function gitea(snapshot: string): Promise<Site> {
  await requireProgram('gitea')
  const command = await prepare(snapshot, await findFreePort())
  await run('setpriv', [...command, 'migrate'])
  for (const user of USERS) {
    const account = [
      `--username=${user}`,
      `--password=${passwordOf(user)}`,
      `--email=${user}@example.com`,
    ]
    await run('setpriv', [
      ...command,
      'admin',
      'user',
      'create',
      ...account,
      '--must-change-password=false',
    ])
  }
  return {
    rules: [],
    regressions: [
      { request: /^GET \/attachments\//, text: '12.50', replacement: 'corrupt' },
      { request: /^POST .*issues\/new/, text: 'issues/1', replacement: 'issues/77' },
    ],
    accountOf: (user) => ({ user_name: user, password: passwordOf(user) }),
    async serve(folder) {
      cpSync(snapshot, folder, { recursive: true })
      const port = await findFreePort()
      const words = ['setpriv', ...(await prepare(folder, port)), 'web']
      // Gitea can hang in its graceful shutdown, and nothing reads this copy afterwards.
      return { ...(await start(words, /Starting new Web server/, undefined, 'SIGKILL')), port }
    },
    logIn,
    async browse(page) {
      for (const path of ['/issues', '/user/settings']) await page.goto(path)
    },
    async use(page, user) {
      await logIn(page, user)
      await page.goto('/repo/create')
      await page.fill('[name=repo_name]', 'shop')
      await follow(page, 'form button.primary')
      await page.goto(`/${user}/shop/issues/new`)
      await page.fill('[name=title]', 'Wrong total')
      const file = {
        name: 'invoice.txt',
        mimeType: 'text/plain',
        buffer: Buffer.from('total 12.50'),
      }
      await page.setInputFiles('.dz-hidden-input', file)
      const id = await page.locator('input[name=files]').inputValue()
      await follow(page, '#new-issue button:has-text("Create Issue")')
      await download(page, `/attachments/${id}`)
      await page.goto(`/${user}/shop/issues`)
    },
  }
}
