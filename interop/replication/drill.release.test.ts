// `tsq up --replicated` and `tsq drill`, as users run them: a node is lost with its disk, and nothing is missing.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { TempFolder } from '@tsq/testing'
import type * as UpClusters from '../../e2e/cluster/up-cluster.ts'
import { buildNatsServer } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const run = promisify(execFile)
const TSQ = join(repositoryFolder, 'packages', 'tsq', 'bin', 'tsq.js')
const UP_CLUSTER = join(repositoryFolder, 'e2e', 'dist', 'cluster', 'up-cluster.js')

/** Returns undefined if the test is skipped. */
async function startCluster(t: TestContext): Promise<UpClusters.UpCluster | undefined> {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return undefined
  process.env['PATH'] = `${dirname(program)}:${process.env['PATH']}`
  const { UpCluster } = (await import(UP_CLUSTER)) as typeof UpClusters
  return UpCluster.start(() => ['--nsqd=3', '--replicated'])
}

test('tsq drill finds nothing missing, stored twice or out of order', undivided)
test('tsq drill finds nothing missing, stored twice or out of order with --partitions', partitioned)

async function undivided(t: TestContext): Promise<void> {
  await using cluster = await startCluster(t)
  if (cluster === undefined) return
  const data = `--data=${cluster.folder}`
  const { stdout: status } = await run(process.execPath, [TSQ, 'status', data])
  assert.equal(status.match(/ OK /g)?.length, 8, status)
  const { stdout: answer } = await run(process.execPath, [TSQ, 'ok-to-stop', data, '--wait=2m'])
  assert.match(answer, /^ok to stop one machine: yes/)

  const unconfirmed = run(process.execPath, [TSQ, 'drill', data])
  await assert.rejects(unconfirmed, /without a terminal; add --yes/)

  const { stdout } = await run(process.execPath, [TSQ, 'drill', data, '--yes', '--messages=30000'])
  t.diagnostic(stdout)
  assert.match(stdout, /^ +all +30,000 +30,000 +[\d,]+ +0$/m)
  assert.match(stdout, /^missing 0: /m)
  assert.match(stdout, /^stored twice 0: /m)
  assert.match(stdout, /^out of order 0: /m)
  assert.doesNotMatch(stdout, /cleanup failed/)
  assert.equal((await cluster.daemon(/(nsqd-\d) leads/.exec(stdout)![1]!)).restarts, 1)
}

async function partitioned(t: TestContext): Promise<void> {
  await using cluster = await startCluster(t)
  if (cluster === undefined) return
  const flags = [`--data=${cluster.folder}`, '--yes', '--messages=10000', '--partitions=6']
  const { stdout } = await run(process.execPath, [TSQ, 'drill', ...flags])
  t.diagnostic(stdout)
  assert.match(stdout, /nsqd-\d leads [2-6] of 6 partitions/)
  assert.match(stdout, /^ +all +10,000 +10,000 +[\d,]+ +0$/m)
  assert.match(stdout, /^missing 0: .*\n(.*\n)?stored twice 0: .*\nout of order 0: /m)
  assert.doesNotMatch(stdout, /cleanup failed/)
  assert.equal((await cluster.daemon(/(nsqd-\d) leads/.exec(stdout)![1]!)).restarts, 1)
}

test('tsq up says where nats-server comes from', () => {
  using folder = new TempFolder('up')
  const env = { ...process.env, PATH: '/nowhere' }
  const args = [TSQ, 'up', '--replicated', '--base-port=0', `--data=${folder.path}`]
  const { status, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  assert.equal(status, 1)
  assert.match(stderr, /nats-server 2\.15\.3 or later is not in PATH: https:\/\/nats\.io\/download/)
})
