// Without NATS, commands cover the whole cluster or say what they have missed.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin, type Schedule, type TopicSummary } from '@tsq/admin/api'
import { Nsqadmin } from '@tsq/nsqadmin'
import { until } from '@tsq/testing'

import { PlainWorld } from './plain-world.ts'
import type { World } from './world.ts'

async function channelsAt({ lookupds }: PlainWorld, index: number): Promise<string[]> {
  const response = await fetch(`http://${lookupds[index]!.httpAddress}/channels?topic=t`)
  return ((await response.json()) as { channels: string[] }).channels
}

/** The topic on the last node, after that has had a message. */
async function onLast(world: World): Promise<TopicSummary> {
  const last = world.nodes.at(-1)!
  await world.http(last, 'POST', '/pub?topic=t', 'x')
  await world.settle()
  const line = `topic list --nsqd-http-address=${last.address}`
  return (await world.json<{ topics: TopicSummary[] }>(line))!.topics[0]!
}

const onFirst = ({ first }: World): string => `--nsqd-http-address=${first.address}`

for (const line of ['channel delete t old', 'topic delete t']) {
  void test(`"${line}" reaches the nsqlookupd that it was not given`, async (t) => {
    const world = await PlainWorld.start(t)
    await world.must(`channel create t old ${onFirst(world)}`)
    await until('the registration', async () => (await channelsAt(world, 1)).length === 1)
    await world.must(line)
    assert.deepEqual((await onLast(world)).channels, [])
  })
}

void test('a deletion repairs a name that only the other nsqlookupd has, and names one that is down', async (t) => {
  const world = await PlainWorld.start(t)
  const other = world.lookupds[1]!
  await fetch(`http://${other.httpAddress}/channel/create?topic=t&channel=old`, { method: 'POST' })
  await world.must('channel delete t old --dry-run')
  assert.deepEqual(await channelsAt(world, 1), ['old'])
  await world.must('channel delete t old')
  assert.deepEqual(await channelsAt(world, 1), [])

  await world.must('channel create t old')
  const { tcpAddress } = other
  await other.close()
  assert.ok(
    (await world.must('channel delete t old')).includes(
      `nsqlookupd ${tcpAddress} may still have old`,
    ),
  )
})

/** Runs a command that must fail for the first node, and returns its output. */
async function failing(world: PlainWorld, line: string): Promise<string> {
  const { code, text } = await world.run(line)
  assert.equal(code, 1, `${line}: ${text}`)
  assert.ok(text.includes(`tsq forget ${world.first.address}`), `${line}: ${text}`)
  return text
}

void test('a deletion names the node that was down, and a repetition completes it', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must('channel create t old')
  await world.stop(world.first)
  assert.match(await failing(world, 'channel empty t old'), /not reached: .* for it alone/)
  assert.match(await failing(world, 'channel delete t old'), /not reached: .* repeat the command;/)
  assert.match((await world.run('schedule show none')).text, /no schedule none; not reached/)
  await world.restart(world.first)
  assert.doesNotMatch(await world.must('channel delete t old'), /not reached/)
  await world.add()
  assert.deepEqual((await onLast(world)).channels, [])
})

void test('commands that need the node that is down fail until it is forgotten', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must('channel create t c')
  await world.must('topic set t dedupe_by=id track_ids=yes')
  await world.stop(world.first)
  for (const id of ['0'.repeat(15) + '1', 'job']) {
    for (const verb of ['find', 'cancel', 'promote'])
      assert.match(await failing(world, `${verb} t ${id}`), /cannot tell whether/)
  }
  const lines = [
    'dead list % c',
    'dead return % c --yes',
    'dead drop % c --yes',
    'list % c',
    'channel pause % c',
    'topic unpause %',
    'topic empty %',
    'channel seek % c end --yes',
  ]
  // The node has never had this topic.
  await world.must('channel create later c')
  for (const line of lines) {
    await failing(world, line.replace('%', 't'))
    await world.must(line.replace('%', 'later'))
  }
  for (const line of ['channel create t c', 'topic set t max_attempts=3', 'channel list t'])
    assert.match(await world.must(line), /not reached/)
  await world.must(`forget ${world.first.address}`)
  for (const line of lines) await world.must(line.replace('%', 't'))
  assert.match((await world.run('find t job')).text, /no nsqd knows message job/)
})

