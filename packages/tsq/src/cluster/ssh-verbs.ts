// `tsq cluster install|restart|take-over`. They reach the machines over SSH.

import { readFileSync } from 'node:fs'
import { constants, gunzipSync } from 'node:zlib'

import {
  boolean,
  duration,
  formatToml,
  nsqdCaOption,
  nsqdSecretOption,
  readNamedTextFile,
  readNsqdSecret,
  text,
} from '@tsq/daemon'
import { defineVerb, print, repeated, UsageError } from '@tsq/daemon/command'
import { nsqdOptions } from '@tsq/nsqd'
import { VERSION } from '@tsq/protocol'

import { ownArchive } from '../archive/archive.ts'
import { printable } from '../common/output.ts'
import { confirm, isInteractive, safetyOptions } from '../common/safety.ts'
import { packSelf } from './assets.ts'
import { EXTRA_CONFIG, EXTRA_FILE, FLEET_CA_FILE } from './configs.ts'
import { propose } from './fleet/proposal.ts'
import { surveyNode } from './fleet/survey.ts'
import { ClusterFolder } from './folder.ts'
import { checkMachines, createSecrets, generate } from './generate.ts'
import { hostsOf, newPlan, type Plan } from './plan.ts'
import { installMachines, restartMachines, type Rollout } from './rollout.ts'
import { dir, diskBytes, host, open, tarball } from './shared-options.ts'
import { overSsh, quoted, sshOptions } from './ssh.ts'

const options = {
  dir,
  ...sshOptions,
  waitMs: duration({
    flag: 'wait',
    default: 600_000,
    min: 1_000,
    doc: 'how long to wait each time until the cluster can do without a machine',
  }),
}
const hosts = { host: repeated({ ...host, doc: 'one of the machines; by default all' }, 0) }

function report(line: string): void {
  print(printable(line))
}

function rolloutOf(
  given: { readonly sshUser: string; readonly waitMs: number },
  folder: ClusterFolder,
  plan: Plan,
): Rollout {
  const sshUser = given.sshUser || (plan.sshUser ?? 'root')
  return {
    folder,
    plan: withSshUser(plan, sshUser),
    remote: overSsh(sshUser),
    waitMs: given.waitMs,
    report,
  }
}

function withSshUser({ sshUser: _former, ...plan }: Plan, sshUser: string): Plan {
  return sshUser === 'root' ? plan : { ...plan, sshUser }
}

export const install = defineVerb({
  options: {
    ...options,
    force: boolean({
      flag: 'force',
      default: false,
      doc: 'restart servers although the cluster has a problem, in order to repair it',
    }),
  },
  args: hosts,
  examples: ['', '--ssh-user=admin 10.0.0.14'],
  notes: [
    'It first applies your edits of `users.toml`, `nsqd.extra.cfg` and `outbox-relay.cfg` to the folder. It refuses a folder that another release of tsq has written.',
    "It copies each machine's folder with `ssh`, and runs its install script, new machines first. Set keys, ports and jump hosts in your SSH configuration. It changes nothing unless it reaches every machine that it is to install.",
    'Only what has changed is restarted. Before and after each restart, it waits until `tsq ok-to-stop` succeeds. It stops at the first problem, and you can repeat it. After `tsq cluster replace` with a new address, it first lets all NATS servers admit the new machine, which needs no restart.',
    'A machine that hangs fails its step after 45 minutes plus three times `--wait`.',
  ],
  async run({ options: given, args, warn }) {
    const { folder, plan } = open(given.dir)
    if (plan.version !== VERSION)
      throw new Error(
        `nothing was changed, because ${folder.path} is for another release than tsq ${VERSION}. Use the tsq of ${plan.version ?? 'that release'}, or first run "tsq cluster init" to move the machines to ${VERSION}`,
      )
    await generate(folder, plan, warn)
    await installMachines(rolloutOf(given, folder, plan), args.host, given.force)
  },
})

export const restart = defineVerb({
  options,
  args: hosts,
  examples: ['', '10.0.0.11'],
  notes: [
    'On one machine at a time, it restarts the NATS server and then nsqd. It waits until `tsq ok-to-stop` succeeds before each restart and at the end, and stops at the first problem. A machine that hangs fails its step after 5 minutes plus `--wait`.',
    'A NATS server that has turned JetStream off, as after a full disk, is restarted first and without that wait.',
  ],
  async run({ options: given, args }) {
    const { folder, plan } = open(given.dir)
    await restartMachines(rolloutOf(given, folder, plan), args.host)
  },
})

