// NATS's members against the servers that run, and what a drained node leaves behind.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { findFreePort, NatsCluster, NsqdProcess, scriptOf, TempFolder, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 60_000, everyMs: 500 }
const SYSTEM = 'accounts { $SYS { users: [{ user: system, password: secret }] } }'

/** Returns the exit code, and after it the output. */
function tsq(...args: string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, [scriptOf('tsq'), ...args], (error, out, err) =>
      resolve(`${error?.code ?? 0} ${out}${err}`),
    )
  })
}

async function shows(args: string[], pattern: RegExp): Promise<string> {
  let last = ''
  await until(String(pattern), async () => pattern.test((last = await tsq(...args))), WAIT).catch(
    () => assert.match(last, pattern),
  )
  return last
}

function startNode(nats: NatsCluster, id: number, dataPath: string) {
  const flags = [
    `--replicate-to=${nats.urls.join()}`,
    `--replicate-monitor=${nats.monitors.join()}`,
  ]
  return NsqdProcess.start({ dataPath, flags: [`--node-id=${id}`, ...flags] })
}

test('a retired fourth server is named and removed, and so is a copied name', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  using folder = new TempFolder('members')
  using other = new TempFolder('members')
  await using nats = await NatsCluster.start(program)
  await using first = await startNode(nats, 1, folder.path)
  await using second = await startNode(nats, 2, other.path)
  const nodes = [first, second].map(({ httpAddress }) => `--nsqd-http-address=${httpAddress}`)
  await shows(['ok-to-stop', ...nodes], /^0 /)

  // As an upgrade of a generated cluster does.
  for (const server of nats.servers) {
    appendFileSync(server.configFile, SYSTEM)
    process.kill(server.pid, 'SIGHUP')
  }

  const ports = [await findFreePort(), await findFreePort(), await findFreePort()]
  const config = readFileSync(nats.servers[0]!.configFile, 'utf8')
    .replace('server_name: nats-1', 'server_name: nats-4')
    .replace(/store_dir: "[^"]*"/, `store_dir: "${folder.at('fourth')}"`)
    .replaceAll(/(listen|http): "127.0.0.1:\d+"/g, (_, key) => `${key}: "127.0.0.1:${ports.pop()}"`)
  writeFileSync(folder.at('fourth.conf'), config)
  const fourth = spawn(program, ['--config', folder.at('fourth.conf')], { stdio: 'ignore' })
  t.after(() => fourth.kill('SIGKILL'))
  const hasJoined = async () =>
    /"cluster_size":4/.test(JSON.stringify(await nats.servers[0]!.get('/jsz')))
  await until('NATS has four members', hasJoined, WAIT)

  writeFileSync(folder.at('password'), 'secret')
  const anonymous = ['cluster', 'forget', `--replicate-to=${nats.urls.join()}`]
  const login = ['--replicate-user=system', `--replicate-password-file=${folder.at('password')}`]
  const forget = (...args: string[]) => tsq(...anonymous, ...login, ...args)
  assert.match(await forget('nats-4'), /^1 .*nats-4 is running/)
  fourth.kill('SIGKILL')
  await once(fourth, 'exit')
  await shows(['ok-to-stop', ...nodes], /^1 .*needs 3 of its 4 members, and lacks nats-4/)
  await shows(['status', ...nodes], /^1 [^]*tsq cluster forget nats-4/)
  assert.match(await tsq(...anonymous, 'nats-4'), /^1 .*system account/)
  assert.match(await forget('nats-5'), /^1 .*not a member.* nats-3, nats-4/)
  assert.match(await forget('--dry-run', 'nats-4'), /^0 dry run.*nats-3\n/)
  assert.match(await forget('nats-4'), /^0 removed nats-4.* nats-1, nats-2, nats-3\n/)
  await shows(['ok-to-stop', ...nodes], /^0 /)

  const lost = nats.servers[2]!
  await lost.lose()
  await shows([...anonymous, ...login, 'nats-3'], /^1 .*only 2 members of NATS run/)
  const copied = readFileSync(lost.configFile, 'utf8').replace('name: nats-3', 'name: nats-1')
  writeFileSync(lost.configFile, copied)
  lost.start()
  const status = await shows(['status', '--all', ...nodes], /same name, nats-1/)
  assert.doesNotMatch(status, /firewall/)
})

test('check --drained passes from a complete drain until the next start', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  using staying = new TempFolder('drained')
  using leaving = new TempFolder('drained')
  await using nats = await NatsCluster.start(program)
  await using first = await startNode(nats, 1, staying.path)
  await using second = await startNode(nats, 2, leaving.path)
  const nodes = [first, second].map(({ httpAddress }) => `--nsqd-http-address=${httpAddress}`)
  await shows(['topic', 'set', 'orders', 'partitions=2', ...nodes], /^0 /)
  await shows(['ok-to-stop', ...nodes], /^0 /)
  assert.match(await tsq('drain', second.httpAddress, ...nodes), /^0 /)
  await until('it has left', () => !second.isRunning, WAIT)
  assert.match(await tsq('check', '--drained', leaving.path), /^0 [^]*no problems found/)

  for (const copy of readdirSync(leaving.at('shards')).filter((name) => /^\d/.test(name))) {
    writeFileSync(leaving.at(`shards/${copy}/.stranded`), '')
    assert.match(await tsq('check', '--drained', leaving.path), /^1 [^]*NATS has lost/)
  }

  await (await startNode(nats, 2, leaving.path))[Symbol.asyncDispose]()
  assert.match(await tsq('check', '--drained', leaving.path), /^1 [^]*no complete drain/)
})
