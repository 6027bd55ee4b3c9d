// Without NATS, nothing is given to a node that is leaving, and a failed drain says what it did.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import type { Schedule } from '@tsq/admin/api'
import { hashPassword } from '@tsq/daemon'
import { Client, TempFolder } from '@tsq/testing'

import { PlainWorld } from './plain-world.ts'
import type { Node } from './world.ts'

const on = ({ address }: Node): string => `--nsqd-http-address=${address}`

/** In the order in which commands choose a node. */
const sorted = ({ nodes }: PlainWorld) => nodes.toSorted((a, b) => (a.address < b.address ? -1 : 1))

async function drainSlowly(world: PlainWorld, node: Node): Promise<void> {
  await world.http(node, 'POST', '/pub?topic=t', 'keeps the node running')
  await world.must(`drain ${node.address}`)
}

void test('a topic survives the drains of all nodes that have it', async (t) => {
  const world = await PlainWorld.start(t)
  await world.add()
  const [first, second, added] = world.nodes
  // A topic that was created for all nodes would reach the third node without a drain.
  for (const node of [first!, second!]) await world.must(`channel create t c ${on(node)}`)
  await world.must(`channel set t c max_attempts=3 ${on(first!)} ${on(second!)}`)
  await drainSlowly(world, first!)
  assert.ok(
    (await world.must(`drain ${second!.address}`)).includes(`moved topic t to ${added!.address}`),
  )
  assert.match(await world.must(`topic show t ${on(added!)}`), /channel c: max_attempts=3/)
})

void test('schedules avoid a draining node', async (t) => {
  const world = await PlainWorld.start(t)
  await world.add()
  const [draining, next, last] = sorted(world)
  await drainSlowly(world, draining!)
  const owner = async () => (await world.json<Schedule>('schedule show s'))!.owner
  await world.must('schedule set s --every=1h other x')
  assert.equal(await owner(), next!.address)
  await world.must(`drain ${next!.address}`)
  await world.settle()
  assert.equal(await owner(), last!.address)
})

void test('a dry run of a drain finds a conflict of schedules', async (t) => {
  const world = await PlainWorld.start(t)
  for (const node of world.nodes)
    await world.must(`schedule set s --every=1h t ${node.address} ${on(node)}`)
  const { code, text } = await world.run(`drain ${world.first.address} --dry-run`)
  assert.equal(code, 1)
  assert.match(text, /schedule s has another definition/)
})

void test('a drain that is denied names what it has moved, and the permission', async (t) => {
  using folder = new TempFolder('leaving')
  const user = {
    name: 'ann',
    password_hash: await hashPassword('a long password'),
    authorizations: [{ topic: '.*', channels: ['.*'], permissions: ['manage', 'subscribe'] }],
  }
  const world = await PlainWorld.start(t, { users: [user], httpAuth: true })
  const file = path.join(folder.path, 'secret')
  writeFileSync(file, 'ann:a long password')
  const login = `--nsqd-secret-file=${file}`
  await world.must(`schedule set s --every=1h t x ${on(world.first)} ${login}`)
  const { code, text } = await world.run(`drain ${world.first.address} ${login}`)
  assert.equal(code, 1)
  assert.match(text, /already moved schedule s to .*"operate = true"/)
})

for (const line of ['channel delete t c', 'topic delete t']) {
  void test(`"${line}" warns of consumers, which would undo it`, async (t) => {
    const world = await PlainWorld.start(t)
    await world.must('channel create t c')
    assert.doesNotMatch(await world.must(`${line} --dry-run`), /has consumers/)
    using client = await Client.open(world.first.nsqd.tcpAddress)
    await client.subscribe('t', 'c', 1)
    assert.match(await world.must(line), /has consumers, which can create it again/)
  })
}
