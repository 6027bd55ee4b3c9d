// Walks every flag whose name or help speaks of an address, so a new one is checked without being listed.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { type Option, readConnectionFile, resolveOptions } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'

import { commands, loadCommands } from '../../src/manual.ts'

const BY_NAME = /address$|url$|endpoint$|^bind$|^gossip-join$|^replicate-(?:to|monitor)$/
const BY_HELP = /host:port|^URL (?:of|to)/

/** These name the servers of other systems, in those systems' own syntax. */
const FOREIGN = /^(?:postgres-url|replicate-to|replicate-monitor|rewrite-url)$/
/** These take a host without a port. */
const HOSTS = /^(?:broadcast-address|bind)$/
/** For these, `http://` and a final slash are part of the value. */
const URLS = /url$|endpoint$|baseline$|^(?:post|get|to|to-http|auth-http-address)$/

const flags = new Map<Option<unknown>, string>()
for (const { name, command } of await loadCommands(commands)) {
  for (const option of Object.values(command?.options ?? {})) {
    const isAddress = BY_NAME.test(option.flag) || BY_HELP.test(option.doc)
    if (isAddress && !FOREIGN.test(option.flag)) flags.set(option, `${name} --${option.flag}`)
  }
}

/** The value or the error, which must be the same from a flag, a variable and a configuration file. */
function read(option: Option<unknown>, text: string): string {
  const variable = `TSQ_X_${option.flag.replaceAll('-', '_').toUpperCase()}`
  const file = `${option.key} = ${JSON.stringify(text)}`
  const [first, ...others] = [
    { argv: [`--${option.flag}=${text}`], env: {} },
    { argv: [], env: { [variable]: text } },
    { argv: ['--config=x.toml'], env: {}, readFile: () => file },
  ].map((input) => {
    const result = resolveOptions({ option }, { program: 'x', ...input })
    if (result.kind === 'error') return `error: ${/must .*/.exec(result.message)?.[0]}`
    assert.ok(result.kind === 'options')
    return [String(result.values.option), ...result.warnings.map(() => 'warning')].join(' ')
  })
  for (const other of others) assert.equal(other, first, `${flags.get(option)}=${text}`)
  return first!
}

function spellingsOf(address: string): string[] {
  const schemes = ['http', 'HTTP', 'tcp', 'nsq'].map((scheme) => `${scheme}://${address}`)
  return [address, ...schemes].flatMap((text) => [text, `${text}/`, ` ${text}\n`])
}

test('the walk finds the flags of daemons, verbs, tools and companions', () => {
  const names = [...flags.values()].join('\n')
  for (const part of ['nsqd --tcp', 'pub --nsqd', 'to-nsq --nsqd', 'feeds demo', 'replay --to'])
    assert.ok(names.includes(part), part)
})

test('every address flag takes every ordinary spelling', () => {
  for (const [option, name] of flags) {
    if (URLS.test(option.flag)) continue
    const isHost = HOSTS.test(option.flag)
    for (const host of ['10.0.0.1', '[fd00::1]']) {
      const expected = isHost ? host.replace(/[[\]]/g, '') : `${host}:4000`
      for (const text of spellingsOf(isHost ? host : expected))
        assert.equal(read(option, text), expected, `${name}=${text}`)
    }
    if (option.isList)
      assert.equal(read(option, 'http://a:1/, b:2/,tcp://c:3'), 'a:1,b:2,c:3', name)
  }
})

test('every flag for a URL takes one without its scheme', () => {
  for (const [option, name] of flags) {
    if (!URLS.test(option.flag)) continue
    assert.match(read(option, ' a:1 '), /^(?:http:\/\/)?a:1$/, name)
    assert.match(read(option, 'a:1/'), /^(?:a:1|http:\/\/a:1\/)$/, name)
    for (const text of ['a:1/p', 'HTTP://a:1/p'])
      assert.equal(read(option, text), 'http://a:1/p', name)
  }
})

test("no address flag takes another system's URL silently, or shows its password", () => {
  for (const [option, name] of flags) {
    if (URLS.test(option.flag)) continue
    for (const text of ['redis://a:6379/0', 'amqp://guest:hunter2@a:5672/']) {
      const outcome = read(option, text)
      if (HOSTS.test(option.flag)) assert.match(outcome, / warning$/, name)
      else assert.match(outcome, /^error: must be host:port, such as (?!.*hunter2)/, name)
    }
  }
})

test('https:// is kept for HTTP, and never becomes a plain connection', () => {
  for (const [option, name] of flags) {
    if (HOSTS.test(option.flag) || option.flag === 'https-address') continue
    assert.match(read(option, 'HTTPS://10.0.0.1:1'), /^https:\/\/10.0.0.1:1$|^error: .*TLS/, name)
  }
})

test('a connection file takes the same spellings', () => {
  using folder = new TempFolder('addresses')
  const file = folder.at('connection.toml')
  for (const text of spellingsOf('a:1').map((one) => JSON.stringify(one))) {
    writeFileSync(file, `lookupd_http_addresses = [${text}]\nnsqd_tcp_addresses = ${text}\n`)
    const { lookupds, nsqdTcp } = readConnectionFile(file)
    assert.deepEqual([lookupds, nsqdTcp], [['a:1'], ['a:1']], text)
  }
})
