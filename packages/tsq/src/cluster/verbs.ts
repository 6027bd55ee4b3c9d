// `tsq cluster init|add|remove|replace|renew`. They write files, and contact no machine.

import { readFileSync } from 'node:fs'
import path from 'node:path'

import { boolean, parseToml, readNamedTextFile, text, textList } from '@tsq/daemon'
import { defineVerb, optional, print, repeated, UsageError } from '@tsq/daemon/command'
import { formatSize, VERSION } from '@tsq/protocol'

import { packSelf } from './assets.ts'
import { CERTIFICATE_DAYS } from './certificates.ts'
import { EXTRA_FILE } from './configs.ts'
import { ClusterFolder } from './folder.ts'
import { createSecrets, generate } from './generate.ts'
import {
  diskBudget,
  hostsOf,
  installOrder,
  type Machine,
  machineAt,
  newPlan,
  parseHost,
  type Plan,
  withMachine,
  withNodeId,
  withoutMachine,
  withReplacement,
} from './plan.ts'
import { readRelayOptions, RELAY_FILE } from './relay.ts'
import {
  dir,
  diskBytes as diskOption,
  host,
  open,
  tarball as packageOption,
} from './shared-options.ts'
import { carryOver, readSingleConfig } from './single-machine.ts'
import { quoted } from './ssh.ts'

/** NATS needs up to 100 MB for each node and each of 12 shards. */
const ADVISED_DISK_BYTES = 1e10
const GZIP_MAGIC = '1f8b'
const NEW_ADDRESSES =
  'Update the addresses in applications, load balancers, and copies of admin/, app/ and prometheus/.'

