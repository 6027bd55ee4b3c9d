// Fleets with other ports, TLS, logins and gossip are taken over, and their clients change nothing.

import assert from 'node:assert/strict'
import { copyFileSync, cpSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { hashPassword } from '@tsq/daemon'

import { buildReference } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'
import { buildArchive } from '../archive.ts'
import { type Machine, Site } from './site.ts'

const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const AS_ADMIN = 'export TSQ_CLI_CONNECTION_FILE=$PWD/tsq-cluster/admin/connection.toml\n'
const TAKE_OVER = `tsq cluster take-over --disk=10GB --wait=90s ${HOSTS.join(' ')}`
const FLAGS =
  '--tcp-address=:5150 --http-address=:5151 --https-address=:5152 --tls-cert=/etc/nsqd/node.pem --tls-key=/etc/nsqd/node.key'
const AUTH_SERVER = `require('http').createServer(({ url }, response) => {
  const authorizations = [{ topic: '.*', channels: ['.*'], permissions: ['publish', 'subscribe'] }]
  response.statusCode = /secret=token(&|$)/.test(url) ? 200 : 403
  response.end(JSON.stringify({ ttl: 60, identity: 'shop', authorizations }))
}).listen(8080, '10.0.0.1')`

/** Also creates the fleet's authority, and a certificate for each address. */
async function startComputer(site: Site): Promise<{ computer: Machine; archive: string }> {
  const computer = await site.boot('10.0.0.2')
  const archive = await buildArchive(computer.at('/root'))
  await computer.run(`tar -xzf tsq-*.tar.gz; ln -s $PWD/tsq-*/bin/tsq /usr/local/bin
new() { openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 "$@"; }
for name in ca other; do new -subj /CN=$name -addext basicConstraints=CA:true -keyout $name.key -out $name.pem; done
for host in ${HOSTS.join(' ')} 10.0.0.14; do
  mkdir $host
  new -subj /CN=$host -addext subjectAltName=IP:$host -CA ca.pem -CAkey ca.key -keyout $host/node.key -out $host/node.pem
done`)
  return { computer, archive }
}

/** nsqd reaches its key and its data only through its group. Its unit would kill it before it has saved its memory. */
async function startNode(
  computer: Machine,
  machine: Machine,
  host: string,
  command: string,
): Promise<void> {
  cpSync(computer.at(`/root/${host}`), machine.at('/etc/nsqd'), { recursive: true })
  await machine.run(`useradd --system --user-group nsq
install -d -m 770 -g nsq /var/lib/queue
chgrp -R nsq /etc/nsqd; chmod 750 /etc/nsqd; chmod 640 /etc/nsqd/*
printf '[Service]\\nUser=nsq\\nTimeoutStopSec=1ms\\nExecStart=${command} ${FLAGS} --data-path=/var/lib/queue --broadcast-address=${host}\\n' >/etc/systemd/system/nsqd.service
systemctl daemon-reload
systemctl start nsqd`)
  await computer.run(`post() { curl -fsS --cacert ca.pem -u admin:old --retry 30 --retry-delay 1 --retry-connrefused -d "\${2-}" "https://${host}:5152/$1"; }
post 'topic/create?topic=orders'
post 'channel/create?topic=orders&channel=billing'
post 'mpub?topic=orders' "$(seq -f ${host}-%g 10)"`)
}

const toNsq = (host: string, secret: string): string =>
  `echo x | ./to_nsq -topic=orders -nsqd-tcp-address=${host}:5150 -producer-opt=tls_v1,true -producer-opt=tls_root_ca_file,ca.pem -producer-opt=auth_secret,${secret}`

test('NSQ with other ports, TLS and an auth server', async (t) => {
  await using site = await prepareOrSkip(t, () => Site.start())
  if (site === undefined) return
  const { computer } = await startComputer(site)
  site.spawn(process.execPath, '--eval', AUTH_SERVER)
  copyFileSync(await buildReference('to_nsq'), computer.at('/root/to_nsq'))
  for (const host of HOSTS) {
    const machine = await site.boot(host)
    copyFileSync(await buildReference('nsqd'), machine.at('/root/nsqd'))
    await machine.run('install nsqd /usr/local/bin')
    await startNode(
      computer,
      machine,
      host,
      '/usr/local/bin/nsqd --tls-required=true --auth-http-address=10.0.0.1:8080',
    )
  }
  assert.match((await computer.attempt(TAKE_OVER)).output, /give .* --nsqd-tls-root-ca-file/)
  assert.equal((await computer.attempt(`${TAKE_OVER} --nsqd-tls-root-ca-file=other.pem`)).code, 1)
  console.log(
    await computer.run(`[ ! -e tsq-cluster ]; ${TAKE_OVER} --nsqd-tls-root-ca-file=ca.pem`),
  )

  for (const host of HOSTS) {
    await computer.run(toNsq(host, 'token'))
    assert.notEqual((await computer.attempt(toNsq(host, 'wrong'))).code, 0)
    assert.match(await computer.run(`curl -sS ${host}:5151/stats`), /TLS_REQUIRED/)
    const stats = await computer.run(`curl -fsS --cacert ca.pem https://${host}:5152/stats`)
    assert.match(stats, /\[billing *\] depth: 11 /)
  }
  await computer.run(`${AS_ADMIN}tsq pub orders x`)
})

test('tsq with TLS, users and gossip, and a further machine', async (t) => {
  await using site = await prepareOrSkip(t, () => Site.start())
  if (site === undefined) return
  const { computer, archive } = await startComputer(site)
  const users = `[[users]]
name = "admin"
password_hash = "${await hashPassword('old')}"
authorizations = [{ topic = ".*", channels = [".*"], permissions = ["manage", "subscribe"] }]`
  const gossip =
    '--gossip-address=0.0.0.0:8000 --gossip-join=10.0.0.11:8000 --gossip-key-file=/etc/nsqd/gossip.key'
  const machines = await Promise.all(HOSTS.map((host) => site.boot(host)))
  for (const [i, machine] of machines.entries()) {
    const host = HOSTS[i]!
    writeFileSync(computer.at(`/root/${host}/users.toml`), users)
    writeFileSync(computer.at(`/root/${host}/gossip.key`), Buffer.alloc(32, 7).toString('base64'))
    copyFileSync(archive, machine.at('/root/tsq.tar.gz'))
    await machine.run('mkdir /opt/tsq; tar -xzf tsq.tar.gz -C /opt/tsq --strip-components=1')
    await startNode(
      computer,
      machine,
      host,
      `/opt/tsq/bin/nsqd --auth-users-file=/etc/nsqd/users.toml ${gossip}`,
    )
  }
  const takeOver = `${TAKE_OVER} --nsqd-tls-root-ca-file=ca.pem`
  assert.match((await computer.attempt(takeOver)).output, /401.* give --nsqd-secret-file/)
  console.log(await computer.run(`echo admin:old >secret; ${takeOver} --nsqd-secret-file=secret`))
  await computer.run('[ $(cat tsq-cluster/gossip.key) = $(cat 10.0.0.11/gossip.key) ]')
  assert.equal(await machines[0]!.run('stat -c %a /etc/nsqd'), '750\n')

  const further = await site.boot('10.0.0.14')
  assert.match(await computer.run('tsq cluster add 10.0.0.14'), /at \/etc\/nsqd\/node.pem/)
  const install = 'tsq cluster install --wait=90s'
  assert.match(
    (await computer.attempt(`${install} 10.0.0.14`)).output,
    /nsqd needs \/etc\/nsqd\/node.pem/,
  )
  cpSync(computer.at('/root/10.0.0.14'), further.at('/etc/nsqd'), { recursive: true })
  assert.match(
    (await computer.attempt(`${install} 10.0.0.14`)).output,
    /cannot read \/etc\/nsqd\/node.key/,
  )
  await further.run('chown nsqd /etc/nsqd/node.key')
  await computer.run(install)
  for (const host of [...HOSTS, '10.0.0.14']) {
    const publish = `curl -sS --cacert ca.pem -d x 'https://${host}:5152/pub?topic=orders'`
    assert.equal(await computer.run(`${publish} -u admin:old`), 'OK\n')
    assert.equal((await computer.attempt(`${publish} --fail`)).code, 22)
  }
  await computer.run(`${AS_ADMIN}tsq pub orders x`)
})
