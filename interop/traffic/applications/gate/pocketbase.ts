// Tested with PocketBase 0.40.4, built from its examples/base.

import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { findFreePort } from '@tsq/testing'
import type { Page } from 'playwright-core'

import { start } from '../programs.ts'
import { passwordOf, requireProgram, run, type Site, USERS } from './site.ts'

const accountOf = (user: string) => ({
  identity: `${user}@example.com`,
  password: passwordOf(user),
})

const MIGRATION = `migrate((app) => {
  const users = app.findCollectionByNameOrId('users')
  users.authAlert.enabled = false
  app.save(users)
  for (const { identity, password } of ${JSON.stringify(USERS.map(accountOf))}) {
    const user = new Record(users)
    user.set('email', identity)
    user.set('password', password)
    app.save(user)
  }
  const rule = '@request.auth.id != ""'
  app.save(new Collection({
    name: 'notes', type: 'base',
    listRule: rule, viewRule: rule, createRule: rule, updateRule: rule, deleteRule: rule,
    fields: [
      { name: 'text', type: 'text' },
      { name: 'file', type: 'file' },
      { name: 'owner', type: 'relation', collectionId: users.id },
      { name: 'created', type: 'autodate', onCreate: true },
      { name: 'updated', type: 'autodate', onCreate: true, onUpdate: true },
    ],
  }))
})`

const PAGE = `<!doctype html><title>Notes</title><script>
const NOTES = 'collections/notes/records'
let session
async function call(method, path, given) {
  const isJson = given !== undefined && !(given instanceof FormData)
  const headers = { ...(session && { authorization: session.token }), ...(isJson && { 'content-type': 'application/json' }) }
  const response = await fetch('/api/' + path, { method, headers, body: isJson ? JSON.stringify(given) : given })
  if (!response.ok) throw new Error(path + ': ' + response.status)
  return /json/.test(response.headers.get('content-type')) ? response.json() : response.text()
}
async function logIn(account) {
  session = await call('POST', 'collections/users/auth-with-password', account)
}
async function browse() {
  session = await call('POST', 'collections/users/auth-refresh')
  const { items } = await call('GET', NOTES + '?sort=-created&expand=owner')
  await call('GET', NOTES + '/' + items.at(-1).id)
}
async function work(user) {
  const events = new EventSource('/api/realtime')
  const { lastEventId: clientId } = await new Promise((resolve) => events.addEventListener('PB_CONNECT', resolve))
  await call('POST', 'realtime', { clientId, subscriptions: ['notes/*'] })
  for (const thing of ['lamp', 'desk', 'sofa']) {
    const form = new FormData()
    form.set('text', user + ' buys a ' + thing)
    form.set('owner', session.record.id)
    form.set('file', new File(['total 12.50 for a ' + thing], 'invoice.txt'))
    const { id, collectionId, file } = await call('POST', NOTES, form)
    await call('GET', ['files', collectionId, id, file].join('/'))
    await call('PATCH', NOTES + '/' + id, { text: user + ' has a ' + thing })
    if (thing === 'desk') await call('DELETE', NOTES + '/' + id)
  }
  await browse()
  await call('POST', 'realtime', { clientId, subscriptions: [] })
  // The other stream is still open when the recording ends.
  if (user === 'anna') events.close()
}
</script>`

async function logIn(page: Page, user: string): Promise<void> {
  await page.goto('/')
  await page.evaluate(`logIn(${JSON.stringify(accountOf(user))})`)
}

const flagsFor = (folder: string): string[] => [`--dir=${join(folder, 'pb_data')}`, '--dev=false']

export async function pocketbase(snapshot: string): Promise<Site> {
  await requireProgram('pocketbase')
  for (const name of ['pb_migrations', 'public']) mkdirSync(join(snapshot, name))
  writeFileSync(join(snapshot, 'pb_migrations/1900000000_notes.js'), MIGRATION)
  writeFileSync(join(snapshot, 'public/index.html'), PAGE)
  await run('pocketbase', ['migrate', 'up', ...flagsFor(snapshot)])
  await run('pocketbase', [
    'superuser',
    'create',
    ...Object.values(accountOf('root')),
    ...flagsFor(snapshot),
  ])
  return {
    rules: [],
    regressions: [
      { request: /^GET \/api\/files\//, text: '12.50', replacement: 'corrupt' },
      {
        request: /^POST .*notes\/records/,
        text: /(?<="owner":")\w+/,
        replacement: 'w7r0n9o2w4n1e8r',
      },
    ],
    accountOf,
    async serve(folder) {
      cpSync(snapshot, folder, { recursive: true })
      const port = await findFreePort()
      const flags = [`--http=127.0.0.1:${port}`, `--publicDir=${join(snapshot, 'public')}`]
      return {
        ...(await start(['pocketbase', 'serve', ...flags, ...flagsFor(folder)], /Server started/)),
        port,
      }
    },
    logIn,
    browse: (page) => page.evaluate('browse()'),
    async use(page, user) {
      await logIn(page, user)
      await page.evaluate(`work('${user}')`)
    },
  }
}
