// The catalog and the shards that a release stored in NATS open whole. e2e/compatibility has the fixtures.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { TempFolder } from '@tsq/testing'
import type * as Fixtures from '../../e2e/compatibility/archives/fixture.ts'
import type * as Cluster from '../../e2e/compatibility/cluster.ts'
import type * as Partitions from '../../e2e/compatibility/partitions.ts'
import type * as Drained from '../../e2e/compatibility/parts/drained.ts'
import type * as Grown from '../../e2e/compatibility/parts/grown.ts'
import type * as Homes from '../../e2e/compatibility/parts/homes.ts'
import type * as Implied from '../../e2e/compatibility/parts/implied-settings.ts'
import type * as JoinedNumbers from '../../e2e/compatibility/parts/joined-numbers.ts'
import type * as ReplicatedConfirmations from '../../e2e/compatibility/parts/replicated-confirmations.ts'
import type * as ReplicatedJobs from '../../e2e/compatibility/parts/replicated-jobs.ts'
import type * as Stranded from '../../e2e/compatibility/parts/stranded.ts'
import { buildNatsServer } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const MODULES = join(repositoryFolder, 'e2e', 'dist', 'compatibility')
const { fixturesWith, readFixtures } = (await import(
  join(MODULES, 'archives', 'fixture.js')
)) as typeof Fixtures

// Each test has its own NATS server, and spends most of its time waiting for leases.
describe('fixtures in NATS', { concurrency: 4 }, () => {
  for (const fixture of fixturesWith('partitions')) {
    for (const disk of ['its data path', 'an empty disk']) {
      test(`partitions of ${fixture.name} open whole on a node with ${disk}`, async (t) => {
        const natsServer = await prepareOrSkip(t, buildNatsServer)
        if (natsServer === undefined) return
        const { checkPartitions } = (await import(
          join(MODULES, 'partitions.js')
        )) as typeof Partitions
        using copy = new TempFolder('compatibility')
        fixture.unpack('partitions', copy.path)
        if (disk === 'an empty disk') rmSync(copy.at('node'), { recursive: true })
        await checkPartitions(copy.path, natsServer, fixture.name)
      })
    }
  }

  for (const fixture of fixturesWith('cluster')) {
    test(`the interrupted work of a cluster of ${fixture.name} completes`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkCluster } = (await import(join(MODULES, 'cluster.js'))) as typeof Cluster
      using copy = new TempFolder('compatibility')
      fixture.unpack('cluster', copy.path)
      await checkCluster(copy.path, natsServer)
    })
  }

  for (const fixture of fixturesWith('grown')) {
    test(`the moved and half-moved logs of ${fixture.name} open whole`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkGrown } = (await import(join(MODULES, 'parts', 'grown.js'))) as typeof Grown
      using copy = new TempFolder('compatibility')
      fixture.unpack('grown', copy.path)
      await checkGrown(copy.path, natsServer)
    })
  }

  for (const fixture of readFixtures().filter(({ parts }) => parts.includes('homes'))) {
    test(`a node that returns to the homes of ${fixture.name} knows that its logs have moved`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkHomes } = (await import(join(MODULES, 'parts', 'homes.js'))) as typeof Homes
      using copy = new TempFolder('compatibility')
      fixture.unpack('homes', copy.path)
      await checkHomes(copy.path, natsServer)
    })
  }

  for (const fixture of fixturesWith('implied-settings')) {
    test(`the settings that partitioning has added in ${fixture.name} still yield`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkImpliedSettings } = (await import(
        join(MODULES, 'parts', 'implied-settings.js')
      )) as typeof Implied
      using copy = new TempFolder('compatibility')
      fixture.unpack('implied-settings', copy.path)
      await checkImpliedSettings(copy.path, natsServer)
    })
  }

  for (const fixture of fixturesWith('stranded')) {
    test(`the stranded copies of ${fixture.name} are delivered`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkStranded } = (await import(
        join(MODULES, 'parts', 'stranded.js')
      )) as typeof Stranded
      using copy = new TempFolder('compatibility')
      fixture.unpack('stranded', copy.path)
      await checkStranded(copy.path, natsServer)
    })
  }

  for (const fixture of fixturesWith('replicated-jobs')) {
    test(`the leases and job options of ${fixture.name} apply on an empty disk`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkReplicatedJobs } = (await import(
        join(MODULES, 'parts', 'replicated-jobs.js')
      )) as typeof ReplicatedJobs
      using copy = new TempFolder('compatibility')
      fixture.unpack('replicated-jobs', copy.path)
      await checkReplicatedJobs(copy.path, natsServer)
    })
  }

  for (const fixture of fixturesWith('drained')) {
    test(`the stream of a drained node of ${fixture.name} is deleted without a wait`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkDrained } = (await import(
        join(MODULES, 'parts', 'drained.js')
      )) as typeof Drained
      using copy = new TempFolder('compatibility')
      fixture.unpack('drained', copy.path)
      await checkDrained(copy.path, natsServer)
    })
  }

  for (const fixture of fixturesWith('joined-numbers')) {
    test(`both forms of a key in ${fixture.name} keep one partition`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkJoinedNumbers } = (await import(
        join(MODULES, 'parts', 'joined-numbers.js')
      )) as typeof JoinedNumbers
      using copy = new TempFolder('compatibility')
      fixture.unpack('joined-numbers', copy.path)
      await checkJoinedNumbers(copy.path, natsServer)
    })
  }

  for (const fixture of fixturesWith('replicated-confirmations')) {
    test(`the confirmed responses and schedule ids of ${fixture.name} apply on an empty disk`, async (t) => {
      const natsServer = await prepareOrSkip(t, buildNatsServer)
      if (natsServer === undefined) return
      const { checkReplicatedConfirmations } = (await import(
        join(MODULES, 'parts', 'replicated-confirmations.js')
      )) as typeof ReplicatedConfirmations
      using copy = new TempFolder('compatibility')
      fixture.unpack('replicated-confirmations', copy.path)
      await checkReplicatedConfirmations(copy.path, natsServer)
    })
  }
})
