import assert from 'node:assert/strict'
import { test } from 'node:test'

import { AddressRange, formatAddress, parseAddress } from '../../src/core/address.ts'
import { parseTarget } from '../../src/core/streams/target.ts'
import { hex } from '../support/vectors.ts'

void test('addresses round-trip to their canonical text', () => {
  const cases = [
    ['127.0.0.1', '127.0.0.1'],
    ['::ffff:10.1.2.3', '10.1.2.3'],
    ['::FFFF:0a01:0203', '10.1.2.3'],
    ['::', '::'],
    ['::1', '::1'],
    ['2001:DB8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
    ['fe80::1%eth0', 'fe80::1'],
    ['1:2:3:4:5:6:7:8', '1:2:3:4:5:6:7:8'],
    ['1:0:3:4:5:6:7:8', '1:0:3:4:5:6:7:8'],
    ['1::', '1::'],
  ]
  for (const [given, expected] of cases) {
    assert.equal(formatAddress(parseAddress(given!)!), expected, given)
  }
  for (const wrong of [
    '',
    '1.2.3',
    '1.2.3.256',
    '1.2.3.04',
    '1::2::3',
    '1:2:3',
    'g::',
    'host',
    ':::',
  ]) {
    assert.equal(parseAddress(wrong), undefined, wrong)
  }
  assert.equal(formatAddress(hex('00000000000000000000ffff 0a010203')), '10.1.2.3')
  assert.equal(formatAddress(Buffer.alloc(5)), undefined)
})

void test('a CIDR range includes the addresses with its prefix', () => {
  const range = AddressRange.parse('10.32.0.0/11')!
  assert.deepEqual(
    ['10.32.0.1', '10.63.255.255', '10.64.0.0', '10.31.0.0', '::1'].map((one) =>
      range.includes(one),
    ),
    [true, true, false, false, false],
  )
  assert.ok(AddressRange.parse('fd00::/8')!.includes('fd12::1'))
  assert.ok(AddressRange.parse('0.0.0.0/0')!.includes('1.2.3.4'))
  assert.ok(!AddressRange.parse('1.2.3.4/32')!.includes('1.2.3.5'))
  for (const wrong of ['10.0.0.0', '10.0.0.0/33', 'host/8']) {
    assert.equal(AddressRange.parse(wrong), undefined)
  }
})

function parse(text: string): unknown {
  return parseTarget(text, 7_946)
}

void test('a join target is a host with an optional port', () => {
  assert.deepEqual(parse('10.0.0.1'), { host: '10.0.0.1', port: 7_946 })
  assert.deepEqual(parse('peers.internal:80'), { host: 'peers.internal', port: 80 })
  assert.deepEqual(parse('node-1/10.0.0.1:80'), { host: '10.0.0.1', port: 80 })
  assert.deepEqual(parse('[fd00::1]:80'), { host: 'fd00::1', port: 80 })
  assert.deepEqual(parse('fd00::1'), { host: 'fd00::1', port: 7_946 })
  for (const wrong of [
    '',
    '/host',
    'host:',
    'host:0',
    'host:65536',
    'a b',
    'host:1:2',
    '[fd00::1',
  ]) {
    assert.equal(parse(wrong), undefined, wrong)
  }
})
