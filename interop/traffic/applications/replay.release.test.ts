// Three users work with Django's admin and with an Express application in Chromium, at the same time. The recording,
// which has no password and no session, is replayed to the same version and to versions with a planted regression.

import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'

import { findFreePort, TempFolder } from '@tsq/testing'

import { prepareOrSkip } from '../../skip.ts'
import { type Application, django, express } from './applications.ts'
import { browserMissing, launchBrowser, start, TSQ, tsq } from './programs.ts'

const USERS = ['anna', 'ben', 'cleo']
const WITHOUT_ASSETS = '--filter=!(path contains "/static/")'
const options = { skip: browserMissing(), timeout: 600_000 }

async function serve(application: Application, database: string, ...regression: string[]) {
  const { words, cwd } = application.serve(database)
  const server = await start([...words, ...regression], /^\d+$/m, cwd)
  return { ...server, address: `127.0.0.1:${/^\d+$/m.exec(server.output())![0]}` }
}

/** Also has the browser export each user's traffic as HAR. */
async function record(application: Application, folder: TempFolder): Promise<void> {
  await using server = await serve(application, folder.at('recorded.db'))
  const proxy = `127.0.0.1:${await findFreePort()}`
  const flags = [`--proxy=${proxy}`, `--proxy-to=${server.address}`]
  await using _ = await start(
    [
      process.execPath,
      TSQ,
      'record',
      '--protocol=http',
      ...flags,
      `--output=${folder.at('all.tsqrec')}`,
    ],
    /clients may connect/,
  )
  await using browser = await launchBrowser()
  await Promise.all(
    USERS.map(async (user) => {
      const recordHar = { path: folder.at(`${user}.har`) }
      await using context = await browser.newContext({ baseURL: `http://${proxy}`, recordHar })
      await application.use(await context.newPage(), user)
    }),
  )
}

async function check(
  t: TestContext,
  install: () => Promise<Application>,
  comparison: readonly string[],
  regressions: Readonly<Record<string, RegExp>>,
): Promise<void> {
  const application = await prepareOrSkip(t, install)
  if (application === undefined) return
  using folder = new TempFolder('applications')
  await application.create(folder.at('recorded.db'), false)
  await application.create(folder.at('snapshot.db'), true)
  await record(application, folder)
  const recorded = await application.dump(folder.at('recorded.db'))
  const accounts = USERS.map((username) => ({ username, password: `password of ${username}` }))
  writeFileSync(folder.at('users.json'), JSON.stringify(accounts))
  const masked = [folder.at('all.tsqrec'), `--credentials=${folder.at('users.json')}`]
  const replay = async (words: readonly string[], ...regression: string[]) => {
    copyFileSync(folder.at('snapshot.db'), folder.at('target.db'))
    await using target = await serve(application, folder.at('target.db'), ...regression)
    // A port of the recording may have been given to the target since.
    const to = [`--to=http://${target.address}`, '--same-cluster']
    const result = await tsq('replay', ...words, ...to, '--speed=max', '--compare', ...comparison)
    return { ...result, rows: await application.dump(folder.at('target.db')) }
  }

  await t.test('the recording has no password and no session', () => {
    const [bytes, har] = ['all.tsqrec', 'anna.har'].map((name) =>
      readFileSync(folder.at(name), 'latin1'),
    )
    const cookies = har!.match(/(?<=(?:sessionid|csrftoken|connect\.sid)=)[\w%.]{20,}/g)!
    for (const secret of ['password+of', ...cookies]) {
      assert.ok(har!.includes(secret), secret)
      assert.ok(!bytes!.includes(secret), secret)
    }
  })
  await t.test('without --correlate, nobody is logged in', async () => {
    const { code, rows } = await replay([...masked, WITHOUT_ASSETS])
    assert.equal(code, 1)
    assert.notDeepEqual(rows, recorded)
  })
  const sources = { recording: masked, HAR: USERS.map((user) => folder.at(`${user}.har`)) }
  for (const [name, words] of Object.entries(sources)) {
    await t.test(`the same version has no difference and the same rows: ${name}`, async () => {
      const { code, output, rows } = await replay([...words, '--correlate'])
      t.diagnostic(output)
      assert.equal(code, 0, output)
      assert.deepEqual(rows, recorded)
    })
  }
  for (const [regression, finding] of Object.entries(regressions)) {
    await t.test(`a planted regression is found: ${regression}`, async () => {
      const { code, output } = await replay([...masked, '--correlate', WITHOUT_ASSETS], regression)
      assert.equal(code, 1, output)
      assert.match(output, finding)
    })
  }
}

test("Django's admin", options, (t) =>
  check(
    t,
    django,
    // The list has the rows of all users, and the history has times.
    [
      '--compare-bodies=all',
      '--ignore=GET /admin/shop/product/ $',
      '--ignore=GET /admin/shop/product/:id/history/ $',
    ],
    {
      'lost-write':
        /change\/: 3 of \d+ different\n {2}input#id_price\[value\]: .*\n.*value="5".*\n.*value="2"/,
      redirect: /header location: 3 responses.*\n.*\n +replayed {2}\/admin\/\n/,
      crash: /status 200 → 500: 3 responses/,
    },
  ),
)

test('Express with sessions', options, (t) =>
  check(t, express, ['--ignore=**.created_at'], {
    'lost-write': /\$\.notes\[\]\.stars: 6 responses/,
    field: /\$\.count: 6 responses.*\n.*\n +replayed {2}\(absent\)/,
    type: /\$\.count: 6 responses.*\n +recorded {2}1\n +replayed {2}"1"/,
  }),
)
