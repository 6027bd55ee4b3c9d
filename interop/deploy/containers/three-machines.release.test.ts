// Follows the guide for three plain machines, with its own commands, in containers that run systemd and sshd.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import type * as Markdown from '../../../scripts/manual/markdown.ts'
import type * as Packages from '../../../scripts/release/packages.ts'
import { repositoryFolder } from '../../folders.ts'
import { prepareOrSkip } from '../../skip.ts'
import { hostImage } from '../images.ts'
import { Engine } from './engine.ts'
import { expectDelivery, publishDuring } from './traffic.ts'

const { codeBlocks } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/markdown.js')
)) as typeof Markdown
const { packAll } = (await import(
  join(repositoryFolder, 'scripts/dist/release/packages.js')
)) as typeof Packages

const PAGE = 'docs/guides/run/machines.md'
const MACHINES = { a: '10.0.0.11', b: '10.0.0.12', c: '10.0.0.13' }
const NODES = Object.values(MACHINES).map((address) => `${address}:4151`)
const [KEYS, CONFIGURE, INSTALL, CHECK] = codeBlocks(PAGE, 'sh') as [string, string, string, string]
/** Returns to the state of the reader's shell after step 2. */
const RESUME = `${KEYS.split('\n')[0]}\ncd ~/tsq-cluster\n`

type Machine = keyof typeof MACHINES

async function boot(engine: Engine, name: Machine): Promise<void> {
  const network = ['--network=site', `--ip=${MACHINES[name]}`, `--hostname=${name}`]
  // Without SYS_ADMIN, systemd would skip the units' protections in a container.
  const systemd = ['--systemd=always', '--cap-add=SYS_ADMIN,AUDIT_WRITE']
  // Podman would keep the journal in memory.
  const journal = `--volume=${mkdtempSync(join(engine.folder, 'journal-'))}:/var/log/journal`
  await engine.podman('run', '--detach', `--name=${name}`, ...network, ...systemd, journal, 'host')
  await engine.shows(on(name, 'systemctl is-active ssh'), /^active/)
}

function on(container: Machine | 'computer', script: string): string[] {
  return ['podman', 'exec', container, 'bash', '-ec', script]
}

/** Runs step 5 until it prints what the guide shows, apart from the figures and from notices of past failures. */
function settles(engine: Engine): Promise<void> {
  const printed = codeBlocks(PAGE, 'text')[0]!
    .replaceAll(/(?<=OK) .* (?=open)/g, '.*')
    .replaceAll(/ +/g, ' +')
    .replace('\nhealthy', '[^]*\nhealthy.*')
  return engine.shows(
    async () => {
      const { code, stdout, stderr } = await engine.attempt(...on('computer', RESUME + CHECK))
      return `${stdout}exit ${code}\n${stderr}`
    },
    new RegExp(`^${printed}exit 0`),
  )
}

async function followGuide(engine: Engine): Promise<void> {
  // Step 1 would also rebuild the checkout that other tests are using.
  const release = join(engine.folder, 'release')
  mkdirSync(release)
  await packAll(release)
  await engine.podman('network', 'create', '--subnet=10.0.0.0/24', 'site')
  for (const name of ['a', 'b', 'c'] as const) await boot(engine, name)
  const checkout = [
    `--volume=${release}:/tsq/release:ro`,
    `--volume=${join(repositoryFolder, 'contrib')}:/tsq/contrib:ro`,
    '--workdir=/tsq',
  ]
  await engine.podman(
    'run',
    '-d',
    '--name=computer',
    '--network=site',
    ...checkout,
    'host',
    'sleep',
    'inf',
  )
  await engine.run(...on('computer', KEYS + CONFIGURE + INSTALL))
  await settles(engine)
}

/** Publishes to every machine during `action`. Afterwards the cluster is healthy, and delivers every message. */
async function survives(
  engine: Engine,
  topic: string,
  action: () => Promise<unknown>,
): Promise<void> {
  const acknowledged = await publishDuring(engine, NODES, topic, action)
  const tsq = [process.execPath, join(repositoryFolder, 'packages/tsq/bin/tsq.js')]
  const tail = [...tsq, 'tail', `--lookupd-http-address=${NODES[0]}`, topic]
  await expectDelivery(engine, tail, acknowledged)
  await engine.run(...on('c', `tsq topic delete --yes ${topic}`))
  await settles(engine)
}