void test("nsqadmin's API names the node that is down", async (t) => {
  const world = await PlainWorld.start(t)
  await world.must('channel create t c')
  await world.stop(world.first)
  await using web = await Nsqadmin.start({
    httpAddress: '127.0.0.1:0',
    lookupdHttpAddresses: world.lookupds.map(({ httpAddress }) => httpAddress),
  })
  const requests: [method: string, target: string, body?: object][] = [
    ['POST', 'topics', { topic: 't', channel: 'new' }],
    ['POST', 'topics', { topic: 't', channel: 'late', from: 'beginning' }],
    ['POST', 'topics/t/c', { action: 'pause' }],
    ['PUT', 'settings?topic=t', { max_attempts: '3' }],
    ['POST', 'bulk', { action: 'unpause', targets: [{ topic: 't', channel: 'c' }] }],
    ['POST', 'topics', { topic: 't', channel: 'copy', from: 'channel:c' }],
    ['GET', 'peek?topic=t&channel=c'],
    ['GET', 'dead?topic=t&channel=c'],
    ['GET', 'messages?topic=t&channel=c'],
    ['GET', `message?topic=t&id=${'0'.repeat(15)}1`],
    ['GET', `job?topic=t&channel=c&id=${'0'.repeat(15)}1`],
    ['GET', 'counts?topic=t&channel=c'],
    ['GET', 'peek?topic=t&channel=unknown'],
    ['POST', 'cancel', { topic: 't', id: '0'.repeat(16) }],
    ['POST', 'dead', { action: 'return', topic: 't', channel: 'c' }],
    ['DELETE', 'topics/t/c'],
  ]
  for (const [method, target, body] of requests) {
    const init = { method, body: body === undefined ? null : JSON.stringify(body) }
    const text = await (await fetch(`http://${web.httpAddress}/api/${target}`, init)).text()
    assert.ok(text.includes(`not reached: ${world.first.address}`), `${method} ${target}: ${text}`)
    assert.equal(/\d+ of \d+ failed/.test(text), target === 'bulk', text)
    if (/^(job|counts|messages?)\?/.test(target)) assert.match(text, /"complete":false/)
    const { results = [] } = JSON.parse(text) as { results?: { node: string }[] }
    assert.equal(new Set(results.map(({ node }) => node)).size, results.length, text)
  }
})

void test('a replacement names the node that is down, unless it has found the message', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must('channel create t c')
  await world.must('topic set t dedupe_by=id track_ids=yes')
  await world.stop(world.first)
  const warning = new RegExp(`not reached: ${world.first.address}.*an earlier message`)
  assert.match(await world.must('replace t job first --delay=30m'), warning)
  assert.doesNotMatch(await world.must('replace t job second --delay=30m'), /not reached/)
  assert.match(await failing(world, 'channel copy t c copy'), /not reached/)
  using admin = new Admin({ lookupd: world.lookupds[0]!.httpAddress })
  const unchecked = await admin.replace('t', 'other', 'x', { checkDeparted: false })
  assert.deepEqual([unchecked.result, unchecked.warnings], ['added', []])
})

async function departedAt({ lookupds }: PlainWorld): Promise<string[][]> {
  const lists = lookupds.map(async ({ httpAddress }) => {
    const response = await fetch(`http://${httpAddress}/departed`)
    const { departed } = (await response.json()) as { departed: { node: string }[] }
    return departed.map(({ node }) => node)
  })
  return Promise.all(lists)
}

void test('a retired node is not named afterwards, unless it returns and stops again', async (t) => {
  const world = await PlainWorld.start(t)
  const { address } = world.first
  await world.must(`drain ${address} --dry-run`)
  await world.stop(world.first)
  assert.deepEqual(await departedAt(world), [[address], [address]])
  await world.restart(world.first)

  await world.must(`drain ${address}`)
  await world.settle()
  assert.deepEqual(await departedAt(world), [[], []])
  assert.doesNotMatch(await world.must('topic create t'), /not reached/)

  await world.restart(world.first)
  await world.stop(world.first)
  assert.match(await world.must('topic create t'), /not reached/)
})

test('a node that stops before its drain has ended is remembered', async (t) => {
  const world = await PlainWorld.start(t)
  const { address } = world.first
  await world.must('channel create t c')
  await world.http(world.first, 'POST', '/pub?topic=t', 'x')
  await world.must(`drain ${address}`)
  await world.stop(world.first)
  assert.deepEqual(await departedAt(world), [[address], [address]])
})

