// Follows the guide to growing from the manual's single machine, and then destroys that machine.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { repositoryFolder } from '../../../folders.ts'
import { APPLICATION, CHECK_OPERATED, OPERATE } from '../../../partitions/growing/scripts.ts'
import { prepareOrSkip } from '../../../skip.ts'
import { hostImage } from '../../images.ts'
import { Engine } from '../engine.ts'
import { guide, on, Site } from './site.ts'

const [INIT = '', INSTALL_NEW = '', INSTALL_FIRST = '', ...REST] = guide('sh', 'growing')
/** Beside the global `node_modules`. */
const INSTALLED = '/usr/local/lib/application.mjs'
const FILE = { file: 'tsq-cluster/app/connection.toml' }
const STATE =
  'systemctl show -P MainPID nsqd; sha256sum /etc/nsqd/* /etc/systemd/system/nsqd.service'
const DROP_IN = '/etc/systemd/system/nsqd.service.d'

const application = (step: string, connection: unknown): string =>
  `node ${INSTALLED} ${step} '${JSON.stringify(connection)}'`
const override = (lines: string): readonly [string, string] => [
  `mkdir ${DROP_IN}; printf '[Service]\n${lines}\n' >${DROP_IN}/override.conf; systemctl daemon-reload`,
  `rm -r ${DROP_IN}; systemctl daemon-reload`,
]

const REFUSALS: readonly (readonly [message: RegExp, cause: string, repair: string])[] = [
  [
    /already has an nsqd.*--from/,
    'sed -i~ /^single_config/d 10*/machine.env',
    'cd 10*; mv machine.env~ machine.env',
  ],
  [
    /differs from the file/,
    'echo max_rdy_count = 9 >>/etc/nsqd/nsqd.cfg',
    "sed -i '$d' /etc/nsqd/nsqd.cfg",
  ],
  [/must run nsqd with just/, ...override('Environment=TSQ_NSQD_MAX_RDY_COUNT=9')],
  [
    /must run nsqd with just/,
    ...override('ExecStart=\nExecStart=/usr/bin/env nsqd --data-path=/srv'),
  ],
  [/a --disk of twenty times/, 'fallocate -l 110M /var/lib/nsqd/large', 'rm /var/lib/nsqd/large'],
  [/Install the other machines first/, 'true', 'true'],
]

async function installSingleMachine(site: Site): Promise<void> {
  const [prepare, start] = guide('sh', 'one-machine')
  const [enable, status] = start!.split('\n')
  await site.on(
    'computer',
    `cp ${APPLICATION} ${INSTALLED}; scp ${INSTALLED} a:${INSTALLED}
    scp -r tsq-[0-9]*.tgz ${repositoryFolder}/contrib a:`,
  )
  await site.on(
    'a',
    `cd; npm install --global ./tsq-*.tgz\n${prepare}echo '${guide('toml', 'one-machine')[0]}' >/etc/nsqd/nsqd.cfg\n${enable}`,
  )
  await site.engine.shows(on('a', status!), /^healthy/m)
}

async function checkRefusals(site: Site): Promise<void> {
  const before = await site.on('a', STATE)
  await site.on('computer', 'scp -r tsq-cluster/machines/10.0.0.11 a:')
  for (const [message, cause, repair] of REFUSALS) {
    const script = `cd; ${cause}\nif sh 10.0.0.11/install.sh 2>&1; then exit 1; fi\n${repair}`
    assert.match(await site.on('a', script), message)
  }
  assert.equal(await site.on('a', STATE), before)
}

test('a single machine with full queues grows, and is then destroyed', async (t) => {
  await using engine = await prepareOrSkip(t, async () => Engine.start({ host: await hostImage() }))
  if (engine === undefined) return
  const site = new Site(engine)
  await site.prepare()
  await installSingleMachine(site)
  await site.on('a', `${application('fill', '127.0.0.1:4151')}\n${OPERATE}`)

  await site.on('computer', INIT.replace('100GB', '1GB'))
  await checkRefusals(site)
  await site.on('computer', INSTALL_NEW)
  const before = await site.on('a', application('describe', '127.0.0.1:4151'))
  const answersAsBefore = async (connection: unknown): Promise<void> =>
    assert.equal(await site.on('computer', application('describe', connection)), before)
  assert.match(await site.on('computer', INSTALL_FIRST), /restarting nsqd[^]* is installed/)
  await answersAsBefore({
    address: 'https://10.0.0.11:4152',
    tcpAddress: '10.0.0.11:4150',
    authSecret: readFileSync(site.at('app/secret'), 'utf8'),
    tls: { ca: readFileSync(site.at('app/ca.pem'), 'utf8') },
  })
  const printed = await site.on('computer', `exec 2>&1\n${REST.join('')}`)
  assert.match(printed, /\b4 replicated topics/)
  assert.doesNotMatch(printed, /not covered|the backup lacks/)
  assert.doesNotMatch(await site.on('a', 'sh ~/10.0.0.11/install.sh'), /restarting/)

  await engine.podman('rm', '--force', '--time=0', 'a')
  await answersAsBefore(FILE)
  await site.shell(`${application('finish', FILE)}\n${CHECK_OPERATED}`)

  await engine.podman('rm', '--force', '--time=0', 'b', 'c')
  await site.on('computer', 'setsid -f tsq up --replicated --nsqadmin=false &>up.log')
  await engine.shows(on('computer', 'tsq status'), /NATS: writable/)
  await site.on('computer', 'tsq restore --replicate-to=nats://127.0.0.1:4183 cluster.tsqbackup')
  await answersAsBefore('127.0.0.1:4161')
  await site.on('computer', CHECK_OPERATED)
})
