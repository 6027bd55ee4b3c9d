import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { describe, it } from 'node:test'

import { resolveOptions } from '@tsq/daemon'
import { REPOSITORY, TempFolder } from '@tsq/testing'

import { nsqdOptions, nsqdRules } from '../../src/index.ts'
import { exampleConfig, EXAMPLES } from './example-config.ts'

const EXAMPLE = path.join(REPOSITORY, 'contrib/nsqd.cfg.example')
function resolve(argv: readonly string[], file = '') {
  return resolveOptions(nsqdOptions, {
    program: 'nsqd',
    argv,
    rules: nsqdRules,
    readFile: () => file,
  })
}

const withFile = (file: string) => resolve(['--config=nsqd.toml'], file)

/** The data path and the warnings. */
const outcome = (file: string, ...flags: string[]) => {
  const resolution = resolve(['--config=nsqd.toml', ...flags], file)
  assert.equal(resolution.kind, 'options')
  return `${resolution.values.dataPath}|${resolution.warnings.join()}`
}

describe('the options of nsqd', () => {
  it('are all in the example file, which TSQ_UPDATE=1 regenerates', () => {
    if (process.env['TSQ_UPDATE'] === '1') writeFileSync(EXAMPLE, exampleConfig())
    assert.equal(readFileSync(EXAMPLE, 'utf8'), exampleConfig())
  })

  it('take --blocking-sync with any --ack-after, since a topic can ask for syncs', () => {
    assert.equal(resolve(['--blocking-sync']).kind, 'options')
  })

  it('keep the data in the working directory, where data-path used to leave it', (t) => {
    using folder = new TempFolder('data-path')
    t.mock.method(process, 'cwd', () => folder.path)
    const alias = 'data-path = "named"'
    assert.equal(outcome(alias), 'named|')
    mkdirSync(folder.at('topics'))
    assert.match(outcome(alias), /^\|nsqd.toml: data-path is ignored.* write data_path/)
    assert.equal(outcome('data_path = "named"'), 'named|')
    assert.equal(outcome(`${alias}\ndata_path = "named"`), 'named|')
    assert.equal(outcome(alias, '--data-path=flag'), 'flag|')
    mkdirSync(folder.at('named/topics'), { recursive: true })
    assert.match(outcome(alias), /^named\|nsqd.toml: data-path is read as data_path/)
    mkdirSync(folder.at('topics/orders'))
    writeFileSync(folder.at('named/topics/.epoch'), '0')
    assert.match(outcome(alias), /^\|nsqd.toml: data-path is ignored/)
    mkdirSync(folder.at('named/topics/mail'))
    assert.match(outcome(alias), /^named\|/)
  })

  it('ignore the users of an nsqadmin that shares the file, but none that are meant for nsqd', () => {
    for (const file of [
      'users = ["ann:admin:scrypt$1$2"]',
      'users = []',
      'users = ""',
      'user = "nsq"',
    ]) {
      const resolution = withFile(file)
      assert.deepEqual(resolution.kind === 'options' && resolution.values.users, [], file)
    }
    assert.equal(withFile('[[users]]\nname = "ann"\npassword = "secret"').kind, 'error')
  })

  it('have an example file whose lines are valid and show the defaults', () => {
    const lines = readFileSync(EXAMPLE, 'utf8').split('\n')
    const settings = lines.filter((line) => /^# \w+ = /.test(line)).map((line) => line.slice(2))
    assert.ok(settings.length > 30)
    const given = resolve(['--config=example'], settings.join('\n'))
    if (given.kind !== 'options') assert.fail(JSON.stringify(given))
    assert.deepEqual(given.warnings, [])
    for (const [name, option] of Object.entries(nsqdOptions)) {
      if (EXAMPLES[option.key] !== undefined) continue
      assert.deepEqual(given.values[name as keyof typeof nsqdOptions], option.default, option.key)
    }
  })

  it('accept flags of NSQ and of earlier releases that have no effect here, with a warning', () => {
    const given = resolve([
      '--verbose',
      '--worker-id',
      '--queue-scan-worker-pool-max=8',
      '--queue-scan-selection-count=40',
      '--adopt-after=9s',
      '--adopt-stopped-after=0',
    ])
    if (given.kind !== 'options') assert.fail(JSON.stringify(given))
    assert.equal(given.warnings.length, 6)
  })

  it('accept topic settings only from the file, and validate them', () => {
    const file =
      '[[topics]]\nmatch = "orders.*"\nmax_depth = 5\n[[topics]]\nmatch = "a"\nrate = 0.5'
    const given = resolve(['--config=example'], file)
    if (given.kind !== 'options') assert.fail(JSON.stringify(given))
    assert.deepEqual(given.values.topics, [
      { match: 'orders.*', max_depth: 5 },
      { match: 'a', rate: 0.5 },
    ])
    const wrong = resolve(['--config=example'], '[[topics]]\nmatch = "a"\nrate = -1\nmaxdepth = 1')
    if (wrong.kind !== 'error') assert.fail(wrong.kind)
    const range = 'must be a number from 0.1 to 1000000, or 0 for unlimited'
    const typo = 'topics "a": maxdepth: unknown, did you mean max_depth?'
    assert.equal(wrong.message, `topics "a": rate=-1: ${range}; ${typo}`)
    assert.equal(resolve(['--topics=a']).kind, 'error')
    assert.equal(resolve(['--config=example'], 'topics = "a"').kind, 'error')
  })

  it('refuse a --new-topic-channel that is not a durable channel name', () => {
    for (const name of ['a b', '', 'a#ephemeral']) {
      const given = resolve(['--new-topic-channel=archive', `--new-topic-channel=${name}`])
      if (given.kind !== 'error') assert.fail(given.kind)
      assert.match(given.message, /must be a valid durable channel name/)
    }
  })
})
