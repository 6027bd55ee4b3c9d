// Runs the commands of "Invoices on three machines", and switches off the machine that it names.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import type * as Cluster from '../../e2e/replication/cluster.ts'
import { buildNatsServer } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const CLUSTER = join(repositoryFolder, 'e2e', 'dist', 'replication', 'cluster.js')
const GUIDE = join(repositoryFolder, 'docs', 'guides', 'messaging', 'partitions.md')
const COMMANDS = /^```sh\n(?<commands>.*?)^```\n(?:\n```text\n(?<printed>.*?)^```\n)?/gms

test('invoices on three machines', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  process.env['TSQ_NATS_SERVER'] = program
  const { ReplicatedCluster } = (await import(CLUSTER)) as typeof Cluster
  await using cluster = await ReplicatedCluster.start(15)
  const env = {
    ...process.env,
    PATH: `${join(repositoryFolder, 'node_modules', '.bin')}:${process.env['PATH']}`,
    // Each section runs in a shell of its own.
    TSQ_CLI_LOOKUPD_HTTP_ADDRESS: cluster.lookupdAddress,
  }

  async function follow(section: string) {
    const blocks = Array.from(section.matchAll(COMMANDS), ({ groups }) => groups!)
    const script = blocks
      .map(({ commands }) => commands)
      .join('')
      .replaceAll('a:4161', cluster.lookupdAddress)
      .replaceAll(/\b([abc]):4151/g, (_, name) => {
        return cluster.nodes['abc'.indexOf(name)]!.daemon.httpAddress
      })
    const shell = ['-euo', 'pipefail', '-c', script]
    const { stdout } = await promisify(execFile)('bash', shell, { env, timeout: 120_000 })
    assert.notEqual(stdout, '')
    assert.equal(stdout, blocks.map(({ printed = '' }) => printed).join(''))
  }

  const [before, after] = readFileSync(GUIDE, 'utf8').split('Switch off `c`.')
  await follow(before!)
  await Promise.all([cluster.nodes[2]!.lose(), cluster.nats.servers[2]!.lose()])
  await follow(after!)
})
