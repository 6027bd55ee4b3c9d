// Installs machines from the archive. They have no route to a registry.

import assert from 'node:assert/strict'
import { dirname } from 'node:path'
import { test, type TestContext } from 'node:test'

import { prepareOrSkip } from '../../../skip.ts'
import { buildArchive } from '../../archive.ts'
import { hostImage } from '../../images.ts'
import { Engine } from '../engine.ts'
import { guide, on, Site } from './site.ts'

const REMOVE_NODE = 'rm -r /opt/node /root/.npm /usr/local/bin/{node,npm,npx,nats-server}'
const PIDS = 'systemctl show -P MainPID nsqd tsq-nats'
const PROGRAMS = `for pid in $(${PIDS}); do runuser -u nsqd readlink /proc/$pid/exe; done`
const ARCHIVED_NODE = String.raw`/usr/local/lib/tsq/\w+/lib/node`
const WITH_ARCHIVE = 'init --package=$(echo release/tsq-*.tar.gz)'

/** Three empty machines, and a computer with tsq from npm and the archive in `release/`. */
async function withSite(t: TestContext, steps: (site: Site) => Promise<void>): Promise<void> {
  await using engine = await prepareOrSkip(t, async () => Engine.start({ host: await hostImage() }))
  if (engine === undefined) return
  const site = new Site(engine)
  await site.prepare()
  await buildArchive(`${dirname(site.at(''))}/release`)
  await steps(site)
}

/** Runs a verb of `tsq cluster`, and returns the command that it prints for each machine. */
async function installSteps(site: Site, verb: string): Promise<string[]> {
  return (await site.shell(`tsq cluster ${verb}`)).match(/scp .*install\.sh/g)!
}

test('three machines without Node install from the archive, and survive the loss of one', (t) =>
  withSite(t, async (site) => {
    for (const name of ['a', 'b', 'c'] as const) await site.on(name, REMOVE_NODE)
    await site.on(
      'computer',
      'tar -xzf release/tsq-*.tar.gz -C /opt; ln -sf /opt/tsq-*/bin/tsq /usr/local/bin/',
    )
    await site.install()
    await site.on('computer', 'cmp release/tsq-*.tar.gz tsq-cluster/tsq.tgz')
    assert.match(
      await site.on('a', PROGRAMS),
      new RegExp(`^${ARCHIVED_NODE}\n/usr/local/lib/tsq/nats-server$`),
    )
    await site.on('a', 'systemctl start tsq-backup')

    const before = await site.on('c', PIDS)
    await site.change('init')
    assert.equal(await site.on('c', PIDS), before)

    // Another build of both programs. Bytes after the end of an executable change nothing else.
    await site.on('computer', 'echo >>$(echo /opt/tsq-*/bin/nats-server)')
    const upgraded = await site.change('init')
    assert.equal(upgraded.match(/^restarting (?:nsqd|tsq-nats)$/gm)?.length, 6, upgraded)
    assert.match(await site.on('c', 'ls /usr/local/lib/tsq'), /^\w{16}\nnats-server$/)

    const count = await site.survives('lost', () =>
      site.engine.podman('rm', '--force', '--time=0', 'b'),
    )
    t.diagnostic(`${count} messages`)
  }))

test('machines that were installed through npm change to the archive, and back', (t) =>
  withSite(t, async (site) => {
    await site.install()
    await site.shell(
      'tsq topic set kept partitions=3; tsq channel create kept billing; tsq pub kept before',
    )
    for (const step of await installSteps(site, WITH_ARCHIVE)) await site.shell(step)
    assert.match(await site.shell('tsq tail --channel=billing -n 1 kept'), /^before$/m)
    // The operator's own nats-server stays.
    assert.match(
      await site.on('a', PROGRAMS),
      new RegExp(`^${ARCHIVED_NODE}\n/usr/local/bin/nats-server$`),
    )
    await site.on('a', 'test ! -e /usr/local/lib/node_modules/tsq')
    await site.shell((await installSteps(site, 'init'))[0]!)
    assert.match(
      await site.on('a', `${PROGRAMS}; ls /usr/local/lib/tsq`),
      /^\/opt\/node\/\S+\n\S+nats-server$/,
    )
    await site.settles()
  }))

test("a laptop's data moves to a server without Node", (t) =>
  withSite(t, async (site) => {
    const [, onLaptop = '', onServer = ''] = guide('sh', 'archive')
    const [prepare, start = ''] = guide('sh', 'one-machine')
    const [enable, status = ''] = start.split('\n')
    // The computer's first process reaps no orphans, so tsq down would wait for a zombie without this shell.
    await site.on('computer', `setsid -f sh -c 'tsq up; exit' &>up.log`)
    await site.engine.shows(on('computer', 'cat up.log'), /tsq pub/)
    await site.on(
      'computer',
      'tsq topic set mail max_attempts=7; tsq channel create mail workers; tsq pub mail waiting',
    )
    await site.on('computer', onLaptop.replaceAll('npx tsq', 'tsq').replace('@server', '@a'))
    await site.on(
      'a',
      `${REMOVE_NODE}; cd\n${onServer}${prepare}echo '${guide('toml', 'one-machine')[0]}' >/etc/nsqd/nsqd.cfg\n${enable}`,
    )
    await site.engine.shows(on('a', status), /^healthy/m)
    const printed = await site.on('a', 'tsq topic show mail; tsq tail --channel=workers -n 1 mail')
    assert.match(printed, /max_attempts\W+7[^]*^waiting$/m)
  }))
