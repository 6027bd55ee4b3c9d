import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { resolveOptions, silentLogger, withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'

import { nsqadminOptions } from '../src/options.ts'
import { prepare } from '../src/startup.ts'

test('with any credential and no logins it listens on loopback, unless it is given an address', () => {
  using folder = new TempFolder('secret')
  writeFileSync(folder.at('secret'), 'admin:password')
  writeFileSync(
    folder.at('connection.toml'),
    'lookupd_http_addresses = ["a:4161"]\nnsqd_tcp_addresses = ["a:4150"]\nnsqd_secret_file = "secret"',
  )
  const secret = `--nsqd-secret-file=${folder.at('secret')}`
  const certificate = ['--http-client-tls-cert=ui.pem', '--http-client-tls-key=ui.key']
  for (const [argv, expected] of [
    [certificate, '127.0.0.1:4171'],
    [[...certificate, '--user=ann:admin:hash'], '0.0.0.0:4171'],
    [['--http-client-tls-root-ca-file=ca.pem'], '0.0.0.0:4171'],
    [['--proxy-graphite', '--graphite-url=http://ann:pw@graphite'], '127.0.0.1:4171'],
    [['--proxy-graphite', '--graphite-url=http://graphite'], '0.0.0.0:4171'],
    [[], '0.0.0.0:4171'],
    [[secret], '127.0.0.1:4171'],
    [[`--connection-file=${folder.at('connection.toml')}`], '127.0.0.1:4171'],
    [[secret, '--read-only'], '127.0.0.1:4171'],
    [[secret, '--admin-user=ann'], '127.0.0.1:4171'],
    [[secret, '--user=ann:admin:hash'], '0.0.0.0:4171'],
    [[secret, '--http-address=0.0.0.0:4171'], '0.0.0.0:4171'],
  ] as const) {
    const resolved = resolveOptions(nsqadminOptions, { program: 'nsqadmin', argv, env: {} })
    assert.equal(resolved.kind === 'options' && resolved.values.httpAddress, expected, argv.join())
  }
})

test('a tail sends the secret over TLS if the other requests use HTTPS', async () => {
  using folder = new TempFolder('secret')
  writeFileSync(folder.at('secret'), 'admin:password')
  for (const [address, usesTls] of [
    ['127.0.0.1:4151', false],
    ['https://127.0.0.1:4152', true],
  ] as const) {
    const given = { nsqdHttpAddresses: [address], nsqdSecretFile: folder.at('secret') }
    const { nsqdTls } = await prepare(withDefaults(nsqadminOptions, given), silentLogger())
    assert.equal(nsqdTls !== false, usesTls, address)
  }
})
