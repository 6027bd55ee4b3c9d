import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from '@tsq/testing/fast-check'
import { resolveOptions } from '../../src/index.ts'
import { options } from '../support/option-table.ts'

function resolve(toml: string, ...argv: string[]) {
  return resolveOptions(options, {
    program: 'nsqd',
    argv: ['--config=nsqd.toml', ...argv],
    readFile: () => toml,
  })
}

function values(toml: string, ...argv: string[]) {
  const resolution = resolve(toml, ...argv)
  assert.equal(resolution.kind, 'options', JSON.stringify(resolution))
  return resolution.values
}

function problem(toml: string): string {
  const resolution = resolve(toml)
  assert.equal(resolution.kind, 'error', toml)
  assert.equal(resolution.exitCode, 1)
  assert.equal(resolution.usage, '')
  return resolution.message
}

test('flags override the file, which overrides the defaults', () => {
  const toml = 'mem_queue_size = 5\nmax_deflate_level = 2'
  const found = values(toml, '--mem-queue-size=6')
  assert.equal(found.memQueueSize, 6)
  assert.equal(found.maxDeflateLevel, 2)
  assert.equal(found.msgTimeoutMs, 60_000)
})

test('a list on the command line replaces the one in the file', () => {
  const toml = 'nsqlookupd_tcp_addresses = ["a", "b"]'
  assert.deepEqual(values(toml).lookupdTcpAddresses, ['a', 'b'])
  assert.deepEqual(values(toml, '--lookupd-tcp-address=c').lookupdTcpAddresses, ['c'])
})

test('a duration is text with a unit, or an integer of milliseconds', () => {
  assert.equal(values('msg_timeout = "90s"').msgTimeoutMs, 90_000)
  assert.equal(values('msg_timeout = 1500').msgTimeoutMs, 1_500)
})

test('numbers may be quoted, and lists may be comma-separated strings', () => {
  assert.equal(values('mem_queue_size = "0x10"').memQueueSize, 16)
  assert.equal(values('sample = "0.5"').sample, 0.5)
  assert.deepEqual(values('nsqlookupd_tcp_addresses = "a,b"').lookupdTcpAddresses, ['a', 'b'])
  assert.deepEqual(values('percentiles = "1.0,0.5"').percentiles, [1, 0.5])
})

test('a list of floats may hold integers, on which nsqd crashes', () => {
  assert.deepEqual(values('percentiles = [1, 0.99]').percentiles, [1, 0.99])
})

test('a boolean is a boolean or its word; an integer, which nsqd inverts, is refused', () => {
  assert.equal(values('deflate = false').deflate, false)
  assert.equal(values('deflate = "f"').deflate, false)
  assert.equal(
    problem('deflate = 0'),
    'nsqd.toml: deflate = 0 is invalid: write true or false, not 0',
  )
})

test('an option that takes words also accepts a boolean', () => {
  assert.equal(values('tls_required = true').tlsRequired, 'true')
  assert.equal(values('tls_required = "tcp-https"').tlsRequired, 'tcp-https')
})

test('an explicit key replaces the one derived from the flag', () => {
  assert.equal(values('id = 9').nodeId, 9)
})

test('an invalid value is reported by the key as typed', () => {
  for (const [toml, expected] of Object.entries({
    'msg_timeout = "abc"':
      'msg_timeout = "abc" is invalid: expected a duration with a unit, such as 250ms, 30s or 7d',
    'mem_queue_size = 1.5': 'mem_queue_size = 1.5 is invalid: write an integer',
    'data_path = 5': 'data_path is invalid: write a quoted string',
    'nsqlookupd_tcp_addresses = [5]':
      'nsqlookupd_tcp_addresses is invalid: write an array of strings, or one comma-separated string',
    'percentiles = "x"': 'percentiles = "x" is invalid: Could not parse: x',
    'log_level = "x"': `log_level = "x" is invalid: invalid log level 'x' (debug, info, warn, error, fatal)`,
    'max_deflate_level = 11': 'max_deflate_level must be [1,9]',
  })) {
    assert.equal(problem(toml), `nsqd.toml: ${expected}`)
  }
})

