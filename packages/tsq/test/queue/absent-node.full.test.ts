// What `Admin` knows, on nodes without replication, of a node that discovery does not list.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { runCommand } from '@tsq/daemon/command'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { CapturedIo, TempFolder, until } from '@tsq/testing'

import { commands } from '../../src/commands.ts'
import { Admin, Queue } from '../../src/index.ts'
import { PlainWorld } from '../matrix/plain-world.ts'
import { startNsqd, wordsOf } from '../support/tsq.ts'

const LOCAL = { broadcastAddress: '127.0.0.1' }
const NIGHTLY = { schedules: { nightly: { cron: '0 3 * * *', body: '1' } } }

function notWaiting(reason: string): never {
  throw new Error(reason)
}

async function getJson<T>(address: string, path: string): Promise<T> {
  return (await (await fetch(`http://${address}${path}`)).json()) as T
}

async function listedCount(address: string, path: string): Promise<number | undefined> {
  return (await getJson<{ producers?: unknown[] }>(address, path)).producers?.length
}

for (const discovery of ['nsqlookupd', 'gossip'] as const) {
  for (const isEmpty of [true, false]) {
    test(`with ${discovery}, calls ${isEmpty ? 'go on after a complete' : 'fail after an interrupted'} drain`, async (t) => {
      const anyPort = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
      await using lookupd = await Nsqlookupd.start({ ...LOCAL, ...anyPort })
      const options =
        discovery === 'gossip'
          ? { gossipAddress: '127.0.0.1:0' }
          : { nsqlookupdTcpAddresses: [lookupd.tcpAddress] }
      const staying = await startNsqd(t, 1, options)
      const gossipJoin = staying.gossip ? [staying.gossip.address] : []
      const leaving = await startNsqd(t, 2, { ...options, gossipJoin })
      const connection = (discovery === 'gossip' ? staying : lookupd).httpAddress
      await until('two nodes', async () => (await listedCount(connection, '/nodes')) === 2)
      using admin = new Admin({ lookupd: connection })
      await admin.declare('mail', 'workers', { settings: { track_ids: 'yes' } })
      await until('both', async () => (await listedCount(connection, '/lookup?topic=mail')) === 2)
      if (!isEmpty)
        await fetch(`http://${leaving.httpAddress}/pub?topic=mail`, { method: 'POST', body: '1' })

      leaving.drain()
      await leaving.close()
      await until('it has left', async () => (await listedCount(connection, '/nodes')) === 1)
      if (!isEmpty) {
        await assert.rejects(admin.countMessages('mail', 'workers'), /tsq forget/)
        return
      }
      await until('no departure is remembered', async () => {
        return (
          (await getJson<{ departed: unknown[] }>(connection, '/departed')).departed.length === 0
        )
      })
      await using queue = new Queue('mail', { connection })
      await queue.pause()
      assert.deepEqual(
        [(await queue.counts()).waiting, await queue.find('a'), await queue.cancel('a')],
        [0, undefined, 'not_found'],
      )
      const forgotten = await admin.forgetNode(leaving.httpAddress)
      assert.ok(forgotten.ok, 'a script that forgets every drained node still succeeds')
    })
  }
}

test('after a restart of nsqlookupd, a job on a node that has yet to register is not "not found"', async (t) => {
  const anyPort = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
  const first = await Nsqlookupd.start({ ...LOCAL, ...anyPort })
  const { tcpAddress, httpAddress: connection } = first
  const early = await startNsqd(t, 1, { nsqlookupdTcpAddresses: [tcpAddress] })
  const late = await startNsqd(t, 2)
  for (const { httpAddress } of [early, late]) {
    await using direct = new Queue('mail', { connection: httpAddress })
    await direct.add(1, { id: httpAddress === late.httpAddress ? 'late' : 'early', delay: '1h' })
  }
  await until('it is listed', async () => (await listedCount(connection, '/nodes')) === 1)
  await first.close()
  await using _second = await Nsqlookupd.start({ ...LOCAL, tcpAddress, httpAddress: connection })
  await until('it is back', async () => (await listedCount(connection, '/nodes')) === 1)

  using admin = new Admin({ lookupd: connection, onWait: notWaiting })
  await assert.rejects(admin.cancel('mail', { publishId: 'late' }), { code: 'UNREACHABLE' })
  await assert.rejects(admin.declare('mail', 'workers', NIGHTLY), /may not list every node/)
  assert.ok((await admin.cancel('mail', { publishId: 'early' })).ok)
  late.lookupds.addresses = [tcpAddress]
  await until('both', async () => (await listedCount(connection, '/lookup?topic=mail')) === 2)
  assert.ok((await admin.cancel('mail', { publishId: 'late' })).ok)
})

