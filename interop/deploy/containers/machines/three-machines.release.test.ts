// Follows the guide for three machines, with its own commands, and then operates the cluster through failures.

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { prepareOrSkip } from '../../../skip.ts'
import { hostImage } from '../../images.ts'
import { Engine } from '../engine.ts'
import { useCommands, useLibraries } from './clients.ts'
import { on, Site } from './site.ts'

const PIDS = 'systemctl show -P MainPID nsqd tsq-nats'
const REFUSED = /^error .*(full|space|storage)/im

/** Each returns the number of messages that it has checked, if any. */
const LATER: Record<string, (site: Site) => Promise<number | void>> = {
  async 'NATS requires certificates, the units are confined, and only root has the credentials'(
    site,
  ) {
    const varz = `node -e "fetch('http://127.0.0.1:8222/varz').then((r) => r.text()).then(console.log)"`
    const { tls_verify: clients, cluster } = JSON.parse(await site.on('a', varz))
    assert.deepEqual([clients, cluster.tls_required, cluster.tls_verify], [true, true, true])
    assert.match(
      await site.on('a', 'journalctl -u nsqd -o cat'),
      /GOSSIP: listening on 10.0.0.11:7946, encrypted/,
    )
    for (const unit of ['nsqd', 'tsq-nats']) {
      const mounts = `findmnt -n -o OPTIONS --task "$(systemctl show -P MainPID ${unit})" /`
      assert.match(await site.on('a', mounts), /^ro,/)
    }
    for (const file of ['/etc/nsqd/host.key', '/etc/tsq/secret'])
      assert.match(await site.on('a', `! runuser -u node cat ${file} 2>&1`), /Permission denied/)
    assert.match(await site.on('a', 'tsq status'), /^healthy/m)
    assert.match(
      await site.on('computer', '! tsq pub t x --nsqd-tcp-address=a:4150 2>&1'),
      /secret|TLS/,
    )
    const metrics = ['curl', '-s', '--cacert', site.at('ca.pem'), 'https://10.0.0.11:4152/metrics']
    assert.match(await site.engine.run(...metrics), /AUTH_FIRST/)
    const secret = readFileSync(site.at('prometheus/secret'), 'utf8')
    assert.match(await site.engine.run(...metrics, '--oauth2-bearer', secret), /^nsqd_/m)
  },

  "go-nsq and pynsq connect with the guide's lines": useLibraries,

  async 'every command works with a connection file, and so does the nightly backup'(site) {
    await useCommands(site)
    const script = `systemctl is-active tsq-backup.timer; cd /var/backups/tsq
      touch mine nightly-200001{10..29}T000000Z-node.tsqbackup
      systemctl start tsq-backup; ls | wc -l
      for file in $(ls -r | head -2); do tsq restore --dry-run $file; done`
    assert.match(
      await site.on('a', script),
      /^active\n15\nverified \d+ topics.*\nverified \d+ replicated topics/,
    )
    await site.shell(`tsq schedule delete daily
      for topic in $(tsq topic list | awk '/active$/ { print $1 }'); do tsq topic delete --yes $topic; done`)
  },

  async 'installing again repairs a machine, restarts nothing, and refuses the wrong folder'(site) {
    const before = await site.on('c', `rm /etc/nsqd/gossip.key; ${PIDS}`)
    await site.change('init')
    assert.equal(
      await site.on('c', `runuser -u nsqd -- test -r /etc/nsqd/gossip.key; ${PIDS}`),
      before,
    )
    const misdirected = `exec 2>&1
      scp -r tsq-cluster/machines/10.0.0.11 root@c: && ssh root@c sh 10.0.0.11/install.sh || true`
    assert.match(await site.shell(misdirected), /this folder is for 10.0.0.11/)
  },

  'NATS reaches its limit, and consumers drain it': (site) =>
    site.survives('limit', () => site.logs('limit', 'publish', REFUSED), 100_000),

  async 'the disks fill, and consumers drain them'(site) {
    const everywhere = (script: string): Promise<unknown> =>
      Promise.all((['a', 'b', 'c'] as const).map((name) => site.on(name, script)))
    await everywhere(
      'fallocate -l $(($(df -m --output=avail /var/lib | tail -1) - 280))M /var/lib/other',
    )
    const count = await site.survives('full', () => site.logs('full', 'publish', REFUSED), 100_000)
    await everywhere('rm /var/lib/other')
    return count
  },

  async 'a machine reboots'(site) {
    const count = await site.survives('reboot', async () => {
      await site.engine.podman('stop', '--time=170', 'b')
      await site.engine.podman('start', 'b')
      await site.engine.shows(on('b', 'systemctl is-active nsqd'), /^active/)
    })
    const log = await site.on('b', 'journalctl -u nsqd -u tsq-nats -o cat')
    assert.match(log, /INFO: bye\n.*Entering lame duck mode.*Server Exiting/s)
    assert.doesNotMatch(log, /Failed with result/)
    return count
  },

  'all machines are killed at once': (site) =>
    site.survives('outage', async () => {
      for (const verb of ['kill', 'wait', 'start']) await site.engine.podman(verb, 'a', 'b', 'c')
      await site.engine.shows(on('c', 'tsq status'), /NATS: writable/)
    }),

  'a machine is switched off, and replaced at its address': (site) =>
    site.survives('same', async () => {
      await site.engine.podman('rm', '--force', '--time=0', 'b')
      await site.boot('b')
      // As on a hardened machine.
      await site.on('b', 'echo umask 077 >/root/.bashrc')
      await site.change('replace 10.0.0.12')
    }),

  'a machine is switched off, and replaced by one with a host name': (site) =>
    site.survives('other', async () => {
      await site.engine.podman('rm', '--force', '--time=0', 'a')
      await site.boot('e')
      await site.change('replace 10.0.0.11 e')
    }),

  async 'certificates are renewed without a restart'(site) {
    const serial = (): string =>
      new X509Certificate(readFileSync(site.at('machines/e/host.pem'))).serialNumber
    const [before, pids] = [serial(), await site.on('e', PIDS)]
    const count = await site.survives('renewed', () => site.change('renew'))
    assert.notEqual(serial(), before)
    for (const port of [4152, 6222]) {
      const served = `openssl s_client -connect e:${port} </dev/null | openssl x509 -noout -serial`
      await site.engine.shows(on('computer', served), new RegExp(serial()))
    }
    assert.equal(await site.on('e', PIDS), pids)
    return count
  },

  'an option is changed on one machine after another': (site) =>
    site.survives('changed', async () => {
      await site.shell('echo max_rdy_count = 3000 >>tsq-cluster/nsqd.extra.cfg')
      assert.equal((await site.change('init')).match(/restarting nsqd/g)?.length, 3)
    }),

  async 'the units start once a lasting cause of failure is gone'(site) {
    await site.on('c', 'mv /etc/nsqd /etc/away && systemctl restart --no-block tsq-nats nsqd')
    for (const unit of ['tsq-nats', 'nsqd'])
      await site.engine.shows(on('c', `systemctl show -P NRestarts ${unit}`), /^([6-9]|\d\d)/)
    await site.on('c', 'mv /etc/away /etc/nsqd')
  },

  async 'a machine is added'(site) {
    await site.boot('d')
    const count = await site.survives('added', () => site.change('add 10.0.0.14'))
    await site.settles(4)
    return count
  },
}

test('three machines from nothing', async (t) => {
  await using engine = await prepareOrSkip(t, async () => Engine.start({ host: await hostImage() }))
  if (engine === undefined) return
  const site = new Site(engine)
  const withJournals = <T>(steps: Promise<T>): Promise<T> =>
    steps.catch(async (cause: Error) => {
      const script =
        'for c in a b c d e; do podman exec $c journalctl -u nsqd -u tsq-nats -u tsq-backup | grep -v GET | tail -20; done'
      const { stdout } = await engine.attempt('sh', '-c', script)
      throw new Error(`${cause.message}\n${stdout}`, { cause })
    })
  await withJournals(site.followGuide())
  for (const [name, steps] of Object.entries(LATER)) {
    await t.test(name, async (step) => {
      const count = await withJournals(steps(site))
      await withJournals(site.settles())
      if (count !== undefined) step.diagnostic(`${count} messages`)
    })
  }
})
