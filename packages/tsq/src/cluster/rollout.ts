// Installs or restarts a cluster's machines, one at a time. See docs/dev/deployment.md#installing-over-ssh.

import { readdirSync, statSync } from 'node:fs'

import { formatDuration } from '@tsq/protocol'

import { tarOf } from '../archive/tar.ts'
import type { ClusterFolder } from './folder.ts'
import { writeConnectionFiles } from './generate.ts'
import { type FleetNames, installOrder, machineAt, namesOf, type Plan, PORTS } from './plan.ts'
import { quoted, type Remote, STEP_MS } from './ssh.ts'

const CONNECTION = '--connection-file=/etc/tsq/connection.toml'
const IS_INSTALLED = '[ ! -e /etc/nsqd/applied/nsqd ] || echo installed'
/** NATS turns JetStream off when its disk is full, and keeps running without it. The machine may lack curl, and Node is not on its path. */
const REVIVE_NATS = String.raw`ask='exec 3<>/dev/tcp/127.0.0.1/${PORTS.monitor} && printf "GET /jsz HTTP/1.0\r\n\r\n" >&3 && cat <&3'
if timeout 10 bash -c "$ask" 2>/dev/null | grep -q '"disabled": *true'; then
  echo 'restarting tsq-nats at once, since its JetStream is off'
  systemctl restart tsq-nats
fi`
/** For the copy, and for the install script's own waits for its servers, which add up to 25 minutes. */
const INSTALL_MS = 45 * 60_000
/** The install script waits before each of two restarts, and after them. */
const INSTALL_WAITS = 3
/** For how long the install script waits for a node that imports NSQ's backlog. */
const IMPORT_MS = 60 * 60_000
const COMMAND_MS = 10_000
const IF_REPAIR =
  'See tsq status. If it advises to restart a server, do that with systemctl on its machine.'

export interface Rollout {
  readonly folder: ClusterFolder
  readonly plan: Plan
  readonly remote: Remote
  /** For how long each wait for `tsq ok-to-stop` may last. */
  readonly waitMs: number
  readonly report: (line: string) => void
}

/**
 * @param named empty for all machines.
 * @param isForced whether to restart servers although the cluster cannot do without them.
 */
export async function installMachines(
  rollout: Rollout,
  named: readonly string[],
  isForced: boolean,
): Promise<void> {
  const { folder, plan } = rollout
  const hosts = selected(plan, named)
  const installed = await findInstalled(rollout, hosts)
  // The user has reached the machines, so later commands use the same.
  if (folder.readPlan()?.sshUser !== plan.sshUser) folder.writePlan(plan)
  const fresh = hosts.filter((host) => !installed.includes(host))
  const flags = isForced ? '' : waitFlags(rollout)
  // No nsqd of a running fleet is stopped before NATS runs on all machines.
  if (plan.takeover !== undefined)
    for (const host of fresh) await runInstallScript(rollout, host, '--prepare')
  for (const host of fresh) await runInstallScript(rollout, host, flags)
  // A replacement can catch up only once the other NATS servers admit it, and every restart waits for that.
  if (plan.replaced !== undefined)
    for (const host of installed) await runInstallScript(rollout, host, '--prepare')
  for (const host of installed) await runInstallScript(rollout, host, flags)
  if (hosts.length < plan.machines.length)
    return rollout.report('When the other machines are installed too, check with: tsq status')
  const { replaced, isClosing, ...current } = plan
  if (isClosing) writeConnectionFiles(folder, current)
  if (isClosing || replaced !== undefined) folder.writePlan(current)
  await run(rollout, hosts[0]!, okToStop({ ...rollout, plan: current }), rollout.waitMs + STEP_MS)
  const { takeover, ...settled } = current
  if (takeover !== undefined) {
    rollout.report("Recording the fleet's topics and channels for all nodes.")
    const commands = recordingCommands(takeover)
    const limitMs = STEP_MS + commands.length * COMMAND_MS
    await rollout.remote(hosts[0]!, 'sh -e', { input: Buffer.from(commands.join('')), limitMs })
    folder.writePlan(settled)
  }
  rollout.report('The cluster is installed, and can do without any one machine.')
}

