// docs/guides/migrate/take-over-a-fleet.md by its own commands, with NSQ 1.3.0, go-nsq, systemd and SSH.

import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { buildGoFile, buildReference } from '../../build.ts'
import { interopFolder } from '../../folders.ts'
import { codeBlocks } from '../../install/guide-consumer.ts'
import { prepareOrSkip } from '../../skip.ts'
import { buildArchive } from '../archive.ts'
import { type Machine, Site } from './site.ts'

const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const WAIT = { timeoutMs: 120_000, everyMs: 500 }
const MAX_COMMANDS = 12
const GUIDE = codeBlocks('docs/guides/migrate/take-over-a-fleet.md', 'sh').map((block) =>
  block
    .replaceAll('100GB', '10GB')
    .replaceAll(/cluster (?:take-over|install|restart)/g, '$& --wait=90s'),
)
const [PLAN = '', TAKE_OVER = '', ORDER = '', RESTART = '', REPLACE = ''] = GUIDE
const AS_ADMIN = `${/^export .*/m.exec(TAKE_OVER)![0]}\n`

const log = (line: string): void => console.log(`${process.uptime().toFixed(1)} s: ${line}`)

/** The nodes are set up in different ways: by flags, with the default broadcast address, and by a file and a drop-in. */
async function startNsq(machine: Machine, host: string): Promise<void> {
  copyFileSync(await buildReference('nsqd'), machine.at('/root/nsqd'))
  const usual = '--lookupd-tcp-address=10.0.0.1:4160 --max-msg-size=2000000 --msg-timeout=20s'
  const file = `nsqlookupd_tcp_addresses = ["10.0.0.1:4160"]
max_msg_size = 2000000
msg_timeout = "20s"
data_path = "/data/nsq"
http_address = "${host}:4151"
broadcast_address = "${host}"`
  const flags = [
    `-data-path /data/nsq --broadcast-address=${host} ${usual} --mem-queue-size=100`,
    `--data-path=/data/nsq ${usual}`,
    '--config=/etc/nsqd/nsqd.cfg',
  ][HOSTS.indexOf(host)]!
  await machine.run(`install nsqd /usr/local/bin
useradd --system --user-group nsq
install -d -o nsq /data/nsq
cd /etc/systemd/system
printf '[Service]\\nUser=nsq\\nExecStart=/usr/local/bin/nsqd ${flags}\\n' >nsqd.service
if [ ${host} = ${HOSTS[2]} ]; then
  mkdir nsqd.service.d /etc/nsqd
  echo '${file}' >/etc/nsqd/nsqd.cfg
  printf '[Service]\\nExecStart=\\nExecStart=/usr/local/bin/nsqd ${flags}\\n' >nsqd.service.d/flags.conf
fi
printf '[Unit]\\nRequires=nsqd.service\\nAfter=nsqd.service\\n[Service]\\nExecStartPre=curl -fsS ${host}:4151/info\\nExecStart=sleep inf\\n' >dependent.service
systemctl daemon-reload
systemctl start nsqd
post() { curl -fsS --retry 20 --retry-delay 1 --retry-connrefused -d "\${2-}" "http://${host}:4151/$1"; }
for names in invoices\\&channel=billing clicks\\&channel=stats; do
  post "topic/create?topic=\${names%&*}"
  post "channel/create?topic=$names"
done
post 'mpub?topic=clicks' "$(seq 500)"
for names in invoices\\&channel=audit clicks\\&channel=held; do
  post "channel/create?topic=$names"
  post "channel/pause?topic=$names"
done
systemctl start dependent`)
}

/** What invoices.go has printed. */
class Ledger {
  readonly published: { readonly invoice: string; readonly waitMs: number }[] = []
  readonly received: { readonly invoice: string; readonly id: string }[] = []
  isDone = false

  add(line: string): void {
    const [kind, customer, number, last = ''] = line.split(' ')
    const invoice = `${customer}/${number}`
    if (kind === 'published') this.published.push({ invoice, waitMs: Number(last) })
    if (kind === 'published' && Number(last) > 500) log(`${invoice} has waited ${last} ms`)
    if (kind === 'received') this.received.push({ invoice, id: last })
    if (kind === 'done') this.isDone = true
  }

