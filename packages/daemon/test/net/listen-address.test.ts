import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { lstatSync, readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import { test } from 'node:test'
import { TempFolder } from '@tsq/testing'
import {
  formatListenAddress,
  listen,
  ListenError,
  parseListenAddress,
} from '../../src/net/listen-address.ts'

test('host and port are split as Go splits them', () => {
  assert.deepEqual(parseListenAddress('0.0.0.0:4150'), { kind: 'tcp', host: '0.0.0.0', port: 4150 })
  assert.deepEqual(parseListenAddress(':4150'), { kind: 'tcp', host: '', port: 4150 })
  assert.deepEqual(parseListenAddress('[::1]:4150'), { kind: 'tcp', host: '::1', port: 4150 })
  assert.deepEqual(parseListenAddress('localhost:0'), { kind: 'tcp', host: 'localhost', port: 0 })
})

test('anything else is the path of a Unix socket', () => {
  for (const path of ['/run/nsqd.sock', 'nsqd.sock', './a:b/c', '::1', '1:2:3']) {
    assert.deepEqual(parseListenAddress(path), { kind: 'unix', path })
  }
})

test('an empty address and a bad port are refused', () => {
  for (const text of ['', 'host:65536', ':http', 'host:-1']) {
    assert.throws(() => parseListenAddress(text), ListenError, text)
  }
})

test('a port alone is refused with the form to use', async () => {
  await assert.rejects(listen(createServer(), '8080'), {
    name: 'ListenError',
    message: 'listen (8080) failed - expected host:port, such as 127.0.0.1:8080 or :8080',
  })
})

test('addresses are written as they are read', () => {
  for (const text of ['127.0.0.1:80', '[::1]:80', '/a/b', ':80']) {
    assert.equal(formatListenAddress(parseListenAddress(text)), text)
  }
})

test('listen returns the bound port, and reports a port in use', async () => {
  const server = createServer()
  const bound = await listen(server, '127.0.0.1:0')
  assert.ok(bound.kind === 'tcp' && bound.port > 0)
  const text = formatListenAddress(bound)
  await assert.rejects(listen(createServer(), text), {
    code: 'ERR_LISTEN',
    message: `listen (${text}) failed - listen tcp ${text}: bind: address already in use`,
  })
  server.close()
  await once(server, 'close')
})

test('0.0.0.0 accepts connections on every loopback address, IPv6 included', async (t) => {
  const server = createServer((socket) => socket.end())
  t.after(() => server.close())
  const bound = await listen(server, '0.0.0.0:0')
  assert.ok(bound.kind === 'tcp' && bound.host === '0.0.0.0')
  const hasIpv6 = Object.values(networkInterfaces())
    .flat()
    .some((one) => one?.address === '::1')
  for (const host of hasIpv6 ? ['127.0.0.1', '::1'] : ['127.0.0.1'])
    await once(connect(bound.port, host), 'connect')
})

test('a stale Unix socket is replaced, but not a live one or another file', async (t) => {
  using folder = new TempFolder('socket')
  const [socket, file] = [folder.at('s'), folder.at('f')]
  const crash = `net.createServer().listen(process.argv[1], () => process.kill(process.pid, 'SIGKILL'))`
  spawnSync(process.execPath, ['--eval', crash, socket])
  assert.ok(lstatSync(socket).isSocket())
  const server = createServer((peer) => peer.destroy())
  t.after(() => server.close())
  assert.deepEqual(await listen(server, socket), { kind: 'unix', path: socket })
  await assert.rejects(listen(createServer(), socket), /address already in use/)
  await once(connect(socket), 'close')
  writeFileSync(file, 'kept')
  await assert.rejects(listen(createServer(), file), /address already in use/)
  assert.equal(readFileSync(file, 'utf8'), 'kept')
})

test('a burst of connections waits in the backlog while the process is busy', async (t) => {
  const count = 600
  const limit = process.platform === 'linux' && readFileSync('/proc/sys/net/core/somaxconn', 'utf8')
  if (Number(limit) < count) return t.skip('the kernel allows no such backlog')
  const server = createServer((socket) => socket.destroy())
  t.after(() => server.close())
  const address = await listen(server, '127.0.0.1:0')
  assert.ok(address.kind === 'tcp')
  const dial = `let left = ${count}
    for (let i = 0; i < ${count}; i++)
      net.connect(${address.port}, '127.0.0.1', () => --left === 0 && process.exit(0))`
  // Nothing is accepted until this returns.
  assert.equal(spawnSync(process.execPath, ['-e', dial], { timeout: 20_000 }).status, 0)
})
