// Runs the commands of the partitions guide, and switches off the machine that it names.
import { join } from 'node:path'
import { test } from 'node:test'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import type * as Guide from '../../e2e/guides/guide.ts'
import { buildNatsServer } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const GUIDE = join(repositoryFolder, 'e2e', 'dist', 'guides', 'guide.js')

test('invoices on three machines', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  // On a busy machine, creating the shards can take longer than the default.
  await using cluster = await ReplicatedCluster.start({
    natsServer: program,
    flags: ['--quorum-timeout=50s', '--auto-create-topics=false'],
  })
  const { blocksIn, project, readGuide, runBlocks } = (await import(GUIDE)) as typeof Guide
  // Each section runs in a shell of its own.
  process.env['TSQ_CLI_LOOKUPD_HTTP_ADDRESS'] = cluster.lookupd.httpAddress
  const follow = (section: string): Promise<void> =>
    runBlocks(blocksIn(section), project(t).path, (script) =>
      script
        .replaceAll('a:4161', cluster.lookupd.httpAddress)
        .replaceAll(/\b([abc]):4151/g, (_, name) => {
          return cluster.nodes['abc'.indexOf(name)]!.httpAddress
        }),
    )

  const [before, after] = readGuide('run/partitions.md').split('Switch off `c`.')
  await follow(before!)
  await Promise.all([cluster.nodes[2]!.lose(), cluster.nats.servers[2]!.lose()])
  await follow(after!)
})
