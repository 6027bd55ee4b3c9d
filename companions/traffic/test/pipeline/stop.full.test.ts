import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { withDefaults } from '@tsq/daemon'
import { until, whyNoCapture } from '@tsq/testing'

import { captureOptions } from '../../src/pipeline/options.ts'
import { Pipeline } from '../../src/pipeline/pipeline.ts'
import { serve } from '../replay/http/support.ts'

const REQUESTS = 100

test(
  'a stopped capture waits for a consumer that is behind',
  { skip: whyNoCapture() },
  async () => {
    using server = await serve()
    const ports = [Number(server.address.split(':')[1])]
    const values = withDefaults(captureOptions, { protocol: 'http', ports })
    let [count, isCapturing] = [0, false]
    const { promise: resumed, resolve: resume } = Promise.withResolvers<void>()
    const pipeline = new Pipeline({
      command: 'tsq',
      values,
      keptBytes: 0,
      listener: { onExchange: () => count++ },
      onProgress: () => resumed,
      warn: () => (isCapturing = true),
    })
    const reading = pipeline.readLive(values)
    try {
      await until('the capture', () => isCapturing, { timeoutMs: 60_000 })
      const post = { method: 'POST', body: 'x'.repeat(20_000) }
      for (let n = 0; n < REQUESTS; n++)
        await (await fetch(`http://${server.address}`, post)).text()
    } finally {
      pipeline.stop()
      // Longer than the time that tcpdump is given for its last packets.
      await sleep(1_500)
      resume()
      await reading
    }
    assert.deepEqual([count, pipeline.account.problems], [REQUESTS, []])
  },
)
