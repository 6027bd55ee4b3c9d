import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { createLogger, resolveOptions, withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'

import { loadSecrets } from '../src/http/access.ts'
import { type FeedsOptions, feedsOptions, feedsWarnings } from '../src/options.ts'

test('problems in the secrets file are reported by line, without the secret', () => {
  using folder = new TempFolder('feeds-secret')
  const file = folder.at('secrets')
  const lines: string[] = []
  const logger = createLogger({ destination: { write: (line) => void lines.push(line) } })
  writeFileSync(file, '# production\r\n\r\napp:first\r\napp:second\r\n')
  assert.deepEqual([...loadSecrets(file, logger)], [['app', 'second']])
  assert.match(lines.join(''), /^.* WARNING: ACCESS: line 4 .* secret of the key app\n$/)
  writeFileSync(file, '# production\n\napp = secret\n')
  assert.throws(() => loadSecrets(file, logger), /: line 3 is not of the form key:secret$/)
})

const warnings = (given: Partial<FeedsOptions>): string =>
  feedsWarnings(withDefaults(feedsOptions, given)).join('\n')

test('settings without effect, and a missing data path, get a warning', () => {
  using folder = new TempFolder('feeds-warnings')
  const group = { name: 'news', aggregation: '{{ verb }}' }
  assert.equal(
    warnings({
      dataPath: folder.path,
      groups: [{ ...group, type: 'aggregated' }, { name: 'flat' }],
    }),
    '',
  )
  assert.match(
    warnings({ groups: [group] }),
    /^group news is flat, so its aggregation has no effect/,
  )
  assert.match(warnings({ dataPath: folder.at('typo') }), /typo does not exist/)
  assert.match(
    warnings({ dataPath: folder.path, postgresUrl: 'postgres://localhost/feeds' }),
    /no effect with --postgres-url$/,
  )
})

test('an nsqd address is checked with the other options', () => {
  const { nsqdTcpAddresses } = feedsOptions
  const valid = ['nsqd:4150', '[::1]:4150', '/run/nsqd.sock', 'unix:/run/nsqd.sock']
  assert.equal(nsqdTcpAddresses.problem(valid), undefined)
  assert.equal(nsqdTcpAddresses.problem(['']), 'needs a value')
  for (const invalid of ['nsqd', '4150', 'redis://nsqd:4150']) {
    assert.match(nsqdTcpAddresses.problem([invalid])!, /^must be host:port/, invalid)
  }
})

test('postgres-url, which earlier versions ignored, does not hide a LevelDB store', () => {
  using folder = new TempFolder('feeds-store')
  const url = 'postgres://db/feeds'
  const urlWith = (key: string) => {
    const resolution = resolveOptions(feedsOptions, {
      program: 'feeds',
      argv: ['--config=feeds.toml', `--data-path=${folder.path}`],
      readFile: () => `${key} = "${url}"`,
    })
    assert.equal(resolution.kind, 'options')
    return resolution.values.postgresUrl
  }
  assert.equal(urlWith('postgres-url'), url)
  mkdirSync(folder.at('feeds.level'))
  assert.equal(urlWith('postgres-url'), '')
  assert.equal(urlWith('postgres_url'), url)
})