  /** Waits until everything that has been confirmed by now has arrived. */
  async arrival(): Promise<void> {
    const wanted = this.published.map(({ invoice }) => invoice)
    const missing = (): string[] => {
      const got = new Set(this.received.map(({ invoice }) => invoice))
      return wanted.filter((invoice) => !got.has(invoice))
    }
    await until('all invoices arrive', () => missing().length === 0, WAIT).catch(() =>
      assert.deepEqual(missing(), []),
    )
  }

  /** From that publish on, each invoice is stored once and first arrives after its predecessor. A redelivery has the same id. */
  checkOrderFrom(start: number): void {
    const judged = new Set(this.published.slice(start).map(({ invoice }) => invoice))
    const ids = new Map<string, string>()
    for (const { invoice, id } of this.received.filter((one) => judged.has(one.invoice))) {
      assert.equal(ids.get(invoice) ?? id, id, `${invoice} is stored twice`)
      const previous = invoice.replace(/\d+$/, (number) => String(Number(number) - 1))
      assert.ok(!judged.has(previous) || ids.has(previous), `${invoice} is out of order`)
      ids.set(invoice, id)
    }
    assert.ok(ids.size > 0)
  }
}

/** The check also fails in the seconds in which nsqd first reads the age of a backlog. */
async function untilHealthy(computer: Machine): Promise<void> {
  const check = `${AS_ADMIN}tsq status --check`
  const passes = async (): Promise<boolean> => (await computer.attempt(check)).code === 0
  // The last run shows why it fails.
  await until('it is healthy', passes, { ...WAIT, timeoutMs: 40_000 }).catch(() =>
    computer.run(check),
  )
}

test('the guide needs few commands', () => {
  assert.ok(GUIDE.slice(0, 5).join('\n').match(/^\w.*/gm)!.length <= MAX_COMMANDS)
})

