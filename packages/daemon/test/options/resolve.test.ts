import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { addressList, splitAddresses } from '../../src/options/addresses.ts'
import { environmentName } from '../../src/options/environment.ts'
import {
  boolean,
  duration,
  float,
  integer,
  size,
  tables,
  text,
  textList,
} from '../../src/options/kinds.ts'
import { resolveOptions } from '../../src/options/resolve.ts'

const table = {
  path: text({ flag: 'data-path', default: 'default', doc: '' }),
  port: integer({ flag: 'port', default: 1, max: 9_999, doc: '' }),
  timeout: duration({ flag: 'timeout', default: 0, doc: '' }),
  bytes: size({ flag: 'bytes', default: 0, doc: '' }),
  factor: float({ flag: 'factor', default: 0, doc: '' }),
  snappy: boolean({ flag: 'snappy', default: true, doc: '' }),
  peers: addressList({ flag: 'peer', use: { protocol: 'http', usualPort: 80 }, doc: '' }),
  headers: textList({ flag: 'header', doc: '' }),
  topics: tables({ flag: 'topics', doc: '' }),
}

function resolve(variables: Record<string, string>, file = '', argv: string[] = []) {
  const env = Object.fromEntries(
    Object.entries({ CONFIG: 'f', ...variables }).map(([name, value]) => [
      `TSQ_NSQD_${name}`,
      value,
    ]),
  )
  const result = resolveOptions(table, { program: 'nsqd', argv, env, readFile: () => file })
  if (result.kind === 'error') throw new Error(result.message)
  assert.equal(result.kind, 'options')
  return { ...result.values, warnings: result.warnings }
}

test('a flag overrides the environment, which overrides the file', () => {
  const file = 'data_path = "file"'
  assert.equal(resolve({ DATA_PATH: 'env' }, file, ['--data-path=flag']).path, 'flag')
  assert.equal(resolve({ DATA_PATH: 'env\n' }, file).path, 'env')
  assert.equal(resolve({ DATA_PATH: '' }, file).path, 'file')
  assert.equal(resolve({ DATA_PATH: '""' }, file).path, '')
  assert.equal(resolve({ PORT: 'invalid' }, '', ['--port=2']).port, 2)
  assert.equal(environmentName('tsq dead list', 'limit'), 'TSQ_DEAD_LIST_LIMIT')
})

test('flags, variables and the file accept the same values', () => {
  const given = Object.entries({
    timeout: '1w',
    bytes: '50gb',
    snappy: 'off',
    peer: '[::1]:1, b:2',
  })
  for (const { timeout, bytes, snappy, peers, warnings } of [
    resolve(Object.fromEntries(given.map(([name, value]) => [name.toUpperCase(), value]))),
    resolve({}, given.map(([name, value]) => `${name} = "${value}"`).join('\n')),
    resolve(
      {},
      '',
      given.map(([name, value]) => `--${name}=${value}`),
    ),
  ]) {
    assert.deepEqual(
      [timeout, bytes, snappy, peers, warnings],
      [604_800_000, 50 * 2 ** 30, false, ['[::1]:1', 'b:2'], []],
    )
  }
  assert.equal(resolve({ BYTES: '010' }).bytes, 8)
})

test('a variable may hold a TOML array', () => {
  assert.deepEqual(resolve({ HEADER: '["Accept: a, b"]' }).headers, ['Accept: a, b'])
  assert.deepEqual(resolve({ TOPICS: '[{ match = "*", max_depth = 5 }]' }).topics, [
    { match: '*', max_depth: 5 },
  ])
})

test('Kubernetes service links are ignored, even under the name of an option', () => {
  const url = 'tcp://10.0.0.1:4150'
  const links = {
    PORT: url,
    HTTP_PORT: url,
    PORT_4150_TCP: url,
    PORT_4150_TCP_PORT: '4150',
    SERVICE_HOST: '10.0.0.1',
    SERVICE_PORT: '4150',
    SERVICE_PORT_HTTP: '4151',
  }
  assert.deepEqual(resolve(links), resolve({}))
  assert.equal(resolve({ ...links, PORT: '7' }).port, 7)
})

