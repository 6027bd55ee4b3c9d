// `tsq cluster init --from`. interop/deploy/containers/machines installs what it writes.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'

import { hashPassword } from '@tsq/daemon'
import { checkConfig } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { tsq } from '../support/tsq.ts'

function setUp(t: TestContext, config: string) {
  const folder = new TempFolder('single')
  t.after(() => folder[Symbol.dispose]())
  writeFileSync(folder.at('tsq.tgz'), gzipSync(''))
  writeFileSync(folder.at('nsqd.cfg'), config)
  const at = (name: string): string => folder.at(`cluster/${name}`)
  const read = (name: string): string => readFileSync(at(name), 'utf8')
  const flags = [`--dir=${at('')}`, `--package=${folder.at('tsq.tgz')}`, '--disk=50GB']
  return {
    at,
    read,
    from: `--from=${folder.at('nsqd.cfg')}`,
    init: (...args: string[]) => tsq('cluster', 'init', ...flags, ...args),
    optionsOf: async (host: string) =>
      (await checkConfig(host, read(`machines/${host}/nsqd.cfg`))).options,
  }
}

test('every option and user reaches all machines, or is named', async (t) => {
  const hash = await hashPassword('secret')
  const user = (name: string): string =>
    `[[users]]\nname = "${name}"\npassword_hash = "${hash}"\nauthorizations = [{ topic = "mail", permissions = ["publish_only"] }]`
  const config = `tcp_address = "127.0.0.1:4150"
    node-id = 3
    nsqlookupd_tcp_addresses = ["127.0.0.1:4160"]
    max-msg-size = 2000000
    e2e_processing_latency_percentiles = [1.0, 0.5]
    statsd_address = "localhost:8125"
    [[topics]]
    match = "mail"
    max_attempts = 9
    [[schedules]]
    name = "daily"
    topic = "mail"
    every = "1d"
    body = "x"
    node = "127.0.0.1"
    ${user('shop')}
    ${user('app')}`
  const { init, from, read, optionsOf } = setUp(t, config)
  const { code, out, err } = await init(from, 'a', 'b', 'c')
  assert.equal(code, 0, err)
  assert.match(out, /Replaced .*: tcp_address, id, nsqlookupd_tcp_addresses\./)
  assert.match(out, /users.toml: shop\./)
  assert.match(err, /another user "app"[^]*statsd_address has a loopback address/)
  assert.deepEqual(read('machines/b/users.toml').match(/(?<=^name = ")\w+/gm), [
    'admin',
    'app',
    'prometheus',
    'shop',
  ])
  assert.match(read('machines/b/nsqd.cfg'), /^max_msg_size = 2000000$/m)
  const all = await Promise.all(['a', 'b', 'c'].map(optionsOf))
  assert.deepEqual(
    all.map(({ nodeId }) => nodeId),
    [3, 2, 1],
  )
  for (const { topics, schedules } of all)
    assert.deepEqual([topics.length, schedules.length], [1, 1])

  assert.deepEqual(out.match(/\w(?=\/install.sh)/g), ['b', 'c', 'a'])
  const sum = createHash('sha256').update(config).digest('hex')
  assert.ok(
    read('machines/a/machine.env').endsWith(`single_config=${sum}\nothers='b:4151 c:4151'\n`),
  )
  assert.doesNotMatch(read('machines/b/machine.env'), /single_config/)
})

test('it can follow an init without it, and overwrites no edit', async (t) => {
  const { init, from, at, read } = setUp(t, 'max_rdy_count = 10\nack_after = "fsync"')
  await init('a', 'b', 'c')
  writeFileSync(at('nsqd.extra.cfg'), 'max-rdy-count = 20')
  assert.match((await init(from)).err, /differ in max_rdy_count/)
  assert.equal(read('nsqd.extra.cfg'), 'max-rdy-count = 20')

  const mine = '# Mine\nmax_rdy_count = 10\n[[topics]]\nmatch = "t"\nttl = "1h"\n'
  writeFileSync(at('nsqd.extra.cfg'), mine)
  assert.equal((await init(from, 'b', 'a', 'c')).code, 0)
  assert.equal(read('nsqd.extra.cfg'), `ack_after = "fsync"\n\n${mine}`)
  assert.deepEqual((await init()).out.match(/\w(?=\/install.sh)/g), ['a', 'c', 'b'])
})

test('an option that the machine has ignored can be corrected in the folder', async (t) => {
  const { init, from, at } = setUp(t, 'msg_timeot = "5s"')
  assert.match((await init(from, 'a', 'b', 'c')).err, /nsqd.extra.cfg.*did you mean msg_timeout/)
  writeFileSync(at('nsqd.extra.cfg'), 'msg_timeout = "5s"')
  assert.equal((await init(from, 'a', 'b', 'c')).code, 0)
})

test("a file that is not a single machine's is refused before anything is written", async (t) => {
  for (const [config, error] of [
    ['replicate-to = "nats://a:4222"', /already belongs to a cluster/],
    ['ack_after: fsync', /cannot read .*nsqd.cfg: line 1/],
  ] as const) {
    const { init, from, at } = setUp(t, config)
    assert.match((await init(from, 'a', 'b', 'c')).err, error)
    assert.equal(existsSync(at('')), false)
  }
})
