// Mistyped options, tested against the daemons' real option tables.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type OptionTable, resolveOptions } from '@tsq/daemon'
import { Feeds, feedsOptions } from '@tsq/feeds'
import { Nsqadmin, nsqadminOptions } from '@tsq/nsqadmin'
import { nsqdOptions } from '@tsq/nsqd'
import { Nsqlookupd, nsqlookupdOptions } from '@tsq/nsqlookupd'

const TABLES = {
  nsqd: nsqdOptions,
  nsqlookupd: nsqlookupdOptions,
  nsqadmin: nsqadminOptions,
  feeds: feedsOptions,
} satisfies Record<string, OptionTable>
type Program = keyof typeof TABLES
/** The content of a file, environment variables or arguments. */
type Input = string | Record<string, string> | string[]

const HASH = `scrypt$16384$8$1$${'canary'.repeat(4)}$${'k'.repeat(43)}`
const USER = `ann:admin:${HASH}`

function resolve(program: Program, ...inputs: Input[]) {
  const file = inputs.find((input) => typeof input === 'string')
  const argv = inputs.find((input) => Array.isArray(input)) ?? []
  const env = inputs.find((input) => typeof input !== 'string' && !Array.isArray(input)) ?? {}
  const result = resolveOptions<OptionTable>(TABLES[program], {
    program,
    argv: file === undefined ? argv : ['--config=f.toml', ...argv],
    env: env as Record<string, string>,
    readFile: () => file!,
  })
  if (result.kind === 'error') return { text: result.message, values: undefined }
  assert.equal(result.kind, 'options')
  return { text: result.warnings.join('\n'), values: result.values }
}

test("a flag's spelling takes effect as a key, and a key's as a variable", () => {
  for (const input of [
    `user = ["${USER}"]\nread-only = true`,
    { TSQ_NSQADMIN_USERS: USER, TSQ_NSQADMIN_READ_ONLY: 'true' },
  ]) {
    const { values, text } = resolve('nsqadmin', input)
    assert.deepEqual([values?.['users'], values?.['readOnly'], text], [[USER], true, ''])
  }
})

const REFUSED: readonly (readonly [Program, Input, remedy: string])[] = [
  ['nsqadmin', 'readonly = true', 'write read_only'],
  ['nsqadmin', 'readOnly = "yes"', 'write read_only'],
  ['nsqadmin', 'read_only_mode = true', 'write read_only'],
  ['nsqadmin', `uesrs = ["${USER}"]`, 'write users'],
  ['nsqadmin', 'admins = ["ann"]', 'write admin_users'],
  ['nsqadmin', 'acl_header = "X-User"', 'write acl_http_header'],
  ['nsqadmin', { TSQ_NSQADMIN_HTTPS_ADDRESS: '127.0.0.1:4171' }, 'write TSQ_NSQADMIN_HTTP_ADDRESS'],
  ['nsqadmin', 'http_adress = "127.0.0.1:4171"', 'write http_address'],
  ['nsqadmin', `[auth]\nusers = ["${USER}"]`, 'write users above the first [table]'],
  ['nsqadmin', '[nsqadmin]\nread-only = true', 'write read_only above'],
  ['nsqadmin', 'read_only = false\nread-only = true', 'conflicts with'],
  ['nsqadmin', 'read-only = "ja"', 'neither true nor false'],
  ['nsqadmin', { TSQ_NSQADMIN_READONLY: '1' }, 'write TSQ_NSQADMIN_READ_ONLY'],
  ['nsqadmin', { TSQ_NSQADMN_USER: USER }, 'write TSQ_NSQADMIN_USER'],
  ['nsqadmin', { tsq_nsqadmin_read_only: 'true' }, 'write TSQ_NSQADMIN_READ_ONLY'],
  ['nsqadmin', { TSQ_NSQADMIN_CONFIG_FILE: 'f.toml' }, 'write TSQ_NSQADMIN_CONFIG'],
  ['nsqadmin', ['--read-only', 'true', `--user=${USER}`], '--user (flags end at true)'],
  ['nsqadmin', ['—read-only'], 'typographic dash'],
  ['nsqadmin', ['--audit-log', '--read-only'], 'it is the value of --audit-log'],
  ['nsqadmin', ['start', '--config=f.toml'], 'flags end at start'],
  ['nsqd', 'auth_http_adresses = ["a:1"]', 'write auth_http_addresses'],
  ['nsqd', 'auth_server = "a:1"', 'write auth_http_addresses'],
  ['nsqd', 'require_tls = true', 'write tls_required'],
  ['nsqd', 'ssl_certificate = "a.pem"', 'write tls_cert'],
  ['nsqd', '[tls]\nrequired = true', 'write tls_required above'],
  ['nsqd', 'http_adress = ""', 'write http_address'],
  ['nsqd', 'gossip_key = "k"', 'write gossip_key_file'],
  ['nsqd', ['--tls-client-auth-policy=require_verify'], 'must be require or require-verify'],
  ['nsqlookupd', 'tls_client_auth = "require"', 'write tls_client_auth_policy'],
  ['feeds', 'api_secret = "key:canary"', 'write api_secret_file'],
  ['feeds', 'permission = "stream"', 'write permissions'],
  [
    'feeds',
    '[[groups]]\nname = "a"\n[[group]]\nname = "b"\npermissions.read = "owner"',
    '[[groups]]',
  ],
]