export const init = defineVerb({
  options: {
    diskBytes: diskOption,
    aliases: {
      ...textList({
        flag: 'alias',
        doc: "additional host name or address for the certificates, such as a load balancer's; the aliases of earlier runs are kept",
        check: (names) =>
          names.every((name) => parseHost(name) !== undefined)
            ? undefined
            : 'must be a host name or IP address, without a port',
      }),
      parse: (names) => names.split(',').map((name) => name.trim()),
    },
    dir,
    from: text({
      flag: 'from',
      default: '',
      doc: "copy of the first host's /etc/nsqd/nsqd.cfg, if it is a single machine that joins with its data",
    }),
    requiresLogins: boolean({
      flag: 'require-logins',
      default: false,
      doc: 'refuse clients without TLS and a login from now on, in a cluster that has taken over a fleet; --reopen undoes it',
    }),
    reopens: boolean({
      flag: 'reopen',
      default: false,
      doc: 'undo --require-logins, so that the clients of the former fleet can connect again',
    }),
    tarball: packageOption,
  },
  args: { host: repeated(host, 0) },
  examples: [
    '--disk=100GB 10.0.0.11 10.0.0.12 10.0.0.13',
    '--disk=100GB --from=nsqd.cfg 10.0.0.11 10.0.0.12 10.0.0.13',
  ],
  notes: [
    'It writes a folder for each machine, with an install script, and one each for the users `admin`, `app` and `prometheus`. `haproxy.cfg` is for an optional load balancer, which takes producers on port 4150 and the consumers of replicated topics on 4250, or over HTTPS on 4152 and 4252. The first three machines also run NATS. It needs `openssl`, contacts no machine and overwrites no key. See [the guide](../../guides/run/machines.md).',
    "From [the archive](../../guides/run/archive.md), the machines need neither Node nor a registry. The install script unpacks it under `/usr/local/lib/tsq`, links its commands into `/usr/local/bin`, and removes an installation that npm had put there. The archive's nats-server is used unless the machine has its own, or has got a later version from another archive. From an npm tarball, the machines need Node, nats-server and npm's registry.",
    "NATS is limited to a fifth of `--disk`, and stored backups to another. Two fifths are for nsqd's copies and history, and the rest stays free.",
    'Repeat it, without hosts, for another alias, disk size or version of tsq. Then install again. If you run the install scripts by hand, also repeat it after editing `users.toml`, `nsqd.extra.cfg` or `outbox-relay.cfg`. An older version than the last one needs `--package`, so that it does not downgrade the machines by accident.',
    'The install script restarts only what has changed, and then waits until `tsq ok-to-stop` succeeds. If the cluster had a problem before the restart, it warns and waits only for its own servers, so that it can be used for repairs. It refuses a machine that has another address, less than four fifths of `--disk` free at the first installation, or the configuration of another cluster.',
    "With `--from`, a single machine [grows into the cluster](../../guides/run/growing.md). Its options are copied to `nsqd.extra.cfg` and its users to `users.toml`, apart from its addresses, discovery and TLS. Its install script restarts nsqd only once the other machines are ready. It refuses if the configuration has changed since the copy, if the unit gives nsqd other flags or variables than the manual's, or if the data takes more than a twentieth of `--disk`.",
    'Once `outbox-relay.cfg` names a database, every machine runs an [outbox relay](../../guides/run/machines.md#the-outbox-relay) as the user `app`, with its metrics on port 4182.',
    'Every night, each machine backs up its node and the cluster to `/var/backups/tsq`. It keeps the latest two files, and up to 14 within the budget. A backup fails rather than take more than half of the free space; `systemctl status tsq-backup` shows the result.',
  ],
  async run({ options, args: { host: hosts }, warn }) {
    const folder = new ClusterFolder(options.dir)
    const saved = folder.readPlan()
    const diskBytes = options.diskBytes || (saved?.diskBytes ?? 0)
    const aliases = [
      ...new Set([...(saved?.aliases ?? []), ...options.aliases.map((name) => parseHost(name)!)]),
    ]
    let plan: Plan = {
      ...(saved ?? newPlan(hosts, diskBytes)),
      diskBytes,
      aliases,
      version: VERSION,
      ...(options.requiresLogins && saved?.isOpen === true && { isOpen: false, isClosing: true }),
      ...(options.reopens && { isOpen: true }),
    }
    if (options.reopens && (options.requiresLogins || saved?.isOpen === undefined))
      throw new UsageError('--reopen only undoes an earlier --require-logins')
    if (diskBytes === 0) throw new UsageError('--disk is required, such as --disk=100GB')
    if (hosts.length > 0 && hosts.toSorted().join() !== hostsOf(plan).toSorted().join()) {
      throw new Error(
        `${folder.path} has a cluster of ${hostsOf(plan).join(', ')}; use "tsq cluster add", "tsq cluster replace" or another --dir`,
      )
    }
    const former = saved?.version ?? VERSION
    if (options.tarball === '' && former.localeCompare(VERSION, 'en', { numeric: true }) > 0) {
      throw new Error(
        `${folder.path} is for tsq ${former}, and this is ${VERSION}; upgrade this command, or give --package to downgrade the machines`,
      )
    }
    const single = options.from === '' ? undefined : readSingleConfig(options.from)
    const tarball = options.tarball === '' ? packSelf() : readFileSync(options.tarball)
    if (tarball.toString('hex', 0, 2) !== GZIP_MAGIC)
      throw new UsageError('--package is not a .tgz file')
    if (saved === undefined) await createSecrets(folder)
    if (single !== undefined) {
      const first = hosts[0] ?? plan.single?.host ?? hostsOf(plan)[0]!
      if (single.hash !== plan.single?.configHash) print(...carryOver(folder, plan, single, warn))
      plan = {
        ...withNodeId(plan, first, Number(single.options['id'])),
        single: { host: first, configHash: single.hash },
      }
      // If a copied option is refused below, a repetition must not undo the user's correction.
      folder.writePlan(plan)
    }
    await generate(folder, plan, warn, { tarball })
    if (diskBytes < ADVISED_DISK_BYTES)
      warn('a disk below 10GB leaves NATS little room for a backlog')
    if (former !== VERSION && options.tarball === '')
      warn(`installing this upgrades the machines from tsq ${former} to ${VERSION}`)
    print(
      `Wrote ${folder.path}. Keep it private, and keep a copy.`,
      `NATS may store ${formatSize(diskBudget(diskBytes).natsBytes)}, enough for a backlog of half that.`,
    )
    if (readRelayOptions(folder) === undefined) {
      print(
        '',
        `If applications add jobs in PostgreSQL transactions, set postgres_url in ${path.join(options.dir, RELAY_FILE)} and repeat this command.`,
      )
    }
    printSteps(options.dir, plan, installOrder(plan))
    if (single !== undefined) {
      print(
        '',
        `${plan.single!.host} keeps its data. Once it is installed, it requires TLS and a login, which are in ${path.join(options.dir, 'app')}.`,
        'Its topics move into the cluster by themselves. Keep applications off the new machines until it is installed.',
      )
    }
  },
})

export const add = defineVerb({
  options: { dir },
  args: { host },
  examples: ['10.0.0.14'],
  notes: [
    'The machine runs an nsqd, and uses the three NATS servers. The other machines need no change. The connection files and the targets of Prometheus gain its address.',
  ],
  async run({ options, args, warn }) {
    const { folder, plan } = open(options.dir, warn)
    await generate(folder, withMachine(plan, args.host), warn)
    printNeededCertificate(folder, plan, args.host)
    printSteps(options.dir, plan, [args.host])
  },
})

export const remove = defineVerb({
  options: { dir },
  args: { host: { ...host, doc: 'a machine that does not run NATS' } },
  examples: ['10.0.0.14'],
  notes: [
    'First [drain](../../guides/run/administration.md#draining-a-node) its nsqd with `tsq drain <host>:4151`. When that has ended, run `systemctl disable --now nsqd tsq-backup.timer`.',
    'The connection files and the targets of Prometheus lose its address. Nothing is revoked.',
  ],
  async run({ options, args, warn }) {
    const { folder, plan } = open(options.dir, warn)
    const next = withoutMachine(plan, args.host)
    await generate(folder, next, warn)
    folder.retire(machineAt(plan, args.host))
    print(`If ${args.host} still runs, drain it; see "tsq cluster remove --help".`, NEW_ADDRESSES)
    printSteps(options.dir, plan, hostsOf(next))
  },
})