test('a fleet of NSQ becomes a cluster under load, and loses no invoice', async (t) => {
  await using site = await prepareOrSkip(t, () => Site.start())
  if (site === undefined) return
  copyFileSync(join(interopFolder, 'deploy/fleet/invoices.go'), site.folder.at('invoices.go'))
  const application = await buildGoFile(site.folder.at('invoices.go'))
  const computer = await site.boot('10.0.0.2')
  await buildArchive(computer.at('/root'))
  await computer.run('tar -xzf tsq-*.tar.gz; ln -s $PWD/tsq-*/bin/tsq /usr/local/bin')
  site.spawn(await buildReference('nsqlookupd'), '--log-level=error')
  const machines = await Promise.all(HOSTS.map((host) => site.boot(host)))
  await Promise.all(machines.map((machine, i) => startNsq(machine, HOSTS[i]!)))
  const [first, second, third] = machines as [Machine, Machine, Machine]
  for (const host of HOSTS)
    await first.run(
      `curl -fsS -d '' '${host}:4151/channel/create?topic=clicks&channel=archive-${host.slice(-2)}'`,
    )

  // On the computer, which knows the machines' names.
  const ledger = new Ledger()
  copyFileSync(application, computer.at('/root/invoices'))
  const load = computer.spawn(
    `exec ./invoices 10.0.0.1:4161 ${HOSTS.map((one) => `${one}:4150`).join(' ')}`,
  )
  createInterface({ input: load.stdout }).on('line', (line) => ledger.add(line))
  const step = async (name: string, script: string): Promise<string> => {
    const [start, startMs] = [ledger.published.length, performance.now()]
    const { code, output } = await computer.attempt(script, log)
    const waits = ledger.published.slice(start).map(({ waitMs }) => waitMs)
    const seconds = Math.round((performance.now() - startMs) / 1_000)
    console.log(
      `${name}: ${seconds} s, ${waits.length} publishes, the longest ${Math.max(0, ...waits)} ms`,
    )
    if (code !== 0) console.log((await first.attempt('journalctl -n 40 -o cat')).output)
    assert.equal(code, 0, output)
    return output
  }
  await until('invoices flow', () => ledger.received.length > 50, WAIT)

  const everything = await computer.attempt(PLAN.replace('--replicate=invoices', ''))
  assert.equal(everything.code, 1)
  assert.match(everything.output, /problem: clicks\/archive-11 is only on 10.0.0.11/)
  assert.match(await step('plan', `${PLAN}\n[ ! -e tsq-cluster ]`), /Replicated topics: invoices\./)

  // The last machine fails halfway, once the others run tsq.
  await third.run('mkdir -p /etc/systemd/system/nsqd.service.new/nsqd.service')
  const failed = await computer.attempt(TAKE_OVER, log)
  assert.match(failed.output, /10.0.0.12 is installed[^]*a step on 10.0.0.13 has failed/)
  await third.run('rm -r /etc/systemd/system/nsqd.service.new')
  const repeated = await step('takeover', TAKE_OVER)
  assert.equal(`${failed.output}${repeated}`.match(/restarting/g)?.length, HOSTS.length)
  for (const [i, machine] of machines.entries()) {
    const stats = await machine.run(`curl -fsS '${HOSTS[i]}:4151/stats?topic=clicks&channel=stats'`)
    assert.match(stats, /\[stats *\] depth: 500 /)
    assert.match(await machine.run('cat /etc/nsqd/nsqd.cfg'), /^max_msg_size = 2000000$/m)
    await machine.run('systemctl is-active dependent')
    assert.match(await machine.run('nsqd --version'), /^nsqd v1\.3\.0 \(built w\/go/)
  }
  assert.match(await second.run('curl -fsS 10.0.0.1:4161/nodes'), /"broadcast_address":"host-12"/)
  await computer.run(`${AS_ADMIN}tsq channel empty --yes clicks stats`)

  await step('order', AS_ADMIN + ORDER)
  const orderedFrom = ledger.published.length + 10
  // The paused channel has not held the order up, and has kept its backlog from before the takeover.
  const audited = await computer.run(`${AS_ADMIN}tsq channel unpause invoices audit
timeout 15 /root/tsq-*/bin/nsq_tail --topic=invoices --channel=audit 2>/dev/null | wc -l
tsq channel delete --yes invoices audit`)
  assert.ok(Number(/^\d+$/m.exec(audited)![0]) >= orderedFrom - 10, audited)
  await untilHealthy(computer)
  assert.equal((await step('restart', RESTART)).match(/restarting/g)?.length, 2 * HOSTS.length)
  for (const machine of machines) await machine.run('systemctl status dependent')

  await third.destroy()
  const refused = await computer.attempt('tsq cluster restart --wait=1s 10.0.0.11')
  assert.equal(refused.code, 1)
  assert.doesNotMatch(refused.output, /restarting/)
  const successor = await site.boot(HOSTS[2]!)
  await step('replace', REPLACE)
  assert.match(await successor.run('curl -fsS 10.0.0.13:4151/stats'), /\[stats *\]/)
  assert.match(await successor.run('curl -fsS 10.0.0.13:4151/stats'), /\*P \[held *\]/)
  await successor.run("curl -fsS -d x '10.0.0.13:4151/pub?topic=clicks'")
  const clicks = (): Promise<string> =>
    successor.run("curl -fsS '10.0.0.13:4151/stats?topic=clicks'")
  await until(
    'its own archive has the click',
    async () => /\[archive-13 *\] depth: 1 /.test(await clicks()),
    WAIT,
  )
  assert.doesNotMatch(await clicks(), /archive-1[12]/)
  const status = await computer.attempt(`${AS_ADMIN}tsq status --all`)
  assert.match(status.output, /10\.0\.0\.13/)
  assert.doesNotMatch(status.output, /archive-\d+ of clicks is missing/)

  load.stdin.end()
  await until('the publishers stop', () => ledger.isDone, WAIT)
  await ledger.arrival()
  ledger.checkOrderFrom(orderedFrom)
  console.log(
    `${ledger.published.length} invoices, ${ledger.published.length - orderedFrom} of them ordered`,
  )

  // The manual's restore works with the data path and the user that the node has kept from NSQ.
  const unit = await first.run('systemctl cat nsqd')
  assert.match(unit, /--data-path=\/data\/nsq\b/)
  assert.match(unit, /^User=nsq$/m)
  const restore = codeBlocks('docs/guides/run/backups.md', 'sh').find((one) => /chown/.test(one))
  await first.run(
    `tsq backup /data/nsq nsqd-1.tsqbackup\ndata=/data/nsq user=nsq\n${restore}\nsystemctl start nsqd`,
  )
  assert.equal(await first.run('stat -c %U /data/nsq/topics /data/nsq-old/topics'), 'nsq\nnsq\n')
})
