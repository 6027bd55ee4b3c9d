// Runs what the chart describes, as processes in network namespaces.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'
import { Network } from '@tsq/testing/cluster'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import type { Container } from './container.ts'
import { Engine, WAIT } from './engine.ts'
import { containersOf, helmMissing, render, REPLICATED } from './helm.ts'

const MESSAGES = 100

function named(engine: Engine, program: string): Container[] {
  return engine.containers.filter(({ command }) => command[0] === program)
}

/** The name that is only this container's. */
function hostOf({ name, hostNames }: Container): string {
  return hostNames.find((host) => host.startsWith(name)) ?? hostNames[0]!
}

async function probesPass(engine: Engine, kind: 'ready' | 'live'): Promise<void> {
  for (const { name, probes } of engine.containers) {
    if (probes[kind] === undefined) continue
    const passes = async (): Promise<boolean> =>
      (await engine.request(`${engine.addressOf(name)}:${probes[kind]}`)).startsWith('200')
    await until(`${name} is ${kind}`, passes, WAIT)
  }
}

function shows(engine: Engine, target: string, pattern: RegExp): Promise<void> {
  return until(
    `${target} shows ${pattern}`,
    async () => pattern.test(await engine.request(target)),
    WAIT,
  )
}

async function publish(engine: Engine, node: Container, topic: string): Promise<string[]> {
  const bodies = Array.from({ length: MESSAGES }, (_, i) => `${node.name} ${i}`)
  assert.equal(
    await engine.request(`${hostOf(node)}:4151/mpub?topic=${topic}`, bodies.join('\n')),
    '200 OK',
  )
  return bodies
}

/** Consumes by way of the lookup API and the broadcast addresses. */
async function expectDelivery(
  engine: Engine,
  node: Container,
  topic: string,
  bodies: readonly string[],
): Promise<void> {
  const lookup = `--lookupd-http-address=${hostOf(node)}:4151`
  const output = await engine.run([
    'tsq',
    'tail',
    lookup,
    '--channel=billing',
    '-n',
    String(bodies.length),
    topic,
  ])
  assert.deepEqual(output.trimEnd().split('\n').toSorted(), bodies.toSorted())
}

async function oneNode(engine: Engine): Promise<void> {
  const [node] = named(engine, 'nsqd')
  await expectDelivery(engine, node!, 'orders', await publish(engine, node!, 'orders'))
  await shows(engine, `${hostOf(named(engine, 'nsqadmin')[0]!)}:4171/api/topics`, /orders/)
  assert.deepEqual(await engine.terminate(node!.name), [0, 0])
}

async function threeNodes(engine: Engine): Promise<void> {
  const nodes = named(engine, 'nsqd')
  const [lost, second, third] = nodes as [Container, Container, Container]
  const [lostServer, otherServer] = named(engine, 'nats-server') as [Container, Container]
  const admin = `${hostOf(named(engine, 'nsqadmin')[0]!)}:4171`
  const survivor = `${hostOf(second)}:4151`
  await shows(engine, `${survivor}/metrics`, /^nsqd_gossip_members 3$/m)
  await shows(engine, `${survivor}/metrics`, /^nsqd_replication_available_replicas 3$/m)
  const bodies = (await Promise.all(nodes.map((node) => publish(engine, node, 'orders')))).flat()

  await engine.lose(lost.name, lostServer.name)
  await shows(engine, `${admin}/api/overview`, /has adopted its messages and is delivering them/)
  await expectDelivery(engine, second, 'orders', bodies)
  await shows(engine, `${survivor}/metrics`, /^nsqd_replication_available_replicas 2$/m)
  await shows(
    engine,
    `${admin}/api/overview`,
    new RegExp(`next NATS failure stops publishing.*replace ${lostServer.name}`),
  )
  for (const node of [second, third]) await publish(engine, node, 'later')

  await engine.lose(otherServer.name)
  await shows(engine, `${survivor}/ready`, /^503 NOK - replication: no quorum$/)
  assert.equal(await engine.request(`${survivor}/ping`), '200 OK')
  await probesPass(engine, 'live')
}

/** The preStop hooks work, and the backlog of a terminated pod is delivered by another. */
async function termination(engine: Engine): Promise<void> {
  const [stopped, survivor] = named(engine, 'nsqd') as [Container, Container]
  const bodies = await publish(engine, stopped, 'orders')
  assert.deepEqual(await engine.terminate(stopped.name), [0, 0])
  const server = engine.terminate(named(engine, 'nats-server')[0]!.name)
  await shows(engine, `${hostOf(survivor)}:4151/stats`, /state: served/)
  await expectDelivery(engine, survivor, 'orders', bodies)
  assert.deepEqual(await server, [0, 0])
}

const chart =
  (...args: readonly string[]) =>
  () =>
    containersOf(render('tsq', ...args))
const CASES = [
  ['the chart with one node', helmMissing, chart(), oneNode],
  ['the replicated chart loses a machine', helmMissing, chart(REPLICATED), threeNodes],
  [
    'the replicated chart hands over on termination',
    helmMissing,
    chart(REPLICATED, '--set=nsqd.replicas=2,nsqadmin.enabled=false,replication.handoverAfter=5s'),
    termination,
  ],
] as const

test('deployments', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  const made = Network.create()
  if (typeof made === 'string') return t.skip(made)
  using network = made
  for (const [i, [name, missing, containers, scenario]] of CASES.entries()) {
    await t.test(name, { skip: missing() }, async () => {
      await using engine = new Engine(network, `d${i}`, containers(), natsServer)
      try {
        await engine.start()
        await probesPass(engine, 'live')
        await probesPass(engine, 'ready')
        await scenario(engine)
      } catch (error) {
        throw new Error(`${(error as Error).message}\n${engine.logs}`, { cause: error })
      }
    })
  }
})
