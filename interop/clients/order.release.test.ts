// With order_by, the messages of a key are handled sequentially, even with unmodified clients that run many handlers at
// once, failing handlers, and a kill of nsqd.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'

import { DaemonProcess, KeyProgress, type Numbered, Random, TempFolder, until } from '@tsq/testing'

import { buildPython, buildReference, installNsqjs } from '../build.ts'
import { commandOf } from '../daemons/command.ts'
import { interopFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import type { CommandLine } from './clients.ts'

const KEYS = 50
const MESSAGES_A_KEY = 40
const MESSAGES: readonly Numbered[] = Array.from({ length: KEYS * MESSAGES_A_KEY }, (_, i) => ({
  key: i % KEYS,
  n: 1 + Math.floor(i / KEYS),
}))
/** This message fails more often than the default limit at which go-nsq and pynsq silently finish it. */
const STUBBORN: Numbered = { key: 7, n: 3 }
const STUBBORN_FAILURES = 8
const KILLS = 2
const LIMIT_MS = 60_000

interface ForwardingClient {
  readonly name: string
  prepare(): Promise<CommandLine>
}

const clients: readonly ForwardingClient[] = [
  {
    name: 'go-nsq (nsq_to_http)',
    prepare: async () => [
      await buildReference('nsq_to_http'),
      '--n=200',
      // No delay, to keep the test short.
      '--consumer-opt=default_requeue_delay,0',
      '--consumer-opt=max_backoff_duration,0',
      // Otherwise it silently finishes a message on its sixth delivery.
      '--consumer-opt=max_attempts,0',
    ],
  },
  {
    name: 'pynsq',
    prepare: async () => [await buildPython(), join(interopFolder, 'python', 'forward.py')],
  },
  {
    name: 'nsqjs',
    prepare: async () => {
      await installNsqjs()
      return [process.execPath, join(interopFolder, 'nsqjs', 'forward.js')]
    },
  },
]

/** The endpoint that receives the messages. One in ten fails, and one fails repeatedly. */
async function startHandler(progress: KeyProgress, onHandled: () => void): Promise<Server> {
  const random = new Random(1)
  let failuresLeft = STUBBORN_FAILURES
  const fails = ({ key, n }: Numbered): boolean => {
    if (key !== STUBBORN.key || n !== STUBBORN.n || failuresLeft === 0) return random.chance(0.1)
    failuresLeft -= 1
    return true
  }
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const body = await text(request).catch(() => undefined)
    // The client was killed while it sent this.
    if (body === undefined) return
    const message = JSON.parse(body) as Numbered
    progress.delivered(message)
    if (fails(message)) {
      response.writeHead(500).end()
      return
    }
    progress.finished(message)
    onHandled()
    response.end()
  }
  const server = createServer((request, response) => void handle(request, response))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return server
}

for (const client of clients) {
  test(`${client.name} handles the messages of a key in order`, async (t) => {
    const command = await prepareOrSkip(t, () => client.prepare())
    if (command === undefined) return
    const nsqdCommand = await commandOf('ours', 'nsqd')
    const folder = new TempFolder('interop-order')
    t.after(() => folder[Symbol.dispose]())
    const start = async (): Promise<DaemonProcess> => {
      const addresses = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
      const started = new DaemonProcess([
        ...nsqdCommand,
        `--data-path=${folder.path}`,
        ...addresses,
      ])
      await started.listening()
      return started
    }
    let nsqd = await start()
    t.after(() => nsqd.end('SIGKILL'))
    const ask = async (method: string, path: string, body = ''): Promise<string> => {
      const init = method === 'GET' ? {} : { method, body }
      const answer = await fetch(`http://${nsqd.httpAddress}${path}`, init)
      assert.equal(answer.status, 200, path)
      return answer.text()
    }
    await ask('PUT', '/topic/settings?topic=orders', '{"order_by":"json:/key"}')
    await ask('POST', '/channel/create?topic=orders&channel=billing')
    const lines = MESSAGES.map((message) => JSON.stringify(message)).join('\n')
    await ask('POST', '/mpub?topic=orders', lines)

    const progress = new KeyProgress()
    let handled = 0
    const server = await startHandler(progress, () => (handled += 1))
    t.after(() => {
      server.closeAllConnections()
      server.close()
    })
    const post = `--post=http://127.0.0.1:${(server.address() as AddressInfo).port}/`
    const [program, ...args] = command
    for (let round = 0; round <= KILLS; round++) {
      const flags = [`--nsqd-tcp-address=${nsqd.tcpAddress}`, '--topic=orders', '--channel=billing']
      const running = spawn(program, [...args, ...flags, post], { stdio: 'ignore' })
      t.after(() => running.kill('SIGKILL'))
      // A client may exit by itself as soon as nsqd is killed.
      const exited = once(running, 'exit')
      if (round < KILLS) {
        const enough = ((round + 1) * MESSAGES.length) / (KILLS + 1)
        await until('some are handled', () => handled >= enough, { timeoutMs: LIMIT_MS })
        await nsqd.end('SIGKILL')
      } else {
        const isEmpty = async (): Promise<boolean> => {
          const stats = await ask('GET', '/stats?format=json&topic=orders')
          return /"depth":0,"backend_depth":0,"in_flight_count":0,"deferred_count":0/.test(stats)
        }
        await until('all are handled', isEmpty, { timeoutMs: LIMIT_MS, everyMs: 100 })
      }
      running.kill('SIGKILL')
      await exited
      if (round < KILLS) nsqd = await start()
    }
    assert.equal(progress.failure, undefined)
    progress.assertComplete(new Map(MESSAGES.map(({ key }) => [key, MESSAGES_A_KEY])))
  })
}
