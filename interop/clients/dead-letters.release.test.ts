// Unmodified clients whose handlers always fail. go-nsq and pynsq silently finish a message on its sixth delivery,
// which max_attempts=5 prevents.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { buildPython, buildReference, installNsqjs } from '../build.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { interopFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import type { CommandLine } from './clients.ts'

const MESSAGES = 10_000
const LIMIT_MS = 120_000
const LINES = Array.from({ length: MESSAGES }, (_, id) => `{"id":${id}}`).join('\n')

interface FailingClient {
  readonly name: string
  prepare(): Promise<CommandLine>
}

const clients: readonly FailingClient[] = [
  {
    name: 'go-nsq (nsq_to_http, whose server is down)',
    prepare: async () => [
      await buildReference('nsq_to_http'),
      '--post=http://127.0.0.1:9/bills',
      '--n=200',
      // No delay, to keep the test short.
      '--consumer-opt=default_requeue_delay,0',
      '--consumer-opt=max_backoff_duration,0',
    ],
  },
  {
    name: 'pynsq',
    prepare: async () => [await buildPython(), join(interopFolder, 'python', 'fail.py')],
  },
  {
    name: 'nsqjs',
    prepare: async () => {
      await installNsqjs()
      return [process.execPath, join(interopFolder, 'nsqjs', 'fail.js')]
    },
  },
]

for (const client of clients) {
  test(`every message that ${client.name} fails five times is dead-lettered`, async (t) => {
    const command = await prepareOrSkip(t, () => client.prepare())
    if (command === undefined) return
    const nsqd = await startNsqd({ binary: 'ours' })
    t.after(() => nsqd.stop())
    const url = `http://${nsqd.httpAddress}/topic/settings?topic=orders`
    const { status } = await fetch(url, { method: 'PUT', body: '{"max_attempts":5}' })
    assert.equal(status, 200)
    await nsqd.postOk('/channel/create?topic=orders&channel=billing')
    await nsqd.postOk('/mpub?topic=orders', LINES)

    const [program, ...args] = command
    const address = `--nsqd-tcp-address=${nsqd.tcpAddress}`
    const failing = spawn(program, [...args, address, '--topic=orders', '--channel=billing'], {
      stdio: 'ignore',
    })
    t.after(() => failing.kill('SIGKILL'))
    const isEmpty = async (): Promise<boolean> => {
      const [billing] = (await nsqd.topic('orders'))!.channels
      return billing!.depth + billing!.in_flight_count + billing!.deferred_count === 0
    }
    await until('nothing is left to fail', isEmpty, { timeoutMs: LIMIT_MS, everyMs: 100 })
    const pile = await nsqd.topic('orders.billing.dead')
    assert.equal(pile?.message_count, MESSAGES, 'none was finished silently')
    assert.equal(pile.channels[0]?.depth, MESSAGES)
    const [billing] = (await nsqd.topic('orders'))!.channels
    assert.equal(billing!.requeue_count + billing!.timeout_count, 5 * MESSAGES)
  })
}