/** @param named empty for all machines. */
export async function restartMachines(rollout: Rollout, named: readonly string[]): Promise<void> {
  const hosts = selected(rollout.plan, named)
  const installed = await findInstalled(rollout, hosts)
  const fresh = hosts.filter((host) => !installed.includes(host))
  if (fresh.length > 0)
    throw new Error(
      `nothing was restarted: first run "tsq cluster install" for ${fresh.join(', ')}`,
    )
  const limitMs = rollout.waitMs + STEP_MS
  const hasNats = (host: string): boolean => machineAt(rollout.plan, host).nats !== undefined
  // The cluster already does without such a server, and every wait below would be for that server.
  for (const host of hosts.filter(hasNats)) await run(rollout, host, REVIVE_NATS, STEP_MS)
  for (const host of hosts) {
    // In one command, systemd would keep nsqd down until NATS has stopped.
    for (const unit of hasNats(host) ? ['tsq-nats', 'nsqd'] : ['nsqd']) {
      const wait = `${okToStop(rollout)} || { echo ${quoted(IF_REPAIR)} >&2; exit 1; }`
      const steps = [wait, `echo restarting ${unit}`, `systemctl restart ${unit}`]
      await run(rollout, host, steps.join('\n'), limitMs)
    }
  }
  await run(rollout, hosts.at(-1)!, okToStop(rollout), limitMs)
}

function selected(plan: Plan, named: readonly string[]): string[] {
  for (const host of named) machineAt(plan, host)
  return installOrder(plan).filter((host) => named.length === 0 || named.includes(host))
}

/** Also shows that every machine can be reached, before any is changed. */
async function findInstalled({ remote }: Rollout, hosts: readonly string[]): Promise<string[]> {
  const installed: string[] = []
  for (const host of hosts) {
    const answer = await remote(host, IS_INSTALLED).catch((cause: Error) => {
      throw new Error(`nothing was changed, because ${cause.message}`, { cause })
    })
    if (answer.endsWith('installed')) installed.push(host)
  }
  return installed
}

function waitFlags({ waitMs, plan }: Rollout): string {
  // A former address may have been given to a machine again.
  const present = plan.machines.flatMap(namesOf)
  const gone = (plan.replaced ?? []).filter((host) => !present.includes(host))
  return [
    `--wait=${formatDuration(waitMs)}`,
    ...gone.map((host) => quoted(`--replaced=${host}`)),
  ].join(' ')
}

const okToStop = (rollout: Rollout): string => `tsq ok-to-stop ${waitFlags(rollout)} ${CONNECTION}`

async function run(
  rollout: Rollout,
  host: string,
  script: string,
  limitMs: number,
  input?: Buffer,
): Promise<void> {
  const onLine = (line: string): void => rollout.report(`${host}: ${line}`)
  await rollout
    .remote(host, script, { onLine, limitMs, ...(input && { input }) })
    .catch((cause: Error) => {
      const advice = 'No further machine was changed. Correct the cause, and repeat this command'
      throw new Error(`${cause.message}. ${advice}`, { cause })
    })
}

/** The folder has the machine's keys, so its copy is private and does not stay. */
function runInstallScript(rollout: Rollout, host: string, flags: string): Promise<void> {
  const { folder } = rollout
  const source = `machines/${host}`
  const files = readdirSync(folder.at(source), { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(folder.at(`${source}/${name}`)).isFile())
    .map((name) => ({ name, content: folder.read(`${source}/${name}`), isExecutable: false }))
  const script = `folder=$(mktemp -d /var/tmp/tsq-install.XXXXXX)
trap 'rm -rf "$folder"' EXIT
trap 'exit 1' HUP PIPE TERM
tar -xmf - -C "$folder"
sh "$folder/install.sh" ${flags}`
  const importMs = rollout.plan.takeover === undefined ? 0 : IMPORT_MS
  const limitMs = INSTALL_MS + importMs + INSTALL_WAITS * rollout.waitMs
  return run(rollout, host, script, limitMs, tarOf(files))
}

function tsq(verb: string, words: readonly string[]): string {
  return `tsq ${verb} ${CONNECTION} -- ${words.map(quoted).join(' ')} </dev/null\n`
}

/** NSQ does not record which names and pauses every node should have. Creating them again does, and keeps their messages. */
function recordingCommands({ topics, channels, paused }: FleetNames): string[] {
  return [
    ...topics.map((topic) => tsq('topic create', [topic])),
    ...channels.map((names) => tsq('channel create', names)),
    ...paused.map((names) => tsq(names.length === 1 ? 'topic pause' : 'channel pause', names)),
  ]
}
