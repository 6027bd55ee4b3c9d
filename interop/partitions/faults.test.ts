// One short round of each fault. `node interop/dist/partitions/main.js` runs the long form.
import { test } from 'node:test'
import { SEED } from '@tsq/testing'
import { prepareOrSkip } from '../skip.ts'
import { preparePrograms } from './clients/programs.ts'
import { createNetwork } from './cluster/network.ts'
import type { FaultName } from './faults.ts'
import { runFaults } from './run-faults.ts'

const SHORT = { rounds: 1, perSecond: 20, partitionMs: 0, pauseMs: 0, awaitsBalancing: false }

const TITLES: Readonly<Record<FaultName, string>> = {
  machine: 'a machine that is lost with its disks and replaced',
  network: 'a network partition',
  pause: 'a SIGSTOP',
  restart: 'a rolling restart',
  scale: 'scaling from three nsqd to four and to two',
}

test('go-nsq, pynsq and nsqjs on three machines', { concurrency: true }, async (t) => {
  const created = await createNetwork()
  if (typeof created === 'string') {
    t.skip(created)
    return
  }
  using network = created
  const programs = await prepareOrSkip(t, preparePrograms)
  if (programs === undefined) return

  const run = (title: string, fault: FaultName, isPartitioned: boolean): Promise<void> =>
    t.test(title, async (subtest) => {
      const name = isPartitioned ? fault : 'unpartitioned'
      const log = (text: string): void => subtest.diagnostic(text)
      const plan = { ...SHORT, name, fault, isPartitioned }
      log(await runFaults({ ...plan, network, programs, seed: SEED, log }))
    })
  await Promise.all([
    ...Object.entries(TITLES).map(([fault, title]) =>
      run(`a partitioned topic keeps its guarantees through ${title}`, fault as FaultName, true),
    ),
    run('the checker fails on an unpartitioned topic', 'pause', false),
  ])
})
