// Limits of docs/reference/limits.md that all daemons share.

import assert from 'node:assert/strict'
import childProcess from 'node:child_process'
import { scryptSync } from 'node:crypto'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'
import { test } from 'node:test'

import { Connections } from '../src/http/server/connections.ts'
import { HttpServer, silentLogger } from '../src/index.ts'
import { BodyBudget } from '../src/net/body-budget.ts'
import { ConnectionMemory } from '../src/net/connection-memory.ts'
import { isPassword } from '../src/password.ts'
import { Pattern, PatternBudget } from '../src/pattern.ts'
import { exitProcess } from '../src/process/exit.ts'
import { memoryBytes } from '../src/process/memory.ts'
import { exchange } from './support/raw-http.ts'

test('a DNS lookup may hold up the exit until 25 s into a shutdown', (t) => {
  const watchdogs: string[][] = []
  t.mock.method(childProcess, 'spawn', (_: string, args: string[]) => watchdogs.push(args.slice(3)))
  t.mock.method(process, 'getActiveResourcesInfo', () => ['GetAddrInfoReqWrap'])
  t.mock.method(process, 'removeAllListeners', () => process)
  t.mock.method(process, 'exit', () => {})
  syncBuiltinESMExports()
  try {
    const exit: (code: number, spentMs: number) => void = exitProcess
    exit(0, 0)
    exit(1, 23_999)
    exit(0, 25_001)
  } finally {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  }
  // An exit always gets a second.
  assert.deepEqual(watchdogs, [
    ['SIGTERM', '25000'],
    ['SIGKILL', '1001'],
    ['SIGTERM', '1000'],
  ])
})

function isAccepted(password: string): Promise<boolean> {
  const [cost, salt] = [{ N: 1_024, r: 1, p: 1 }, Buffer.alloc(16)]
  return isPassword(password, { ...cost, salt, key: scryptSync(password, salt, 32, cost) })
}

test('a password has up to 1 KiB', async () => {
  assert.equal(await isAccepted('é'.repeat(512)), true)
  assert.equal(await isAccepted(`${'é'.repeat(512)}x`), false)
})

/** Whether a second body is read on, when both together have this size. */
function isRead(connectionBytes: number, totalBytes: number): boolean {
  const { bodies } = new ConnectionMemory(connectionBytes)
  const [first, second] = [{ resumeBody() {} }, { resumeBody() {} }]
  const SECOND_BYTES = 128 * 1024
  bodies.received(second, SECOND_BYTES)
  // The body that crosses the limit is read to its end.
  bodies.received(first, totalBytes - SECOND_BYTES)
  const result = bodies.received(second, SECOND_BYTES)
  for (const reader of [second, first]) bodies.release(reader)
  return result
}

test('large bodies take half of --connection-bytes, or 1/16 of the memory if that is less', () => {
  for (const [connectionBytes, limit] of [
    [16 * 2 ** 20, 8 * 2 ** 20],
    [memoryBytes(), Math.floor(memoryBytes() / 16)],
  ] as const) {
    assert.equal(isRead(connectionBytes, limit), true)
    assert.equal(isRead(connectionBytes, limit + 1), false)
  }
})

test('an HTTP connection counts as unused after 75 s', (t) => {
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  const server = new EventEmitter()
  const connections = new Connections(server as never, 1, () => true, assert.fail)
  const sockets = [new Socket(), new Socket()]
  for (const socket of sockets) server.emit('connection', socket)
  const closedAt = (ms: number) => {
    nowMs = ms
    connections.closeStaleExcess()
    return sockets.map((socket) => socket.destroyed)
  }
  assert.deepEqual(closedAt(74_999), [false, false])
  assert.deepEqual(closedAt(75_000), [true, false])
})

test('a body of up to 64 KiB never waits for memory', () => {
  const budget = new BodyBudget(0, { after: () => () => {} })
  const goesOn = (bytes: number) => budget.received({ resumeBody() {} }, bytes)
  // One body may always exceed the budget.
  assert.deepEqual([goesOn(2 ** 20), goesOn(65_536), goesOn(65_537)], [true, true, false])
})

test('the URL and headers of a request have 16 KiB by default', async (t) => {
  const routes = [{ method: 'GET', path: '/ping', handle: () => 'OK' }] as const
  const server = await HttpServer.start({ address: '127.0.0.1:0', routes, logger: silentLogger() })
  t.after(() => server.close())
  // Node counts the URL, and the names and values of the headers.
  const statusAt = async (bytes: number) => {
    const url = '/ping?'.padEnd(bytes - 'Hostlocalhost'.length - 'Connectionclose'.length, 'x')
    const request = `GET ${url} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`
    return (await exchange(server, request)).status
  }
  assert.deepEqual([await statusAt(16_383), await statusAt(16_384)], [200, 431])
})

const compileWith = (left: number) => new Pattern('a{1000}', { left })

test('the patterns of a response have a budget of 100,000 instructions', () => {
  const budget = new PatternBudget()
  assert.equal(budget.left, 100_000)
  assert.ok(new Pattern('a{1000}', budget))
  const cost = 100_000 - budget.left
  assert.ok(compileWith(cost))
  assert.throws(() => compileWith(cost - 1), /too large/)
})
