// One short round of each fault. `node interop/dist/partitions/main.js` runs the long form.
import { test } from 'node:test'
import { SEED } from '@tsq/testing'
import { Network } from '@tsq/testing/cluster'
import { prepareOrSkip } from '../skip.ts'
import { preparePrograms } from './clients/programs.ts'
import type { FaultName } from './faults.ts'
import { runFaults } from './run-faults.ts'

const SHORT = { rounds: 1, perSecond: 20, partitionMs: 0, pauseMs: 0, awaitsBalancing: false }

test('go-nsq, pynsq and nsqjs on three machines', { concurrency: true }, async (t) => {
  const created = Network.create()
  if (typeof created === 'string') {
    t.skip(created)
    return
  }
  using network = created
  const programs = await prepareOrSkip(t, preparePrograms)
  if (programs === undefined) return

  const run = (title: string, faults: FaultName[], isPartitioned = true): Promise<void> =>
    t.test(title, async (subtest) => {
      const name = isPartitioned ? faults.join('-') : 'unpartitioned'
      const log = (text: string): void => subtest.diagnostic(text)
      // Just long enough to outlast a handover that does not wait for them.
      const maxMs = faults.includes('restart') ? 1_500 : 0
      const plan = {
        ...SHORT,
        name,
        faults,
        isPartitioned,
        slowHandlers: { maxMs, probability: 0 },
      }
      log(await runFaults({ ...plan, network, programs, seed: SEED, log }))
    })
  // Starting a cluster costs much CPU time, so the two shortest faults share one.
  await Promise.all([
    run('the guarantees hold through a lost machine', ['machine']),
    run('the guarantees hold through a network partition', ['network']),
    run('the guarantees hold through a rolling restart', ['restart']),
    run('the guarantees hold through a SIGSTOP and scaling', ['pause', 'scale']),
    run('the checker fails on an unpartitioned topic', ['pause'], false),
  ])
})