test('a near miss of an access restriction stops the daemon and names the remedy', () => {
  for (const [program, input, remedy] of REFUSED) {
    const { values, text } = resolve(program, input)
    assert.equal(values, undefined, `${JSON.stringify(input)}: ${text}`)
    assert.ok(text.includes(remedy), text)
    assert.doesNotMatch(text, /canary/)
  }
})

test('every single-letter slip in the key of an access restriction stops the daemon', () => {
  for (const [program, table] of Object.entries<OptionTable>(TABLES)) {
    const options = Object.values(table)
    for (const { key } of options.filter(({ restricts }) => restricts === true)) {
      for (let i = 0; i < key.length; i++) {
        for (const typed of [
          key.slice(0, i) + key.slice(i + 1),
          `${key.slice(0, i)}x${key.slice(i)}`,
        ]) {
          if (options.some(({ flag }) => flag.replaceAll('-', '_') === typed)) continue
          assert.equal(resolve(program as Program, `${typed} = "x"`).values, undefined, typed)
        }
      }
    }
  }
})

const HARMLESS: readonly (readonly [Program, ...Input[]])[] = [
  ['nsqadmin', 'readonly = false'],
  ['nsqadmin', 'admins = []'],
  ['nsqadmin', 'author = "ann"'],
  ['nsqadmin', 'readonly = true', ['--read-only']],
  ['nsqadmin', '[team]\nowner = "ann"'],
  ['nsqadmin', { NSQADMIN_READ_ONLY: 'true' }],
  ['nsqadmin', { TSQ_NSQADMIN_USER: '' }],
  ['nsqadmin', ['--read-only', 'true']],
  ['nsqadmin', ['--admin-user=“ann”']],
  ['nsqd', 'tcp_adress = "0.0.0.0:5150"'],
  ['nsqd', 'msg_timout = "5s"'],
  ['nsqd', 'tls = false'],
  ['nsqd', ['--tls-client-auth-policy=none']],
  ['feeds', '[[group]]\nname = "a"'],
]

test('other ignored input is a warning', () => {
  for (const [program, ...inputs] of HARMLESS) {
    const { values, text } = resolve(program, ...inputs)
    assert.ok(values !== undefined && text !== '', `${JSON.stringify(inputs)}: ${text}`)
  }
})

test("feeds starts without nsqadmin's secret file, if only a configuration file names it", () => {
  const file = 'nsqd_secret_file = "/nonexistent/secret"'
  const { values, text } = resolve('feeds', file)
  assert.equal(text, "f.toml: nsqd_secret_file can't be read: no such file; it is ignored")
  assert.equal(values?.['nsqdSecretFile'], '')
  assert.equal(resolve('feeds', ['--nsqd-secret-file=/nonexistent/secret']).values, undefined)
  assert.equal(resolve('nsqadmin', file).values, undefined)
})

test("one daemon's keys and variables do not stop another", () => {
  for (const [program, table] of Object.entries<OptionTable>(TABLES)) {
    const own = Object.values(table).flatMap(({ key, flag }) => [key, flag.replaceAll('-', '_')])
    for (const [other, others] of Object.entries<OptionTable>(TABLES)) {
      for (const { key } of Object.values(others).filter((one) => !own.includes(one.key))) {
        const { values, text } = resolve(program as Program, `${key} = "127.0.0.1:1"`)
        assert.notEqual(values, undefined, `${program}: ${text}`)
      }
      if (other === program) continue
      const env = { [`TSQ_${other.toUpperCase()}_TLS_CERT`]: 'x' }
      assert.equal(resolve(program as Program, env).text, '')
    }
  }
})

test('no message about any option repeats a password or a hash', () => {
  for (const [program, table] of Object.entries<OptionTable>(TABLES)) {
    for (const { key, flag } of Object.values(table)) {
      const variable = `TSQ_${program}_${flag}`.replaceAll('-', '_').toUpperCase()
      for (const secret of [USER, 'x://ann:canary@host/a b']) {
        for (const input of [
          `${key} = "${secret}"`,
          `${key} = ["${secret}", 1]`,
          `${key} = ${secret}`,
          `${key} = [{ password = "canary" }]`,
          { [variable]: secret },
          [`--${flag}=${secret}`],
          [`--${flag}:${secret}`],
          ['x', `--${flag}`, secret],
        ]) {
          assert.doesNotMatch(resolve(program as Program, input).text, /canary/)
        }
      }
    }
  }
})

test('a secret given in place of its file is not repeated', async () => {
  const httpAddress = '127.0.0.1:0'
  assert.equal(
    resolve('nsqadmin', ['--nsqd-secret-file=canary']).text,
    "--nsqd-secret-file can't be read: no such file",
  )
  await assert.rejects(Feeds.start({ httpAddress, apiSecretFile: 'key:canary' }), {
    message: 'cannot use --api-secret-file: no such file',
  })
  const listeners = { httpAddress, tcpAddress: httpAddress, gossipAddress: httpAddress }
  await assert.rejects(Nsqlookupd.start({ ...listeners, gossipKeyFile: 'canary' }), {
    message: '--gossip-key-file: no such file',
  })
})

test('a user with its fields in the wrong order is refused without quoting them', async () => {
  for (const user of [`ann:${HASH}:admin`, `${HASH}:ann:admin`, 'ann:canary:admin']) {
    await assert.rejects(
      Nsqadmin.start({
        httpAddress: '127.0.0.1:0',
        nsqdHttpAddresses: ['127.0.0.1:1'],
        users: [user],
      }),
      ({ message }: Error) => message.startsWith('--user number 1 ') && !message.includes('canary'),
    )
  }
})