test('an invalid or misspelled variable is named', () => {
  assert.throws(() => resolve({ TIMEOUT: '30' }), /TSQ_NSQD_TIMEOUT: .*with a unit/)
  assert.throws(() => resolve({ PORT: '10000' }), /TSQ_NSQD_PORT: must be at most 9999/)
  assert.match(resolve({ DATAPATH: 'x' }).warnings.join(), /did you mean TSQ_NSQD_DATA_PATH\?/)
})

test('a duration without a unit in the file warns with the value as understood', () => {
  const { timeout, warnings } = resolve({}, 'timeout = 3600')
  assert.equal(timeout, 3_600)
  assert.deepEqual(warnings, ['f: timeout = 3600 has no unit and is read as milliseconds: 3.6s'])
})

test('10.000 in the file is not read as a count of 10', () => {
  assert.throws(() => resolve({}, 'port = 1.000'), /without separators/)
  const given = resolve(
    {},
    `factor = 2.000 # it's two\ndata_path = "a=1.000"\n[[topics]]\na = 10.000\nb = 1e3`,
  )
  assert.deepEqual(
    [given.factor, given.path, given.topics],
    [2, 'a=1.000', [{ a: '10.000', b: 1_000 }]],
  )
})

test('the file may have a byte order mark or be UTF-16', (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tsq-config-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = path.join(folder, 'nsqd.toml')
  const source = '\ufeffdata_path = "é"\r\n'
  for (const bytes of [
    Buffer.from(source),
    Buffer.from(source, 'utf16le'),
    Buffer.from(source, 'utf16le').swap16(),
  ]) {
    writeFileSync(file, bytes)
    const result = resolveOptions(table, { program: 'nsqd', argv: ['--config', file], env: {} })
    assert.equal(result.kind === 'options' && result.values.path, 'é')
  }
})

test('address lists split between addresses only', async () => {
  const address = fc.constantFrom(
    'a:1',
    '[::1]:2',
    '/run/a,b.sock',
    'http://u:p,w@h:3',
    'https://h/a,b',
  )
  await fc.assert(
    fc.property(fc.array(address, { minLength: 1 }), fc.constantFrom(',', ', '), (list, comma) => {
      assert.deepEqual(splitAddresses(list.join(comma)), list)
    }),
  )
  assert.deepEqual(splitAddresses('http://h/?f=a:1,b:2,http://i'), [
    'http://h/?f=a:1,b:2',
    'http://i',
  ])
  assert.deepEqual(splitAddresses('a,b,'), ['a', 'b'])
  assert.deepEqual(splitAddresses(''), [''])
})

test('a port alone is not an address', () => {
  const peers = addressList({ flag: 'peer', use: { protocol: 'http', usualPort: 80 }, doc: '' })
  assert.equal(peers.problem(['a:4151', 'node1', 'http://a/']), undefined)
  assert.equal(
    peers.problem(['a:4151', '4151']),
    'must be host:port, such as 127.0.0.1:4151, not "4151"',
  )
})

test('a shared variable applies only if nothing else sets an option of its group', () => {
  const env = { TSQ_CLI_DATA_PATH: 'shared', TSQ_CLI_PEER: 'a:1', TSQ_CLI_BYTES: '5' }
  const read = (file: string, ...argv: string[]) => {
    const shared = [['path'], ['peers', 'port']]
    const input = { program: 'x', argv: ['--config=f', ...argv], env, shared, readFile: () => file }
    const result = resolveOptions(table, input)
    assert.equal(result.kind, 'options')
    return [result.values.path, result.values.peers, result.values.bytes, result.warnings]
  }
  assert.deepEqual(read(''), ['shared', ['a:1'], 0, []])
  assert.deepEqual(read('data_path = "file"', '--port=2'), ['file', [], 0, []])
})
