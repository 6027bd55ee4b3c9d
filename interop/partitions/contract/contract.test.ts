// A sample of the scripts of packages/tsq/test/contract, on real processes and in three languages.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { SEED, until } from '@tsq/testing'
import { postgresMissing } from '@tsq/testing/postgres'
import { Admin } from 'tsq'
import { type Script, scriptOf, type Step } from 'tsq/testing'

import { buildNatsServer } from '../../build.ts'
import { buildDriver } from '../../libraries/driver.ts'
import { prepareOrSkip } from '../../skip.ts'
import { NGINX_MISSING } from '../any-node/load-balancer.ts'
import { playAll } from './play.ts'
import { PATIENT, type Site, startSite } from './site.ts'

const skip = postgresMissing() || NGINX_MISSING
let nextSeed = SEED * 1_000

/** The next script that has all these calls. */
function scriptWith(...calls: Step['call'][]): Script {
  for (;;) {
    const script = scriptOf(nextSeed++)
    const has = (call: Step['call']): boolean => script.steps.some((step) => step.call === call)
    // Rows wait in the outbox while a queue is full, which real time cannot tell from a slow relay.
    const mayBlockRelay = has('relay') && 'max_depth' in script.settings
    if (calls.every(has) && !mayBlockRelay) return script
  }
}

async function playSample(t: TestContext, site: Site): Promise<void> {
  const drivers = await prepareOrSkip(t, () =>
    Promise.all([buildDriver('python'), buildDriver('go')]),
  )
  await playAll(site, [
    { script: scriptWith('pause', 'drop', 'retry', 'update', 'relay') },
    { script: scriptWith('publish', 'seek', 'set') },
    ...(drivers ?? []).flatMap((driver) => [
      { script: scriptWith('add', 'cancel', 'startJobs'), driver },
      { script: scriptWith('addBulk', 'addInTransaction', 'relay'), driver },
      { script: scriptWith('publish'), driver },
    ]),
  ])
}

/** A node without a stream of its own holds up no new topic. Only a shard that it led does, until its failover. */
async function createWithoutNode({ nodes, secrets }: Site): Promise<void> {
  const survivor = nodes[1]!.httpAddress
  using admin = new Admin({ nsqd: survivor, authSecret: secrets.admin, allowPartial: true })
  assert.deepEqual((await admin.createChannel('new', 'first')).failed, [])
  // The request is for one node, which then gives the topic its leader within a second or two.
  const topicNow = async () => (await admin.stats({ topic: 'new' })).topics[0]
  await until(
    'the topic has a leader',
    async () => (await topicNow())?.partitions?.length === 1,
    PATIENT,
  )
  assert.deepEqual(
    (await topicNow())!.channels.map(({ name }) => name),
    ['first'],
  )
}

test('one node answers the generated users as the oracle does', { skip }, async (t) => {
  await playSample(t, await startSite(t))
})

test('a cluster behind one address answers as the oracle does', { skip }, async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  const site = await startSite(t, natsServer)
  const servers = { nsqd: site.httpAddress, wholeCluster: true, authSecret: site.secrets.admin }
  using admin = new Admin({ ...servers, allowPartial: true })
  await t.test('with all nodes', (inner) => playSample(inner, site))

  await site.nodes[0]!.end('SIGKILL')
  await t.test('a new topic gets its leader just after a kill', () => createWithoutNode(site))
  const running = new Set<string | null>(site.nodes.slice(1).map((node) => node.httpAddress))
  const hasFailedOver = async (): Promise<boolean> => {
    const leaders = (await admin.stats()).topics.flatMap(({ partitions = [] }) => partitions)
    return leaders.length > 0 && leaders.every(({ leader }) => running.has(leader))
  }
  await until('the failover', hasFailedOver, PATIENT)
  await t.test('with a node down', (inner) => playSample(inner, site))
})
