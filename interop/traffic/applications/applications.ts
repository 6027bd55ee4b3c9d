// Two real web applications, and what a user does with each in a browser.

import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

import type { Page } from 'playwright-core'

import { buildPythonWith, makeOnce } from '../../build.ts'
import { cacheFolder, interopFolder } from '../../folders.ts'

const run = promisify(execFile)
const HERE = join(interopFolder, 'traffic/applications')

export interface Application {
  /** The program, and the folder to run it in. It prints its port. */
  serve(database: string): { readonly words: readonly string[]; readonly cwd: string }
  /** @param skipsIds whether new rows get other ids, which overlap with the usual ones */
  create(database: string, skipsIds: boolean): Promise<void>
  /** Its rows, without the ids and times that the server has made up. */
  dump(database: string): Promise<unknown>
  use(page: Page, user: string): Promise<void>
}

async function press(page: Page, name: string, role: 'button' | 'link' = 'button'): Promise<void> {
  const loaded = page.waitForEvent('load')
  await page.getByRole(role, { name, exact: true }).first().click()
  await loaded
}

export async function logIn(page: Page, user: string): Promise<void> {
  await page.fill('[name=username]', user)
  await page.fill('[name=password]', `password of ${user}`)
  await press(page, 'Log in')
}

export async function django(): Promise<Application> {
  const cwd = join(HERE, 'django')
  const python = await buildPythonWith(join(cwd, 'requirements.txt'))
  const manage = (...words: string[]) => run(python, ['-B', 'serve.py', ...words], { cwd })
  return {
    serve: (database) => ({ words: [python, '-B', 'serve.py', 'serve', database], cwd }),
    async create(database, skipsIds) {
      await manage('create', database)
      if (skipsIds) await manage('skip-ids', database)
    },
    dump: async (database) => JSON.parse((await manage('dump', database)).stdout),
    async use(page, user) {
      await page.goto('/admin/')
      await logIn(page, user)
      for (const [thing, button] of [
        ['lamp', 'Save and continue editing'],
        ['desk', 'Save'],
        ['sofa', 'Save'],
      ] as const) {
        await page.goto('/admin/shop/product/add/')
        await page.fill('[name=name]', `${user}-${thing}`)
        await page.fill('[name=price]', '2')
        await press(page, button)
      }
      await press(page, `${user}-desk`, 'link')
      await page.fill('[name=price]', '5')
      await press(page, 'Save and continue editing')
      await press(page, 'History', 'link')
      await page.goto(`/admin/shop/product/?q=${user}`)
      await press(page, `${user}-lamp`, 'link')
      await press(page, 'Delete')
      await press(page, 'Yes, I’m sure')
      await page
        .getByRole('row', { name: `${user}-sofa` })
        .getByRole('checkbox')
        .check()
      await page.selectOption('[name=action]', 'delete_selected')
      await press(page, 'Run')
      await press(page, 'Yes, I’m sure')
      await press(page, 'Log out')
    },
  }
}

/** Runs in the page. */
const USE_API = `(async () => {
  const headers = {
    'x-csrf-token': document.querySelector('[name=csrf-token]').content,
    'content-type': 'application/json',
  }
  const call = async (method, path, body) => {
    const response = await fetch('/api' + path, { method, headers, body: JSON.stringify(body) })
    if (!response.ok) throw new Error(path + ': ' + response.status)
    return response.status === 204 ? undefined : response.json()
  }
  const events = new EventSource('/api/events')
  const event = () => new Promise((resolve) => (events.onmessage = resolve))
  await event()
  const id = Number(location.pathname.split('/').pop())
  await Promise.all([event(), call('PATCH', '/notes/' + id, { stars: id + 1 })])
  events.close()
  const first = await call('POST', '/comments', { note_id: id, text: 'first' })
  await call('POST', '/comments', { note_id: id, text: 'second' })
  await call('DELETE', '/comments/' + first.id)
  await call('GET', '/notes')
  await call('GET', '/notes')
})()`

export async function express(): Promise<Application> {
  const source = join(HERE, 'express')
  const lock = readFileSync(join(source, 'package-lock.json'))
  const digest = createHash('sha256').update(lock).digest('hex').slice(0, 12)
  const cwd = await makeOnce(join(cacheFolder, `express-${digest}`), async (output) => {
    mkdirSync(output)
    for (const name of ['package.json', 'package-lock.json'])
      copyFileSync(join(source, name), join(output, name))
    await run('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: output })
  })
  return {
    serve: (database) => ({ words: [process.execPath, join(source, 'serve.js'), database], cwd }),
    create: async (database, skipsIds) =>
      writeFileSync(database, JSON.stringify({ nextId: skipsIds ? 4 : 1, notes: [] })),
    async dump(database) {
      const { notes } = JSON.parse(readFileSync(database, 'utf8')) as { notes: object[] }
      return notes
        .map((note) => JSON.stringify(note, ['user', 'text', 'stars', 'comments']))
        .toSorted()
    },
    async use(page, user) {
      await page.goto('/')
      await logIn(page, user)
      for (const text of ['milk', 'bread']) {
        await page.fill('[name=text]', text)
        await press(page, 'Add')
        await page.evaluate(USE_API)
        await page.goto('/')
      }
      await press(page, 'Log out')
    },
  }
}
