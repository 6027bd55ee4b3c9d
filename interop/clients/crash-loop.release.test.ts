// go-nsq and pynsq discard a message after five attempts. A worker that keeps crashing must not use those up.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { suite, test } from 'node:test'

import { until } from '@tsq/testing'

import { buildGoWorker, buildPython, buildReference } from '../build.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { interopFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const MESSAGES = 200
const CRASHES = 30
const WORKERS = {
  'go-nsq': async () => [await buildGoWorker()],
  pynsq: async () => [await buildPython(), join(interopFolder, 'python', 'worker.py')],
}

suite(
  `after ${CRASHES} crashes in a row a worker handles every message`,
  { concurrency: true },
  () => {
    for (const [client, prepare] of Object.entries(WORKERS)) {
      for (const binary of ['ours', 'reference'] as const) {
        test(`${client} on ${binary}`, async (t) => {
          const command = await prepareOrSkip(t, () => buildReference('nsqd').then(prepare))
          if (command === undefined) return
          const nsqd = await startNsqd({ binary })
          t.after(() => nsqd.stop())
          await nsqd.postOk(
            '/mpub?topic=orders',
            Array.from({ length: MESSAGES }, (_, id) => id).join('\n'),
          )
          const [program = '', ...args] = command
          const start = (mode: string) =>
            spawn(program, [...args, nsqd.tcpAddress, mode], {
              stdio: ['ignore', 'pipe', 'ignore'],
            })
          for (let i = 0; i < CRASHES; i++)
            assert.deepEqual(await once(start('crash'), 'exit'), [3, null])

          const handled = new Set<string>()
          const worker = start('work')
          t.after(() => worker.kill('SIGKILL'))
          createInterface({ input: worker.stdout }).on('line', (body) => handled.add(body))
          // Lost messages return after the default timeout of a minute.
          await until('every message is handled', () => handled.size === MESSAGES, {
            timeoutMs: 180_000,
            everyMs: 200,
          })
        })
      }
    }
  },
)