test('a syntax error names its line and likely cause, and quotes nothing', () => {
  for (const [line, cause] of Object.entries({
    'data_path = “/secret”': 'it contains curly quotes',
    'users = [‘secret’]': 'it contains curly quotes',
    'data_path\u00a0= "secret"': 'it contains a non-breaking space',
    'data_path = /secret': 'put text in quotes',
    'msg_timeout = 60s # “secret”': 'put text in quotes',
    'data_path = "C:\\secret"': 'put text with backslashes in single quotes',
    'data_path: "secret"': 'write key = value',
    'deflate = True': 'write true or false in lower case',
    'mem_queue_size = 10,000': 'omit thousands separators',
    '; secret': 'a comment starts with #',
  })) {
    const message = problem(`id = 1\n${line}`)
    assert.ok(message.includes(' - line 2: ') && message.includes(` (${cause}`), message)
    assert.doesNotMatch(message, /secret/)
  }
})

test("a flag's spelling is a key too", () => {
  const found = values('mem-queue-size = 5\nlookupd-tcp-address = ["a"]\nnode_id = 7')
  assert.deepEqual([found.memQueueSize, found.lookupdTcpAddresses, found.nodeId], [5, ['a'], 7])
})

test('the spelling of an NSQ flag that is invalid or contradicts the key is a warning', () => {
  const resolution = resolve('mem-queue-size = 5\nmem_queue_size = 6\nmax-deflate-level = 11')
  assert.equal(resolution.kind, 'options')
  assert.equal(resolution.values.memQueueSize, 6)
  assert.deepEqual(resolution.warnings, [
    'nsqd.toml: mem-queue-size conflicts with nsqd.toml: mem_queue_size, which sets the same option; it is ignored',
    'nsqd.toml: max-deflate-level must be [1,9]; it is ignored',
  ])
})

test("the same mistakes stop a program if the option is not NSQ's", () => {
  for (const toml of ['mem-queue-size = 5\nmem_queue_size = 6', 'max-deflate-level = 11']) {
    const input = { program: 'feeds', argv: ['--config=feeds.toml'], readFile: () => toml }
    assert.equal(resolveOptions(options, input).kind, 'error', toml)
  }
})

test('a missing or invalid file is reported with the reason', () => {
  assert.match(problem('x = = 1'), /^failed to load config file nsqd\.toml - \S/)
  const missing = resolveOptions(options, { program: 'nsqd', argv: ['--config=/does/not/exist'] })
  assert.equal(
    missing.kind === 'error' && missing.message,
    'failed to load config file /does/not/exist - open /does/not/exist: no such file or directory',
  )
})

test('unknown keys and tables are warnings that name the nearest key', () => {
  const resolution = resolve('mem_queue_sise = 1\nzzzzzzzzzzzzzzz = 1\n[table]\na = 1')
  assert.equal(resolution.kind, 'options')
  assert.deepEqual(resolution.warnings, [
    'nsqd.toml: unknown key mem_queue_sise is ignored; did you mean mem_queue_size?',
    'nsqd.toml: unknown key zzzzzzzzzzzzzzz is ignored',
    'nsqd.toml: unknown key table is ignored',
  ])
})

test('no file content makes the reader throw', async () => {
  const key = fc.constantFrom(...Object.values(options).map((option) => option.key))
  const value = fc.constantFrom(
    '1',
    '1.5',
    'nan',
    'inf',
    'true',
    '"x"',
    '[]',
    '[1,"a"]',
    '{}',
    '1979-05-27',
  )
  const line = fc.oneof(
    fc.string(),
    fc.tuple(key, value).map(([k, v]) => `${k} = ${v}`),
  )
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 5 }), (lines) => {
      assert.ok(['options', 'error'].includes(resolve(lines.join('\n')).kind))
    }),
  )
})
