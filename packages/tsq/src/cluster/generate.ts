// Fills a cluster's folder.

import { randomBytes } from 'node:crypto'
import path from 'node:path'

import { OLDEST_NATS_SERVER } from '@tsq/cluster/nats'
import {
  formatToml,
  hashPassword,
  parseToml,
  readNamedTextFile,
  readNsqdSecret,
  resolveOptions,
} from '@tsq/daemon'
import { checkConfig, loadUsers, nsqdOptions } from '@tsq/nsqd'
import { formatSize } from '@tsq/protocol'

import { contribFile } from './assets.ts'
import {
  authorityCertificate,
  issueCertificate,
  isValidFor,
  newKey,
  pinOf,
} from './certificates.ts'
import * as configs from './configs.ts'
import type { ClusterFolder } from './folder.ts'
import { diskBudget, LOOPBACK, type Machine, namesOf, type Plan } from './plan.ts'
import { readRelayOptions } from './relay.ts'

const PACKAGE_FILE = 'tsq.tgz'
const SYSTEM_PASSWORD = `admin/${configs.NATS_SYSTEM.passwordFile}`
const SHARED = ['ca.pem', 'gossip.key', configs.USERS_FILE]
const CONTRIB = [
  'cluster/install.sh',
  'cluster/backup.sh',
  'cluster/tsq-backup.service',
  'cluster/tsq-backup.timer',
  'cluster/tsq-outbox-relay.service',
]

/**
 * For a new cluster only: new secrets would not match those of running machines.
 *
 * @param keptUsers those of a fleet. They keep their names, so the cluster's own may get others.
 */
export async function createSecrets(
  folder: ClusterFolder,
  keptUsers: readonly Readonly<Record<string, unknown>>[] = [],
): Promise<void> {
  if (!folder.has('.')) folder.write('.gitignore', '*\n')
  if (!folder.has('ca.pem')) folder.createOnce('ca.key', newKey)
  folder.createOnce('ca.pem', () => authorityCertificate(folder.at('ca.key')))
  folder.createOnce('gossip.key', () => `${randomBytes(32).toString('base64')}\n`)
  const tables: string[] = []
  for (const [role, rights] of Object.entries(configs.USERS)) {
    let name = role
    while (keptUsers.some((user) => user['name'] === name)) name = `tsq-${name}`
    // Without a newline, so that a program can use the whole file as its secret.
    folder.createOnce(`${role}/secret`, () => `${name}:${randomBytes(24).toString('hex')}`)
    const hash = await hashPassword(
      readNsqdSecret(folder.at(`${role}/secret`)).slice(name.length + 1),
    )
    tables.push(`[[users]]\nname = "${name}"\npassword_hash = "${hash}"\n${rights}\n`)
  }
  if (keptUsers.length > 0) tables.push(formatToml({ users: keptUsers }))
  folder.createOnce(configs.USERS_FILE, () => tables.join('\n'))
}

/** A fleet that was taken over may gossip without a key, which nsqd refuses once it has logins. */
function checkGossipKey(folder: ClusterFolder, { fleet, isOpen }: Plan): void {
  if (fleet?.options['gossip_key_file'] !== '') return
  if (isOpen === true && fleet.whileOpen['auth_users_file'] === undefined) return
  throw new Error(
    `with logins, the nodes need a key for gossip. Remove gossip_key_file from ${folder.at('cluster.json')}, repeat this command, and install with --force, because nodes with and without the key do not see each other`,
  )
}

interface Changes {
  readonly renews?: boolean
  /** A new package for the machines. */
  readonly tarball?: Buffer
}

/** Writes everything that follows from the plan and the secrets, and last the plan. */
export async function generate(
  folder: ClusterFolder,
  plan: Plan,
  warn: (text: string) => void,
  { renews, tarball }: Changes = {},
): Promise<void> {
  const missing = ['ca.key', 'admin/secret', ...SHARED].filter((name) => !folder.has(name))
  if (missing.length > 0)
    throw new Error(`${folder.path} lacks ${missing.join(', ')}; restore from a copy of the folder`)
  checkGossipKey(folder, plan)
  loadUsers({ users: [], usersFile: folder.at(configs.USERS_FILE) }, '')
  const extra = readExtra(folder, plan)
  const relay = readRelayOptions(folder)
  for (const text of await checkMachines(folder.at(configs.EXTRA_FILE), plan, extra)) warn(text)
  if (tarball !== undefined) folder.write(PACKAGE_FILE, tarball)

  const authority = { cert: folder.at('ca.pem'), key: folder.at('ca.key') }
  const certify = (name: string, hosts: readonly string[]): void => {
    const exists = folder.has(`${name}.key`) && folder.has(`${name}.pem`)
    if (!renews && exists && isValidFor(folder.read(`${name}.pem`), hosts)) return
    folder.createOnce(`${name}.key`, newKey)
    folder.write(`${name}.pem`, issueCertificate(authority, folder.at(`${name}.key`), hosts))
  }
  certify('admin/nats', [])
  folder.createOnce(SYSTEM_PASSWORD, () => randomBytes(24).toString('hex'))
  const authorities = ['ca.pem', configs.FLEET_CA_FILE].filter((name) => folder.has(name))
  for (const user of Object.keys(configs.USERS))
    folder.write(`${user}/ca.pem`, Buffer.concat(authorities.map((name) => folder.read(name))))
  writeConnectionFiles(folder, plan)
  folder.write('haproxy.cfg', configs.haproxyConfig(plan))
  folder.write('prometheus/prometheus.yml', configs.prometheusConfig(plan, relay !== undefined))
  for (const name of ['prometheus/tsq-nsqd.rules.yml', 'prometheus/tsq-outbox.rules.yml'])
    folder.write(name, contribFile(name))
  for (const machine of plan.machines) {
    const names = [...namesOf(machine), ...(plan.aliases ?? []), ...LOOPBACK]
    certify(`machines/${machine.host}/host`, names)
  }
  for (const machine of plan.machines) writeMachine(folder, plan, machine, extra, relay)
  folder.writePlan(plan)
}

