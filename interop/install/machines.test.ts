// Checks our container and systemd files with third-party linters.

import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { missingTool } from '@tsq/testing'
import { installHadolint } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const contrib = join(repositoryFolder, 'contrib')

/** Gives the exit code, and what was printed. */
async function outcome(command: string, args: readonly string[]): Promise<[number, string]> {
  const child = execFile(command, args)
  let said = ''
  for (const output of [child.stdout, child.stderr]) {
    output?.on('data', (text: string) => (said += text))
  }
  const [code] = (await once(child, 'close')) as [number]
  return [code, said]
}

void test('hadolint finds nothing in the Dockerfile', async (t) => {
  const hadolint = await prepareOrSkip(t, installHadolint)
  if (hadolint === undefined) return
  const args = ['--no-color', join(repositoryFolder, 'Dockerfile')]
  assert.deepEqual(await outcome(hadolint, args), [0, ''])
})

void test('systemd finds nothing in the units', async (t) => {
  if (spawnSync('systemd-analyze', ['--version']).status !== 0) {
    t.skip(missingTool('systemd-analyze', 'apt-get install systemd'))
    return
  }
  const folder = join(contrib, 'systemd')
  const units = readdirSync(folder).map((name) => join(folder, name))
  assert.deepEqual(await outcome('systemd-analyze', ['verify', ...units]), [0, ''])
})

void test('the units of the programs that gossip may list the network interfaces', () => {
  for (const program of ['nsqd', 'nsqlookupd']) {
    const unit = readFileSync(join(contrib, `systemd/${program}.service`), 'utf8')
    assert.match(unit, /^RestrictAddressFamilies=.*\bAF_NETLINK\b/m)
  }
})

void test('tsq-health reports what each route answered, and asks /live if /ping needs TLS', async (t) => {
  const replies = new Map<string, [number, string]>([['/live', [200, 'OK']]])
  const server = createServer(({ url = '' }, response) => {
    const [status, body] = replies.get(url)!
    response.writeHead(status).end(body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  const script = join(contrib, 'docker/health.sh')

  for (const [route, status, body, code, said] of [
    ['ping', 200, 'OK', 0, '200 OK'],
    ['ping', 503, 'NOK - draining', 1, '503 NOK - draining'],
    ['ping', 500, 'NOK - ENOSPC: write', 0, '500 NOK - ENOSPC: write'],
    ['ready', 503, 'NOK - disk not writable', 0, '503 NOK - disk not writable'],
    ['ping', 500, 'NOK - EIO: write', 1, '500 NOK - EIO: write'],
    ['ready', 503, 'NOK - disk not writable', 1, '503 NOK - disk not writable'],
    ['ping', 403, 'TLS_REQUIRED', 0, '200 OK'],
    ['ready', 403, 'FORBIDDEN', 1, '403 FORBIDDEN'],
  ] as const) {
    replies.set(`/${route}`, [status, body])
    const target = `${port}/${route}`
    assert.deepEqual(await outcome(script, [target]), [code, `${target}: ${said}\n`])
  }

  await once(server.close(), 'close')
  const closed = `${port}/ping`
  assert.deepEqual(await outcome(script, [closed]), [1, `${closed}: no response\n`])
})
