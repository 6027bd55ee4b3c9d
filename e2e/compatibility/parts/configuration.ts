// Configuration that a release generates: the embedded.cfg of openBroker(), and a password hash.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'

import type * as Tsq from 'tsq'

import { channelStats, getJson, post, startNsqd, THIS_CHECKOUT, tsq } from '../scenario.ts'

const PASSWORD = 'correct horse é'
const MAX_MSG_SIZE = 100
const SCHEDULE = { name: 'leap', topic: 'leap', cron: '0 0 29 2 *', body: '{"a":\n1}' }

export async function writeConfiguration(release: string, folder: string): Promise<void> {
  const library = pathToFileURL(path.resolve(release, 'packages/tsq/dist/src/index.js'))
  const { openBroker } = (await import(library.href)) as typeof Tsq
  const broker = await openBroker({
    dataPath: folder,
    msgTimeoutMs: 1_500,
    maxMsgSize: MAX_MSG_SIZE,
    newTopicChannels: ['send'],
    topics: [{ match: 'orders', max_attempts: 3 }],
    schedules: [{ ...SCHEDULE, missed: 'skip' }],
  })
  await broker.close()
  const hash = tsq(release, ['hash-password'], `${PASSWORD}\n`).trim()
  const user = ['[[users]]', 'name = "billing"', `password_hash = "${hash}"`, '']
  writeFileSync(path.join(folder, 'users.toml'), user.join('\n'))
}

const configFlag = (folder: string): string => `--config=${path.join(folder, 'embedded.cfg')}`

async function checkEmbedded(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [configFlag(folder)])
  await post(nsqd, '/pub?topic=orders', 'x'.repeat(MAX_MSG_SIZE))
  assert.equal((await nsqd.post('/pub?topic=orders', 'x'.repeat(MAX_MSG_SIZE + 1))).status, 413)
  assert.equal((await channelStats(nsqd, 'orders', 'send'))?.depth, 1)
  const { settings } = await getJson<{ settings: Record<string, unknown> }>(
    nsqd,
    '/topic/settings?topic=orders',
  )
  assert.equal(settings['max_attempts'], 3)
  const schedule = await getJson<object>(nsqd, '/schedule?name=leap')
  assert.deepEqual(schedule, { ...schedule, ...SCHEDULE, configured: true })
}

async function checkPassword(folder: string): Promise<void> {
  const users = `--auth-users-file=${path.join(folder, 'users.toml')}`
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [
    configFlag(folder),
    users,
    '--http-auth',
  ])
  for (const [password, status] of Object.entries({ [PASSWORD]: 200, wrong: 401 })) {
    const authorization = `Basic ${Buffer.from(`billing:${password}`).toString('base64')}`
    const response = await fetch(`http://${nsqd.httpAddress}/stats`, { headers: { authorization } })
    assert.equal(response.status, status, await response.text())
  }
}

export async function checkConfiguration(folder: string): Promise<void> {
  await checkEmbedded(folder)
  await checkPassword(folder)
}
