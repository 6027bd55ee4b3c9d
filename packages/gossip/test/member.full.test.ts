import assert from 'node:assert/strict'
import { copyFileSync, writeFileSync } from 'node:fs'
import os from 'node:os'
import { syncBuiltinESMExports } from 'node:module'
import { test, type TestContext } from 'node:test'

import { createLogger } from '@tsq/daemon'
import { Memberlist } from '@tsq/memberlist'
import { findFreePort, TempFolder, until } from '@tsq/testing'

import { encodeMeta } from '../src/node-meta.ts'
import { GossipMember } from '../src/member.ts'
import type { GossipOptions } from '../src/options.ts'
import { aboutNode } from './gossiping-cluster.ts'

function makeMember(
  t: TestContext,
  lines: string[] = [],
  more: Partial<GossipOptions> = {},
): GossipMember {
  const logger = createLogger({ destination: { write: (line) => void lines.push(line) } })
  const options = {
    gossipAddress: '127.0.0.1:0',
    gossipJoin: [],
    gossipKeyFile: '',
    gossipLabel: '',
    ...more,
  }
  const member = new GossipMember(options, logger)
  t.after(() => member.close())
  return member
}

void test('topics created during startup are announced', async (t) => {
  const member = makeMember(t)
  const topics = new Map<string, Set<string>>()
  const started = member.start(aboutNode(), () => topics)
  topics.set('orders', new Set(['billing']))
  await started
  assert.deepEqual(member.directory.channels('orders'), ['billing'])
})

void test('the error names the flag if no address can be advertised', async (t) => {
  t.mock.method(os, 'networkInterfaces', () => ({}))
  syncBuiltinESMExports()
  try {
    const member = makeMember(t, [], { gossipAddress: '0.0.0.0:0' })
    await assert.rejects(
      member.start(aboutNode({ broadcastAddress: 'one' }), () => new Map()),
      /no private IP address found; set --broadcast-address to an address/,
    )
  } finally {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  }
})

void test('a node that joins only itself logs it', async (t) => {
  const lines: string[] = []
  const gossipAddress = `127.0.0.1:${await findFreePort()}`
  const member = makeMember(t, lines, { gossipAddress, gossipJoin: [gossipAddress] })
  await member.start(aboutNode(), () => new Map())
  await member.joined
  assert.match(
    lines.at(-1)!,
    /GOSSIP: --gossip-join=127\S+ resolves only to this node; waiting for others to join/,
  )
})

void test('the log reports encryption and unreachable seeds', async (t) => {
  const lines: string[] = []
  const first = makeMember(t)
  await first.start(aboutNode(), () => new Map())
  const closed = `127.0.0.1:${await findFreePort()}`
  const second = makeMember(t, lines, { gossipJoin: [`${first.address},${closed}`] })
  await second.start(aboutNode({ tcpPort: 1 }), () => new Map())
  await second.joined
  const text = lines.join('')
  assert.match(text, /listening on \S+, not encrypted \(no --gossip-key-file\)/)
  assert.match(
    text,
    /joined, but 1 of the --gossip-join addresses unreachable: 127\S+ .*ECONNREFUSED/,
  )
})

void test('keys that change during startup are applied', async (t) => {
  using folder = new TempFolder('keys')
  const [old, next] = [folder.at('old'), folder.at('next')]
  writeFileSync(old, Buffer.alloc(32, 1).toString('base64'))
  writeFileSync(next, Buffer.alloc(32, 2).toString('base64'))
  const first = makeMember(t, [], { gossipKeyFile: old })
  copyFileSync(next, old)
  await first.start(aboutNode(), () => new Map())
  const options = { gossipKeyFile: next, gossipJoin: [first.address] }
  const second = makeMember(t, [], options)
  await second.start(aboutNode({ tcpPort: 1 }), () => new Map())
  await until('they know each other', () => first.directory.nodes.size === 2)
})

void test('invalid messages do not flood the log', async (t) => {
  const lines: string[] = []
  const member = makeMember(t, lines)
  await member.start(aboutNode(), () => new Map())
  await using fool = await Memberlist.create({
    bind: { address: '127.0.0.1', port: 0 },
    meta: () => encodeMeta(aboutNode({ tcpPort: 1 })),
    applicationVersion: { min: 1, max: 1, current: 1 },
  })
  await fool.join([member.address])
  const name = fool.members().find((one) => one.name !== fool.self.name)!
  for (let i = 0; i < 100; i++) await fool.sendReliable(name, Buffer.from('nonsense'))
  await fool.sendReliable(name, Buffer.from([1, 1, 0, 0]))
  const warnings = (): string[] => lines.filter((line) => line.includes('sent an invalid message'))
  await until('it is warned', () => warnings().length > 0)
  assert.equal(warnings().length, 1)
})

void test('the directory has the other nodes as soon as a node has joined', async (t) => {
  const seed = makeMember(t)
  await seed.start(aboutNode({ tcpPort: 1 }), () => new Map())
  const member = makeMember(t, [], { gossipJoin: [seed.address] })
  await member.start(aboutNode({ tcpPort: 2 }), () => new Map())
  await member.joined
  const ports = member.directory.listed().map(({ about }) => about.tcpPort)
  assert.deepEqual(
    ports.toSorted((a, b) => a - b),
    [1, 2],
  )
})

void test('a shutdown gives its farewell 1 s, and goes on without it', async (t) => {
  const member = makeMember(t)
  await member.start(aboutNode(), () => new Map())
  const leave = t.mock.method(Memberlist.prototype, 'leave', () =>
    Promise.reject(new Error('late')),
  )
  await member.close()
  assert.deepEqual(
    leave.mock.calls.map((call) => call.arguments),
    [[{ timeoutMs: 1_000 }]],
  )
})
