import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

import { commandMissing } from '@tsq/testing'

import { compileFilter } from '../../src/filter/filter.ts'
import { kernelFilter, portFilter } from '../../src/filter/kernel-filter.ts'
import { Conversation, START } from '../support/conversation.ts'
import { pcap } from '../support/files.ts'
import { addressesOf, ethernet, ip, ipv4, ipv6, tcp, V4, V6 } from '../support/packets.ts'

const NSQD = 'tcp port 4150'

const cases: readonly (readonly [filter: string, expected: string])[] = [
  ['topic == "orders"', NSQD],
  ['client == "10.0.0.7:40002"', `${NSQD} and host 10.0.0.7 and port 40002`],
  [
    'latency > 1s && "[fd00::7]:4150" == nsqd && client == "10.0.0.7:1"',
    `${NSQD} and host 10.0.0.7 and port 1 and host fd00::7 and port 4150`,
  ],
  [
    'client in ("10.0.0.7:1", "10.0.0.8:2")',
    `${NSQD} and ((host 10.0.0.7 and port 1) or (host 10.0.0.8 and port 2))`,
  ],
  ['client == "10.0.0.7:1" || topic == "orders"', NSQD],
  ['!(client == "10.0.0.7:1")', NSQD],
  ['client != "10.0.0.7:1"', NSQD],
  ['client in ("10.0.0.7:1", "somebody")', NSQD],
  ['client ~ "^10[.]"', NSQD],
]
for (const [filter, expected] of cases) {
  test(`the capture filter for ${filter}`, () => {
    assert.equal(portFilter([4150], compileFilter(filter)), expected)
  })
}

test('several nsqd ports are grouped in parentheses', () => {
  const filter = compileFilter('client == "10.0.0.7:1"')
  const ports = '(tcp port 4150 or tcp port 4160)'
  assert.equal(portFilter([4150, 4160], filter), `${ports} and host 10.0.0.7 and port 1`)
})

/** How many of the packets tcpdump passes. */
function passed(filter: string, packets: readonly Buffer[]): number {
  const input = pcap(packets.map((packet) => ({ at: START, bytes: ethernet(packet) })))
  const output = execFileSync('tcpdump', ['-ntq', '-r', '-', filter], { input, stdio: 'pipe' })
  return output.toString().split('\n').length - 1
}

const skip = commandMissing('tcpdump', 'apt-get install tcpdump')
const segment = new Conversation().say('client', 'NOP\n').segments[0]!

const fragment = (protocol: number): Buffer =>
  ipv4(addressesOf('client', V4), Buffer.alloc(16), protocol, 7, 100)

test('packets whose ports follow extension headers or another fragment pass', { skip }, () => {
  const extended = (first: number, next: number): Buffer => {
    const data = Buffer.concat([Buffer.from([next, 0, 0, 0, 0, 0, 0, 0]), tcp(segment, V6)])
    return ipv6(addressesOf('client', V6), data, first)
  }
  const [TCP, UDP, ICMP6] = [6, 17, 58]
  const wanted = [0, 43, 44, 51, 60].map((header) => extended(header, TCP))
  wanted.push(extended(0, 60), fragment(TCP), ip(segment, V6), ip(segment, V4))
  const others = [extended(0, ICMP6), extended(44, UDP), fragment(UDP)]
  others.push(ip(segment, { ...V6, nsqdPort: 22 }), ip(segment, { ...V4, nsqdPort: 22 }))
  for (const hasTunnels of [false, true]) {
    assert.equal(passed(kernelFilter([4150], undefined, hasTunnels), wanted), wanted.length)
  }
  assert.equal(passed(kernelFilter([4150], undefined), others), 0)
})

test('each of several clients passes', { skip }, () => {
  const filter = kernelFilter([4150], compileFilter('client in ("10.0.0.7:1", "10.0.0.7:2")'))
  const packets = [1, 2, 3].map((clientPort) => ip(segment, { ...V4, clientPort }))
  assert.equal(passed(filter, packets), 2)
})
