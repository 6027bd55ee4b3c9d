// The times of a shutdown in docs/reference/limits.md.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'

import { ManualTimers, moduleFile } from '@tsq/testing'

import { HttpServer, silentLogger } from '../../src/index.ts'

test('open HTTP requests have 5 s', async () => {
  const timers = new ManualTimers()
  const responders: ((text: string) => void)[] = []
  const asked = new EventTarget()
  const handle = () =>
    new Promise<string>((resolve) => {
      responders.push(resolve)
      asked.dispatchEvent(new Event('asked'))
    })
  const server = await HttpServer.start({
    address: '127.0.0.1:0',
    routes: [{ method: 'GET', path: '/held', handle }],
    logger: silentLogger(),
    timers,
  })
  const ask = async () => {
    const socket = connect(server.port, '127.0.0.1')
    let text = ''
    socket.on('data', (chunk) => (text += String(chunk)))
    socket.write('GET /held HTTP/1.1\r\nHost: x\r\n\r\n')
    await once(asked, 'asked')
    return { received: once(socket, 'close').then(() => text) }
  }
  const [inTime, late] = [await ask(), await ask()]
  const closed = server.close()
  timers.advance(4_999)
  responders[0]!('OK')
  assert.match(await inTime.received, /^HTTP\/1.1 200/)
  timers.advance(1)
  assert.equal(await late.received, '')
  await closed
})

test('a daemon exits with 1 after 30 s, plus its wait for running handlers', async () => {
  const fixture = moduleFile(import.meta, '../fixtures/stuck-close')
  const outcome = await new Promise((resolve) => {
    const child = execFile(process.execPath, [fixture], (_, stdout) =>
      resolve([child.exitCode, stdout]),
    )
  })
  assert.deepEqual(outcome, [
    1,
    'running after 31999 ms\ntestd did not stop within 32 s, giving up\n',
  ])
})
