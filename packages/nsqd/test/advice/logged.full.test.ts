// What a real nsqd has logged or refused, as `tsq status` shows it.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, existsSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import path from 'node:path'
import { test, type TestContext } from 'node:test'

import { clusterStatus } from '@tsq/admin'
import { testAdvice } from '@tsq/admin/testing'
import { hashPassword } from '@tsq/daemon'
import { until } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'

async function findingsAt(nsqd: Nsqd, nsqdSecret = '') {
  const servers = { lookupds: [], nsqds: [nsqd.httpAddress] }
  const { findings } = await clusterStatus({ servers, isWholeCluster: false, nsqdSecret })
  // The disk of the test's machine may be almost full.
  return findings.filter(({ code }) => code !== 'DISK_ALMOST_FULL')
}

async function statusOf(nsqd: Nsqd, secret = ''): Promise<string> {
  return (await findingsAt(nsqd, secret)).map(({ level, cause }) => `${level} ${cause}`).join('\n')
}

const request = (nsqd: Nsqd, target: string, headers = {}) =>
  fetch(`http://${nsqd.httpAddress}${target}`, { method: 'POST', headers })
const fileOf = ({ options }: Nsqd) => path.join(options.dataPath, '.tsq-warnings')

async function damagedTopic(t: TestContext): Promise<string> {
  const dataPath = await temporaryFolder(t)
  const nsqd = await runNsqd(t, { dataPath })
  await request(nsqd, '/topic/create?topic=t')
  await nsqd.close()
  writeFileSync(path.join(dataPath, 'topics/t/settings.json'), '{')
  return dataPath
}

testAdvice('PROBLEM_LOGGED.read', async (follow, t) => {
  await using nsqd = await runNsqd(t, { dataPath: await damagedTopic(t) })
  assert.match(
    await statusOf(nsqd),
    /^warning .*the cause remains: TOPIC\(t\): settings.json is damaged/,
  )
  await follow(
    () => findingsAt(nsqd),
    () =>
      fetch(`http://${nsqd.httpAddress}/topic/settings?topic=t`, {
        method: 'PUT',
        body: '{"retain_for":0}',
      }),
  )
})

testAdvice('PROBLEM_LOGGED.withheld', async (follow, t) => {
  const hash = await hashPassword('password')
  const usersFile = path.join(await temporaryFolder(t), 'users.toml')
  const user = (name: string) => `[[users]]\nname = "${name}"\npassword_hash = "${hash}"\n`
  const all = 'authorizations = [{ topic = ".*", channels = [".*"], permissions = ["manage"] }]\n'
  writeFileSync(usersFile, `${user('monitor')}${user('admin')}operate = true\n${all}`)
  await using nsqd = await runNsqd(t, {
    dataPath: await damagedTopic(t),
    usersFile,
    httpAuth: true,
  })
  await follow(
    () => findingsAt(nsqd, 'monitor:password'),
    async ({ cause }) => {
      assert.doesNotMatch(cause, /settings/)
      assert.match(await statusOf(nsqd, 'admin:password'), /settings.json is damaged/)
      await request(nsqd, '/topic/delete?topic=t', { authorization: 'Bearer admin:password' })
    },
  )
})

const ENDINGS: Record<string, (nsqd: Nsqd) => unknown> = {
  'a shutdown': (nsqd) => nsqd.close(),
  'a kill': (nsqd) => until('the line is saved', () => existsSync(fileOf(nsqd))),
  'a crash': (nsqd) => nsqd.logger.recent.onCrash!(),
}
for (const [ending, end] of Object.entries(ENDINGS)) {
  test(`an error before ${ending} is shown after the restart, as plain text`, async (t) => {
    const dataPath = await temporaryFolder(t)
    const first = await runNsqd(t)
    first.broker.onDefect(new Error('a \u001B[2Jdefect'))
    await end(first)
    copyFileSync(fileOf(first), path.join(dataPath, '.tsq-warnings'))
    await using second = await runNsqd(t, { dataPath })
    assert.match(await statusOf(second), /^warning .* 1 error before a restart.*a \[2Jdefect$/)
  })
}

test('a damaged file of warnings is a notice', async (t) => {
  const dataPath = await temporaryFolder(t)
  writeFileSync(path.join(dataPath, '.tsq-warnings'), '{"logged":7}')
  await using nsqd = await runNsqd(t, { dataPath })
  assert.match(await statusOf(nsqd), /^notice .*cannot read the earlier warnings.*$/)
})

test('clients that disconnect rudely or speak another protocol cause no finding', async (t) => {
  const nsqd = await runNsqd(t)
  const cut = 'POST /pub?topic=t HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\nx'
  for (const port of [nsqd.tcpPort, nsqd.httpPort]) {
    for (const bytes of ['', '  V2SUB t c\nRDY 1\n', '  V2PUB t\n\0\0', cut]) {
      const socket = connect(port, '127.0.0.1').on('error', () => {})
      await once(socket, 'connect')
      socket.write(bytes)
      await statusOf(nsqd)
      socket.resetAndDestroy()
    }
  }
  assert.equal(await statusOf(nsqd), '')
})

test('a refused request to /receive is a notice', async (t) => {
  const nsqd = await runNsqd(t, { autoCreateTopics: false })
  await request(nsqd, '/receive?topic=t&channel=c')
  assert.match(await statusOf(nsqd), /^notice .*: TOPIC_NOT_FOUND for \/receive from 127\.0\.0\.1$/)
})

test('a parameter that is accepted and ignored is a notice', async (t) => {
  const nsqd = await runNsqd(t)
  await fetch(`http://${nsqd.httpAddress}/pub?topic=t&source=web`, { method: 'POST', body: 'm' })
  assert.match(await statusOf(nsqd), /^notice .* logged 1 warning.*source/m)
})