export const takeOver = defineVerb({
  options: {
    diskBytes,
    replicated: text({
      flag: 'replicate',
      default: '*',
      doc: 'comma-separated topics to replicate; * matches any characters. The others stay local',
      check: (value) => nsqdOptions.replicatedTopics.problem(value),
    }),
    unit: text({
      flag: 'unit',
      default: 'nsqd',
      doc: 'the systemd unit that runs nsqd on the machines',
      check: (unit) => (/^\w[\w.@-]*$/.test(unit) ? undefined : 'must be the name of a unit'),
    }),
    tarball: {
      ...tarball,
      doc: 'archive of tsq for the machines; by default the one that runs this command',
    },
    caFile: {
      ...nsqdCaOption(),
      doc: "PEM file of the authorities of the nodes' certificates, if they have any",
    },
    secretFile: {
      ...nsqdSecretOption(),
      doc: "file with a secret that may read the nodes' statistics, if their HTTP needs a login",
    },
    ...options,
    ...safetyOptions,
  },
  args: { host: repeated(host, 1) },
  examples: ['--disk=100GB --replicate=invoices --dry-run 10.0.0.11 10.0.0.12 10.0.0.13'],
  notes: [
    "It turns running nodes of NSQ, or of tsq without replication, into a generated cluster. See [the guide](../../guides/migrate/take-over-a-fleet.md). It reads each node's options over SSH and its topics over HTTP, and shows its plan. If the plan has a problem, it changes nothing and exits with 1.",
    "It starts NATS on the first three machines, and then restarts each nsqd once, as tsq's. Each node keeps its data path, user, options, addresses and nsqlookupds. The options that all nodes share go to `nsqd.extra.cfg`, and the others to `cluster.json`. NSQ's programs stay installed, and its unit and configuration are saved in `/etc/nsqd/before-tsq`. After a failure, repeat the command, which continues with the plan that it has saved.",
    "The fleet's ports, certificates, users, auth servers and gossip are kept too, and must be the same on all nodes. Certificates stay where they are, and a later machine needs its own before it is installed. Their authorities are kept in `fleet-ca.pem`. The users move to the cluster's `users.toml`. If one is named `admin`, `app` or `prometheus`, the cluster's own user gets the prefix `tsq-`.",
    'nsqd must run under systemd. A node that already replicates, demands client certificates or advertises other ports than it listens on is refused before any change.',
  ],
  async run({ options: given, args, warn }) {
    const folder = new ClusterFolder(given.dir)
    const saved = folder.readPlan()
    if (saved !== undefined) {
      const isSame = hostsOf(saved).toSorted().join() === args.host.toSorted().join()
      if (!isSame || saved.takeover === undefined)
        throw new Error(
          `${folder.path} already has a cluster of ${hostsOf(saved).join(', ')}; use "tsq cluster install", or another --dir`,
        )
      print(`Continuing with the plan in ${folder.path}, and not with the flags of this call.`)
      if (given.dryRun) return print('dry run: nothing was changed')
      return finish(rolloutOf(given, folder, saved))
    }
    if (given.diskBytes === 0) throw new UsageError('--disk is required, such as --disk=100GB')
    const sshUser = given.sshUser || 'root'
    const empty = withSshUser({ ...newPlan(args.host, given.diskBytes), version: VERSION }, sshUser)
    const supplied = given.tarball === '' ? undefined : readFileSync(given.tarball)
    if (supplied === undefined ? ownArchive() === undefined : !isArchive(supplied))
      throw new UsageError(
        'the machines need the archive of tsq; run its tsq, or give it as --package',
      )

    const remote = overSsh(sshUser)
    const authorities = given.caFile === '' ? '' : readNamedTextFile(given.caFile)
    const login = { secret: readNsqdSecret(given.secretFile), authorities }
    const nodes = []
    for (const one of args.host)
      nodes.push(await surveyNode(remote, one, given.unit.replace(/\.service$/, ''), login))
    const { plan, sharedOptions, users, gossipKeys, lines, cautions, problems } = propose(
      empty,
      nodes,
      given.replicated,
    )
    print(...lines.map(printable))
    for (const caution of cautions) warn(printable(`warning: ${caution}`))
    for (const problem of problems) warn(printable(`problem: ${problem}`))
    if (problems.length > 0) throw new Error('nothing was changed')
    const extra = `${EXTRA_CONFIG}\n${formatToml(sharedOptions)}`
    for (const caution of await checkMachines(EXTRA_FILE, plan, extra)) warn(printable(caution))
    if (given.dryRun) return print('dry run: nothing was changed')
    if (!given.yes && isInteractive()) await confirm(`Take over ${nodes.length} nodes?`)

    const archive = supplied ?? packSelf()
    await createSecrets(folder, users)
    if (gossipKeys !== '') folder.write('gossip.key', `${gossipKeys}\n`)
    if (nodes[0]!.options.tlsCert !== '') folder.write(FLEET_CA_FILE, certificatesIn(authorities))
    folder.write(EXTRA_FILE, extra)
    await generate(folder, plan, () => undefined, { tarball: archive })
    print(`Wrote ${folder.path}. Keep it private, and keep a copy.`)
    return finish(rolloutOf(given, folder, plan))
  },
})

async function finish(rollout: Rollout): Promise<void> {
  await installMachines(rollout, [], false)
  const file = quoted(rollout.folder.at('admin/connection.toml'))
  print('', 'For further commands:', `  export TSQ_CLI_CONNECTION_FILE=${file}`)
}

/** Applications get a copy, so a key in the same file is left out. */
function certificatesIn(pem: string): string {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []
  return blocks.map((block) => `${block}\n`).join('')
}

/** npm's tarball has the top folder `package`. */
function isArchive(file: Buffer): boolean {
  if (file.toString('hex', 0, 2) !== '1f8b') return false
  const start = gunzipSync(file.subarray(0, 1024), { finishFlush: constants.Z_SYNC_FLUSH })
  return start.toString('latin1', 0, 4) === 'tsq-'
}