void test('the command in the warning ends it, at every nsqlookupd', async (t) => {
  const world = await PlainWorld.start(t)
  const { address } = world.first
  const running = await world.run(`forget ${address}`)
  assert.deepEqual([running.code, /is running/.test(running.text)], [2, true])
  await world.stop(world.first)
  const [, line] = /not reached: .* run "tsq (.*)"/.exec(await world.must('topic create t'))!
  assert.equal(await world.must(line!), `${address}: forgotten\n`)
  assert.doesNotMatch(await world.must('topic create t'), /not reached/)
  assert.deepEqual(await departedAt(world), [[], []])
  const again = await world.run(line!)
  assert.deepEqual([again.code, /remembers no node/.test(again.text)], [1, true])
})

void test('a node that gossips names a member that has left', async (t) => {
  const world = await PlainWorld.start(t, { gossipAddress: '127.0.0.1:0' })
  const [first] = world.nodes
  await world.add({ gossipJoin: [first!.nsqd.gossip!.address] })
  const last = world.nodes.at(-1)!
  await until('the join', () => first!.nsqd.gossip!.directory.listed().length === 2)
  await world.stop(last)
  await until('the departure', async () => {
    const { departed } = await world.http<{ departed: { node: string }[] }>(
      first!,
      'GET',
      '/departed',
    )
    return departed[0]?.node === last.address
  })
  await world.must(`forget ${last.address}`)
  assert.deepEqual(await world.http(first!, 'GET', '/departed'), { departed: [] })
})

void test("a new node follows the cluster's pause, also after a restart, but not one node's", async (t) => {
  const world = await PlainWorld.start(t)
  for (const name of ['all', 'ended', 'one'])
    await world.must(`channel create t ${name} ${onFirst(world)}`)
  await world.must('channel pause t all')
  await world.must('channel pause t ended')
  await world.must(`channel unpause t ended ${onFirst(world)}`)
  for (const name of ['ended', 'one']) await world.must(`channel pause t ${name} ${onFirst(world)}`)
  await world.stop(world.first)
  await world.restart(world.first)
  const { channels } = await onLast(world)
  assert.deepEqual(
    channels.filter(({ paused }) => paused).map(({ name }) => name),
    ['all'],
  )
})

void test('tsq drain moves what only its node has', async (t) => {
  const world = await PlainWorld.start(t)
  for (const line of [
    'channel create t c',
    'topic set t order_by=key',
    'channel set t c max_attempts=3',
    'channel pause t c',
    `schedule set nightly --cron='0 2 * * *' --zone=Europe/Berlin --missed=all --max-missed=3 --key=k t '{{due}}'`,
    'schedule pause nightly',
  ])
    await world.must(`${line} ${onFirst(world)}`)
  const show = () => world.json<Schedule>('schedule show nightly')
  const before = await show()
  assert.match(await world.must(`drain ${world.first.address} --dry-run`), /moved schedule nightly/)
  assert.deepEqual([await show(), world.first.isRunning], [before, true])

  await world.must(`drain ${world.first.address}`)
  await world.settle()
  const after = await show()
  assert.equal(after!.owner, world.nodes[1]!.address)
  for (const field of ['body', 'key', 'cron', 'zone', 'missed', 'maxMissed', 'paused'] as const)
    assert.equal(after![field], before![field], field)
  assert.deepEqual(
    (await onLast(world)).channels.map(({ paused }) => paused),
    [true],
  )
  assert.match(await world.must('topic show t'), /channel c: max_attempts=3/)

  const last = await world.run(`drain ${world.nodes[1]!.address}`)
  assert.deepEqual([last.code, world.nodes[1]!.nsqd.isDraining], [1, false])
  assert.match(last.text, /cannot move topic t, schedule nightly: no other node/)
})

void test('tsq drain names what differs from the nodes that stay', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must('channel create t c')
  for (const line of ['channel create t own', 'channel pause t c', 'topic set t ttl=1h'])
    await world.must(`${line} ${onFirst(world)}`)
  assert.match((await world.run('drain nowhere:1')).text, /nowhere:1 is not among the nodes/)
  assert.match(
    await world.must(`drain ${world.first.address}`),
    /^left behind of topic t: channels \(own\), pauses \(c\), settings \(ttl\)$/m,
  )
})
