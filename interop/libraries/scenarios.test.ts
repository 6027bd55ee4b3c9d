// Runs every scenario against the Python and the Go library.

import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { hashPassword } from '@tsq/daemon'
import { makeCertificates, NsqdProcess, startDaemon, TempFolder } from '@tsq/testing'

import { prepareOrSkip } from '../skip.ts'
import { buildDriver, LANGUAGES } from './driver.ts'
import { CALLS } from './scenarios/calls.ts'
import { CONNECTIONS } from './scenarios/connections.ts'
import { HANDLERS } from './scenarios/handlers.ts'
import { LIMITS } from './scenarios/limits.ts'
import { type Servers, Stage } from './stage.ts'

const USERS = `[[users]]
name = "app"
password_hash = "${await hashPassword('pw')}"
authorizations = [{ topic = ".*", channels = [".*"], permissions = ["declare", "subscribe_only"] }]`

// The scenarios mostly wait.
test('the libraries', { concurrency: 4, timeout: 300_000 }, async (t) => {
  const drivers = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
  if (drivers === undefined) return
  using folder = new TempFolder('libraries')
  writeFileSync(folder.at('users.toml'), USERS)
  const { ca, cert, key, clientCert, clientKey } = makeCertificates()
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  await using other = await NsqdProcess.start({ killsOnDispose: true })
  await using secured = await NsqdProcess.start({
    killsOnDispose: true,
    flags: [
      `--tls-cert=${cert}`,
      `--tls-key=${key}`,
      `--tls-root-ca-file=${ca}`,
      '--tls-client-auth-policy=require-verify',
      '--https-address=127.0.0.1:0',
      `--auth-users-file=${folder.at('users.toml')}`,
      '--http-auth',
    ],
  })
  await using lookupd = await startDaemon('nsqlookupd')
  await using webUi = await startDaemon('nsqadmin', {
    flags: [`--nsqd-http-address=${other.httpAddress}`],
  })
  const urls = [`https://${secured.httpsAddress}`]
  const login = { urls, secret: 'app:pw\n', ca, cert: clientCert, key: clientKey }
  const servers: Servers = { folder, nsqd, other, secured, login, lookupd, webUi }

  const shared = LANGUAGES.flatMap((language, i) => {
    // Python's two sets of classes share their connections' code.
    const scenarios = {
      ...HANDLERS,
      ...LIMITS,
      ...CALLS,
      ...(language !== 'asyncio' && CONNECTIONS),
    }
    return Object.entries(scenarios).map(([name, play]) =>
      t.test(`${language}: ${name}`, (own) => play(new Stage(own, servers, drivers[i]!))),
    )
  })
  await Promise.all(shared)
})