export function writeConnectionFiles(folder: ClusterFolder, plan: Plan): void {
  for (const user of ['admin', 'app'] as const)
    folder.write(`${user}/connection.toml`, configs.connectionFile(plan, user))
}

function writeMachine(
  folder: ClusterFolder,
  plan: Plan,
  machine: Machine,
  extra: string,
  relay: string | undefined,
): void {
  const write = (name: string, content: string | Buffer): void =>
    folder.write(`machines/${machine.host}/${name}`, content)
  const admin = ['ca.pem', 'secret', 'nats.pem', 'nats.key'].map((name) => `admin/${name}`)
  for (const name of [...SHARED, ...admin, SYSTEM_PASSWORD, PACKAGE_FILE])
    write(name, folder.read(name))
  for (const name of CONTRIB) write(path.basename(name), contribFile(name))
  write('nsqd.service', configs.nsqdUnit(contribFile('systemd/nsqd.service').toString(), machine))
  write('admin/connection.toml', configs.connectionFile(plan, 'admin', machine.host))
  const config = configs.nsqdConfig(plan, machine, extra)
  write(
    'machine.env',
    configs.machineVariables(plan, machine, config, OLDEST_NATS_SERVER, relay !== undefined),
  )
  write('nsqd.cfg', config)
  if (relay !== undefined) {
    write('outbox/relay.cfg', configs.relayConfig(machine, relay))
    for (const name of ['ca.pem', 'secret', 'connection.toml'])
      write(`outbox/${name}`, folder.read(`app/${name}`))
  }
  if (machine.nats === undefined) return
  const pins = configs
    .natsHosts(plan)
    .map((host) => pinOf(folder.read(`machines/${host}/host.pem`)))
  write(
    'nats.conf',
    configs.natsConfig(plan, machine, pins, folder.read(SYSTEM_PASSWORD).toString().trim()),
  )
  write('tsq-nats.service', contribFile('systemd/tsq-nats.service'))
}

/**
 * Checks each machine's whole configuration, since some options are valid only together. Returns
 * nsqd's warnings.
 *
 * @throws if an nsqd would not start.
 */
export async function checkMachines(file: string, plan: Plan, extra: string): Promise<Set<string>> {
  const all = new Set<string>()
  const { natsBytes } = diskBudget(plan.diskBytes)
  for (const machine of plan.machines) {
    const { options, warnings } = await checkConfig(file, configs.nsqdConfig(plan, machine, extra))
    // NATS reserves that much for each shard, and the topics spread over one shard for each node.
    if (options.replicateMaxBytes * plan.machines.length > natsBytes) {
      warnings.push(
        `lower replicate_max_bytes: NATS may store only ${formatSize(natsBytes)} for all ${plan.machines.length} nodes`,
      )
    }
    for (const text of warnings) all.add(`${file}: ${text}`)
  }
  return all
}

/** @throws for single options that nsqd would refuse or ignore, and those that the generated configuration relies on. */
function readExtra(folder: ClusterFolder, plan: Plan): string {
  folder.createOnce(configs.EXTRA_FILE, () => configs.EXTRA_CONFIG)
  const file = folder.at(configs.EXTRA_FILE)
  const read = resolveOptions(nsqdOptions, { program: 'nsqd', argv: [`--config=${file}`], env: {} })
  if (read.kind === 'error') throw new Error(read.message)
  if (read.kind === 'options' && read.warnings.length > 0) throw new Error(read.warnings.join('; '))
  const text = readNamedTextFile(file)
  const fixed = configs.fixedKeys(plan)
  const taken = Object.keys(parseToml(text)).filter((key) =>
    fixed.includes(key.replaceAll('-', '_')),
  )
  if (taken.length > 0)
    throw new Error(`${file}: remove ${taken.join(', ')}, which "tsq cluster" sets`)
  return text
}
