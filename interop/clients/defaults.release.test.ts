// A message that always fails, on go-nsq and pynsq with no option set. Their own backoff takes a minute or two.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { suite, test } from 'node:test'
import { promisify } from 'node:util'
import { until } from '@tsq/testing'
import { repositoryFolder } from '../folders.ts'
import { consumeWithDefaults } from './default-consumer.ts'

const POLICY = { max_attempts: 6, retry: '10ms..10ms', force_retry: true }
const TSQ = join(repositoryFolder, 'node_modules', '.bin', 'tsq')

void suite('the sixth attempt on a default consumer', { concurrency: true }, () => {
  for (const library of ['go-nsq', 'pynsq']) {
    for (const isHidden of [false, true]) {
      const outcome = isHidden ? 'is handled with max_reported_attempts' : 'is a reported discard'
      void test(`${outcome}: ${library}`, async (t) => {
        let handled = 0
        const nsqd = await consumeWithDefaults(t, {
          library,
          settings: { ...POLICY, max_reported_attempts: isHidden ? 5 : 0 },
          bodies: ['bad'],
          onDelivery: ({ fail }) => {
            handled += 1
            fail()
          },
        })
        if (nsqd === undefined) return
        const isSettled = async (): Promise<boolean> => {
          const channel = (await nsqd.channel('orders', 'billing'))!
          return channel.depth + channel.in_flight_count + channel.deferred_count === 0
        }
        await until('it is settled', isSettled, { timeoutMs: 300_000, everyMs: 500 })
        assert.equal(handled, isHidden ? 6 : 5)
        const args = ['status', '--json', `--nsqd-http-address=${nsqd.httpAddress}`]
        const { stdout } = await promisify(execFile)(TSQ, args)
        const { findings } = JSON.parse(stdout) as { findings: { code: string }[] }
        assert.deepEqual(
          findings.flatMap(({ code }) => /CLIENT_GAVE_UP|DEAD_LETTERS/.exec(code) ?? []),
          [isHidden ? 'DEAD_LETTERS' : 'CLIENT_GAVE_UP'],
        )
      })
    }
  }
})