async function holders(admin: Admin): Promise<(string | undefined)[]> {
  return (await admin.listSchedules()).schedules.map(({ owner }) => owner)
}

test('a schedule that is declared while its node restarts stays on that node', async (t) => {
  const world = await PlainWorld.start(t)
  const onWait = t.mock.fn()
  using admin = new Admin({ lookupd: world.lookupds[0]!.httpAddress, onWait })
  await admin.declare('t', 'c', NIGHTLY)
  const [owner] = await holders(admin)
  const home = world.nodes.find(({ address }) => address === owner)!
  await world.stop(home)
  const declared = admin.declare('t', 'c', NIGHTLY)
  await until('it waits', () => onWait.mock.callCount() > 0)
  assert.ok((await admin.declare('t', 'c')).ok)
  await world.restart(home)
  assert.ok((await declared).ok)
  assert.deepEqual(await holders(admin), [owner])
})

test('a schedule that was created again without its node is on one node after the next declaration', async (t) => {
  const world = await PlainWorld.start(t)
  using admin = new Admin({ lookupd: world.lookupds[0]!.httpAddress })
  await admin.declare('t', 'c', NIGHTLY)
  const [owner] = await holders(admin)
  const home = world.nodes.find(({ address }) => address === owner)!
  await world.stop(home)
  await world.must(`forget ${owner}`)
  await admin.declare('t', 'c', NIGHTLY)
  await world.restart(home)
  assert.equal((await holders(admin)).length, 2)
  await Promise.all([1, 2, 3].map(() => admin.declare('t', 'c', NIGHTLY)))
  assert.equal((await holders(admin)).length, 1)
})

for (const how of ['schedule set', 'apply'] as const) {
  test(`tsq ${how} waits for a schedule's restarting node, and deletes no copy`, async (t) => {
    const world = await PlainWorld.start(t)
    using admin = new Admin({ lookupd: world.lookupds[0]!.httpAddress })
    using folder = new TempFolder('schedule')
    const file = folder.at('topology.toml')
    writeFileSync(file, '[schedules.nightly]\ntopic = "t"\ncron = "0 3 * * *"\nbody = "1"\n')
    const words =
      how === 'apply' ? ['apply', file] : wordsOf("schedule set nightly --cron='0 3 * * *' t 1")
    const set = async (io = new CapturedIo({}), code = 0): Promise<void> => {
      const lookupd = `--lookupd-http-address=${world.lookupds[0]!.httpAddress}`
      await runCommand(commands, [...words, lookupd], io)
      assert.equal(io.outcome.code, code, io.outcome.err)
    }
    await set()
    const [owner] = await holders(admin)
    const home = world.nodes.find(({ address }) => address === owner)!
    await world.stop(home)
    const io = new CapturedIo({})
    // `tsq apply` makes its changes, but exits with 1 because it could not compare every node.
    const waiting = set(io, how === 'apply' ? 1 : 0)
    const notice = `waiting: cannot tell whether schedule nightly exists, for up to a minute: ${owner} may`
    await until('it says what it waits for', () => io.outcome.err.includes(notice))
    assert.deepEqual(await holders(admin), [])

    await world.must(`forget ${owner}`)
    await waiting
    await world.restart(home)
    assert.equal((await holders(admin)).length, 2)
    await set()
    assert.equal((await holders(admin)).length, 2, 'an operator may want one on each node')
  })
}

test('a job on a node that stops during "tsq drain" is not "not found"', async (t) => {
  const world = await PlainWorld.start(t)
  const { address } = world.first
  using admin = new Admin({ lookupd: world.lookupds[0]!.httpAddress })
  await admin.declare('t', 'c', { settings: { track_ids: 'yes', dedupe_by: 'id' } })
  await fetch(`http://${address}/pub?topic=t&id=a`, { method: 'POST', body: '1' })
  await admin.drainNode(address)
  await world.stop(world.first)
  await assert.rejects(admin.cancel('t', { publishId: 'a' }), { code: 'UNREACHABLE' })
  await world.restart(world.first)
  assert.ok((await admin.cancel('t', { publishId: 'a' })).ok)
})
