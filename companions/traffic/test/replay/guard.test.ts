import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { RecordedServer } from '../../src/record/format/recorded.ts'
import { Guard, type Network, type NsqdInfo } from '../../src/replay/target/guard.ts'
import { targetsFor } from '../../src/replay/target/targets.ts'

const HOSTS: Readonly<Record<string, string[]>> = {
  localhost: ['127.0.0.1', '::1'],
  queue1: ['10.0.0.1'],
}
const INFOS: Readonly<Record<string, NsqdInfo>> = {
  '127.0.0.1:8080': { tcp_port: 4150 },
  '192.168.0.1:4151': { tcp_port: 4150, broadcast_address: 'queue1' },
  '10.0.0.9:4151': { tcp_port: 4150, broadcast_address: '127.0.0.1' },
}
const TCP: RecordedServer = { isHttp: false, aliases: [], hosts: [] }
const HTTP: RecordedServer = { ...TCP, isHttp: true }

const CASES: readonly (readonly [
  string,
  recorded: string,
  RecordedServer | undefined,
  target: string,
  isSame: boolean,
])[] = [
  ['the same address', '10.0.0.1:4150', TCP, '10.0.0.1:4150', true],
  ['its name', '10.0.0.1:4150', TCP, 'queue1:4150', true],
  ['its HTTP port', '10.0.0.1:4151', HTTP, 'queue1:4150', true],
  ['its HTTP port in an older recording', '10.0.0.1:4151', undefined, 'queue1:4150', true],
  ['an unusual HTTP port', '127.0.0.1:8080', HTTP, '127.0.0.1:4150', true],
  ['another address of this machine', '10.0.0.5:4150', TCP, 'localhost:4150', true],
  ['IPv6 loopback', '[::1]:4150', TCP, '127.0.0.1:4150', true],
  [
    'the other side of a NAT',
    '172.17.0.2:4150',
    { ...TCP, aliases: ['10.0.0.1:14150'] },
    'queue1:14150',
    true,
  ],
  [
    'an address of the recording machine',
    '127.0.0.1:4150',
    { ...TCP, hosts: ['10.0.0.1'] },
    'queue1:4150',
    true,
  ],
  ['the address that the target broadcasts', '10.0.0.1:4150', TCP, '192.168.0.1:4150', true],
  ['another machine', '10.0.0.1:4150', TCP, '10.0.0.9:4150', false],
  ["another machine's loopback", '127.0.0.1:4150', TCP, '10.0.0.9:4150', false],
  ['an nsqd on the next port', '127.0.0.1:4151', TCP, '127.0.0.1:4150', false],
  ["another nsqd's HTTP port", '127.0.0.1:8080', HTTP, '127.0.0.1:4250', false],
]
for (const [name, nsqd, server, target, isSame] of CASES) {
  test(`${name} is ${isSame ? 'refused' : 'allowed'}`, async () => {
    const network: Network = {
      ownAddresses: ['10.0.0.5'],
      resolve: async (host) => HOSTS[host] ?? [host],
      info: async ({ host, port }) => {
        assert.ok(target.startsWith(`${host}:`), 'only the machine of a target is contacted')
        return INFOS[`${host}:${port}`]
      },
    }
    const connection = { number: 1, client: '', nsqd, clientId: '', server }
    assert.equal(
      await new Guard([target], network).sourceOf(connection),
      isSame ? target : undefined,
    )
  })
}

test('a target for one recorded nsqd also gets its HTTP publishes and its other addresses', () => {
  const targets = [{ from: '10.0.0.1:4150', address: 'staging:4150' }]
  const of = (nsqd: string, server: RecordedServer): readonly string[] =>
    targetsFor(targets, true, { number: 1, client: '', nsqd, clientId: '', server })
  assert.deepEqual(of('10.0.0.1:4151', HTTP), ['staging:4150'])
  assert.deepEqual(of('172.17.0.2:4150', { ...TCP, aliases: ['10.0.0.1:4150'] }), ['staging:4150'])
  assert.deepEqual(of('10.0.0.1:4151', TCP), [])
})
