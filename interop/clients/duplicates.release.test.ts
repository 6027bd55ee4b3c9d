// Unmodified clients publish each message three times, as after a lost response. With dedupe_by it is stored once.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'

import { buildPython, buildReference, installNsqjs } from '../build.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { interopFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import type { CommandLine } from './clients.ts'

const MESSAGES = 1_000
const TIMES = 3
const TOPIC = 'orders'
const LINES = Array.from({ length: MESSAGES }, (_, id) => `${JSON.stringify({ total: 7, id })}\n`)

interface Publisher {
  readonly name: string
  /** Whether it repeats each line itself. Otherwise it is run several times. */
  readonly repeats: boolean
  prepare(): Promise<CommandLine>
}

const publishers: readonly Publisher[] = [
  {
    name: 'go-nsq (to_nsq)',
    repeats: false,
    prepare: async () => [await buildReference('to_nsq')],
  },
  {
    name: 'pynsq',
    repeats: true,
    prepare: async () => [await buildPython(), join(interopFolder, 'python', 'publish.py')],
  },
  {
    name: 'nsqjs',
    repeats: true,
    prepare: async () => {
      await installNsqjs()
      return [process.execPath, join(interopFolder, 'nsqjs', 'publish.js')]
    },
  },
]

for (const publisher of publishers) {
  const { name, repeats } = publisher
  test(`a message that ${name} publishes ${TIMES} times is stored once`, async (t) => {
    const command = await prepareOrSkip(t, () => publisher.prepare())
    if (command === undefined) return
    const nsqd = await startNsqd({ binary: 'ours' })
    t.after(() => nsqd.stop())
    const url = `http://${nsqd.httpAddress}/topic/settings?topic=${TOPIC}`
    const { status } = await fetch(url, { method: 'PUT', body: '{"dedupe_by":"json:/id"}' })
    assert.equal(status, 200)

    const [program, ...args] = command
    args.push(`--nsqd-tcp-address=${nsqd.tcpAddress}`, `--topic=${TOPIC}`)
    if (repeats) args.push(`--times=${TIMES}`)
    for (let run = 0; run < (repeats ? 1 : TIMES); run++) {
      const done = spawnSync(program, args, { input: LINES.join(''), timeout: 60_000 })
      assert.equal(done.status, 0, done.stderr.toString())
    }
    const stats = (await nsqd.topic(TOPIC))!
    assert.equal(stats.depth, MESSAGES)
    assert.equal(stats.duplicate_count, MESSAGES * (TIMES - 1))
  })
}
