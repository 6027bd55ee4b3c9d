import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { bindOf, gossipOptions, gossipRules, readKeys } from '../src/options.ts'

void test('the address to gossip on is an IP address with a port', () => {
  assert.deepEqual(bindOf('10.0.0.5:7946'), { address: '10.0.0.5', port: 7946 })
  assert.deepEqual(bindOf('[::1]:0'), { address: '::1', port: 0 })
  assert.deepEqual(bindOf(':7946'), { address: '0.0.0.0', port: 7946 })
  for (const bad of ['10.0.0.5', 'host:7946', '10.0.0.5:', '10.0.0.5:70000', '/tmp/socket']) {
    assert.match(gossipOptions.gossipAddress.problem(bad) ?? '', /must be an IP address and a port/)
  }
})

void test('the nodes to join are a list of host:port', () => {
  const { gossipJoin } = gossipOptions
  assert.equal(gossipJoin.problem(['a:7946, [::1]:7946,', 'c:1']), undefined)
  assert.equal(
    gossipJoin.problem(['a:7946,b']),
    'must be host:port, such as b:7946, not "b": missing port',
  )
})

void test('the other flags need an address', () => {
  const off = { gossipAddress: '', gossipJoin: [], gossipKeyFile: '', gossipLabel: '' }
  assert.deepEqual(gossipRules(off, true), [])
  assert.deepEqual(gossipRules({ ...off, gossipJoin: ['a:1'], gossipLabel: 'x' }, false), [
    '--gossip-join needs --gossip-address',
    '--gossip-label needs --gossip-address',
  ])
})

void test('a key file has one key per line; errors name the line and quote no key', () => {
  using folder = new TempFolder('keys')
  const file = folder.at('keys')
  const keys = [Buffer.alloc(32, 0xfb), Buffer.alloc(16, 2)]
  writeFileSync(file, `${keys.map((key) => key.toString('base64')).join('\r\n\n')}\n`)
  assert.deepEqual(readKeys(file), keys)
  assert.deepEqual(readKeys(''), [])
  writeFileSync(file, `${keys[0]!.toString('base64')}\nsecret`)
  assert.throws(
    () => readKeys(file),
    /--gossip-key-file: line 2 is not a key of 16, 24 or 32 bytes/,
  )
  writeFileSync(file, '\n')
  assert.throws(() => readKeys(file), /no key found/)
  assert.throws(() => readKeys(folder.at('none')), /no such file/)
})