const LATER: Record<string, (engine: Engine) => Promise<void>> = {
  async 'NATS requires certificates, the units are confined, and other users cannot read the keys'(
    engine,
  ) {
    const routes = `node -e "fetch('http://127.0.0.1:8222/varz').then((r) => r.text()).then(console.log)"`
    const { tls_verify: clients, cluster } = JSON.parse(await engine.run(...on('a', routes)))
    assert.deepEqual([clients, cluster.tls_required, cluster.tls_verify], [true, true, true])
    const log = await engine.run(...on('a', 'journalctl -u nsqd -o cat'))
    assert.match(log, /GOSSIP: listening on 10.0.0.11:7946, encrypted/)
    for (const unit of ['nsqd', 'tsq-nats']) {
      const mounts = `findmnt -n -o OPTIONS --task "$(systemctl show -P MainPID ${unit})" /`
      assert.match(await engine.run(...on('a', mounts)), /^ro,/)
    }
    const { stderr } = await engine.attempt(...on('a', 'runuser -u node cat /etc/nsqd/host.key'))
    assert.match(stderr, /Permission denied/)
  },

  async 'a machine reboots'(engine) {
    await survives(engine, 'reboot', async () => {
      await engine.podman('stop', '--time=170', 'b')
      await engine.podman('start', 'b')
      await engine.shows(on('b', 'systemctl is-active nsqd'), /^active/)
    })
    const log = await engine.run(...on('b', 'journalctl -u nsqd -u tsq-nats -o cat'))
    assert.match(log, /INFO: bye\n.*Entering lame duck mode.*Server Exiting/s)
    assert.doesNotMatch(log, /Failed with result/)
  },

  async 'all machines are killed at once'(engine) {
    await survives(engine, 'outage', async () => {
      await engine.podman('kill', 'a', 'b', 'c')
      await engine.podman('wait', 'a', 'b', 'c')
      await engine.podman('start', 'a', 'b', 'c')
      await engine.shows(on('c', 'tsq status --strict'), /NATS: writable/)
    })
  },

  async 'a machine is replaced by step 4'(engine) {
    await survives(engine, 'replaced', async () => {
      await engine.podman('rm', '--force', '--time=0', 'b')
      await boot(engine, 'b')
      // The publishers would otherwise try the former machine's MAC address until their connection times out.
      await engine.run('ip', 'neighbour', 'flush', 'to', MACHINES.b)
      // As on a hardened machine.
      await engine.run(...on('b', 'echo umask 077 >/root/.bashrc'))
      await engine.run(...on('computer', RESUME + INSTALL.replace('$A $B $C', () => '$B')))
    })
  },

  async 'steps 2 and 4 can be repeated'(engine) {
    const key = on('computer', 'cat ~/tsq-cluster/ca.key')
    const before = await engine.run(...key)
    await engine.attempt(...on('computer', `set +e\n${KEYS}cd ~/tsq-cluster\n${KEYS}`))
    assert.equal(await engine.run(...key), before)
    await engine.run(...on('computer', 'test ! -e /tsq/ca.key'))

    await engine.run(...on('c', 'rm /etc/nsqd/gossip.key'))
    await engine.run(...on('computer', RESUME + INSTALL.replace('$A $B $C', () => '$C')))
    await engine.run(...on('c', 'runuser -u nsqd -- test -r /etc/nsqd/gossip.key'))
  },

  async 'the units start once a lasting cause of failure is gone'(engine) {
    await engine.run(...on('c', 'mv /etc/nsqd /etc/away && systemctl restart tsq-nats nsqd'))
    for (const unit of ['tsq-nats', 'nsqd']) {
      await engine.shows(on('c', `systemctl show -P NRestarts ${unit}`), /^([6-9]|\d\d)/)
    }
    await engine.run(...on('c', 'mv /etc/away /etc/nsqd'))
    await settles(engine)
  },

  async 'certificates are renewed without a restart'(engine) {
    const [create] = /openssl req(?:.*\\\n)*.*/.exec(CONFIGURE)!
    const copy =
      'scp $host/host.{pem,key} root@$host:/etc/nsqd; ssh root@$host systemctl reload tsq-nats'
    await survives(engine, 'renewed', () =>
      engine.run(...on('computer', `${RESUME}for host in $A $B $C; do ${create}; ${copy}; done`)),
    )
    const log = await engine.run(...on('a', 'journalctl -u tsq-nats -o cat'))
    assert.match(log, /Reloaded server configuration/)
  },
}

test('three machines from nothing', async (t) => {
  await using engine = await prepareOrSkip(t, async () => Engine.start({ host: await hostImage() }))
  if (engine === undefined) return
  const withJournals = (steps: Promise<void>): Promise<void> =>
    steps.catch(async (cause: Error) => {
      const script =
        'for c in a b c; do podman exec $c journalctl -u nsqd -u tsq-nats | grep -v GET | tail -30; done'
      const { stdout } = await engine.attempt('sh', '-c', script)
      throw new Error(`${cause.message}\n${stdout}`, { cause })
    })
  await withJournals(followGuide(engine))
  for (const [name, steps] of Object.entries(LATER)) {
    await t.test(name, () => withJournals(steps(engine)))
  }
})