export const replace = defineVerb({
  options: { dir },
  args: {
    old: { ...host, doc: 'the machine that is gone' },
    new: optional({ ...host, doc: 'its replacement; by default at the same address' }),
  },
  examples: ['10.0.0.12', '10.0.0.12 10.0.0.15'],
  notes: [
    'The old machine must stay off, because the new one takes its place in NATS. At a new address, the new one joins, and the old one is shut out, once the others are installed again. Keep the others running until `tsq ok-to-stop --wait=1h` succeeds, which means that the new one has copied everything.',
    'Two NATS servers that start on empty disks can erase the newest streams of the third. If [two disks are lost](../../guides/run/administration.md#two-disks-are-lost), stop the remaining machine, and copy its `/var/lib/tsq-nats` to both new ones before you install them.',
    "Nothing is revoked. If the old machine's keys were stolen, create a new cluster and restore a backup.",
  ],
  async run({ options, args: { old, new: successor = old }, warn }) {
    const { folder, plan } = open(options.dir, warn)
    const next = withReplacement(plan, old, successor)
    await generate(folder, next, warn)
    print(
      `The former ${old} must stay off.`,
      'If a second machine has lost its disk too, install nothing yet: see "tsq cluster replace --help".',
    )
    printNeededCertificate(folder, next, successor)
    if (successor === old) return printSteps(options.dir, plan, [old])
    folder.retire(machineAt(plan, old))
    warnOfHostChannels(folder, machineAt(plan, old), successor, warn)
    print(NEW_ADDRESSES)
    printSteps(options.dir, plan, [successor, ...hostsOf(next).filter((one) => one !== successor)])
  },
})

/** Only the operator knows whether the new machine's consumers use the same names. */
function warnOfHostChannels(
  folder: ClusterFolder,
  { host: old, kept }: Machine,
  successor: string,
  warn: (text: string) => void,
): void {
  const file = folder.at(EXTRA_FILE)
  const entries = [parseToml(readNamedTextFile(file))['host_channels']].flat().join().split(',')
  const own = entries.filter((entry) => entry.endsWith(`@${kept?.broadcastAddress ?? old}`))
  if (own.length === 0) return
  warn(
    `host_channels in ${file} has ${own.join(', ')}. If ${successor} is to get the same channels, put its address there, and run "tsq cluster init" before you install`,
  )
}

export const renew = defineVerb({
  options: { dir },
  examples: [''],
  notes: [
    `It issues new certificates for the same keys, valid for ${CERTIFICATE_DAYS} days. Installing them restarts nothing, and applications need no change. Copies of \`admin/\` need the new \`nats.pem\`. The authority is valid for 30 years.`,
  ],
  async run({ options, warn }) {
    const { folder, plan } = open(options.dir, warn)
    await generate(folder, plan, warn, { renews: true })
    print(`The new certificates are valid for ${CERTIFICATE_DAYS} days.`)
    printSteps(options.dir, plan, hostsOf(plan))
  },
})

/** The cluster cannot issue a certificate that the clients of a fleet trust. */
function printNeededCertificate(folder: ClusterFolder, { fleet }: Plan, machine: string): void {
  if (fleet?.options['tls_cert'] === undefined) return
  const config = parseToml(folder.read(`machines/${machine}/nsqd.cfg`).toString())
  const [cert, key, name] = ['tls_cert', 'tls_key', 'broadcast_address'].map((one) =>
    String(config[one]),
  )
  print(
    `First give ${machine} a certificate for ${[...new Set([machine, name])].join(' and ')} from the fleet's authority, at ${cert} and ${key}.`,
    'The user nsqd must be able to read both. Create it with: useradd --system --user-group nsqd',
  )
}

function printSteps(folder: string, { sshUser = 'root' }: Plan, hosts: readonly string[]): void {
  const at = (name: string): string => quoted(path.join(folder, name))
  const flag = folder === dir.default ? '' : ` --dir=${quoted(folder)}`
  print('', 'Install it over SSH:', `  tsq cluster install${flag}`)
  const steps = hosts.map((one) => {
    const target = one.includes(':') ? `'${sshUser}@[${one}]:'` : `${sshUser}@${one}:`
    return `  scp -r ${at(`machines/${one}`)} ${target} && ssh ${sshUser}@${one} ${sshUser === 'root' ? '' : 'sudo '}sh ${one}/install.sh`
  })
  print('', 'Or copy and install it with other tools, in this order:', steps.join(' &&\n'))
  const connection = `--connection-file=${at('admin/connection.toml')}`
  print(
    '',
    'Then check:',
    `  tsq ok-to-stop --wait=10m ${connection}`,
    `  tsq status ${connection}`,
  )
}
