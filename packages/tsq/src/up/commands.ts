// `tsq up` and `tsq down`.

import { once } from 'node:events'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import { hostPort } from '@tsq/daemon'
import { alignColumns, defineVerb, print, UsageError } from '@tsq/daemon/command'

import { commandOf, ownArchive } from '../archive/archive.ts'
import { printable } from '../common/output.ts'
import { packageFolder } from '../package-folder.ts'
import { addressesOf } from './addresses.ts'
import { Cluster } from './cluster.ts'
import { type NsqdConfig, readNsqdConfig } from './nsqd-config.ts'
import { type UpOptions, upOptions } from './options.ts'
import { Screen } from './screen.ts'
import { readState } from './state.ts'
import type { Provision } from './topology.ts'

/**
 * Routine lines that would flood the log: successful polls by nsqadmin and consumers, the archiver's lines about each
 * topic and nsqd, and NATS's own status lines.
 */
const ROUTINE = / INFO: 200 GET \/| INF +\d+ \[| \[(?:INF|WRN)\] |connect to route/
/** npm and npx repeat a Ctrl-C that the terminal has already sent to us. */
const SAME_SIGNAL_MS = 500
/** The nsqd that `tsq pub` and `tsq tail` use by default. */
const DEFAULT_NSQD_FLAG = ' --nsqd-tcp-address=127.0.0.1:4150'
const DOWN_LIMIT_MS = 60_000
const DOWN_POLL_MS = 100

export const up = defineVerb({
  options: upOptions,
  examples: ['', '--nsqd=3 --replicated', '--config=nsqd.cfg', '--topology=topology.toml'],
  notes: [
    'It starts nsqlookupd, nsqd and nsqadmin, restarts them if they crash, and merges their logs, omitting routine polling. Ctrl-C or `tsq down` shuts down gracefully; a second Ctrl-C kills the processes.',
    'With `--replicated` all replicas are on this machine, so it only demonstrates failover; see `tsq drill`. Each NATS server may grow by a fifth of the free disk space. The first listens on port 4183.',
  ],
  async run({ options, ignore, warn }) {
    if (options.gossip) ignore(['nsqlookupd'], 'with --gossip')
    else if (options.archive !== '' && options.nsqlookupd === 0) {
      throw new UsageError(
        '--archive finds topics through nsqlookupd: it needs --nsqlookupd=1 or more, or --gossip',
      )
    }
    // The daemons inherit this environment, which could make them join another cluster.
    for (const name of Object.keys(process.env).filter((one) => one.startsWith('TSQ_NSQ'))) {
      warn(`${name} is not passed to the daemons`)
      delete process.env[name]
    }
    if (process.env['TSQ_CLI_CONNECTION_FILE'])
      warn('TSQ_CLI_CONNECTION_FILE is set, so commands without an address use that cluster')
    delete process.env['TSQ_CLI_CONNECTION_FILE']
    const config = await readNsqdConfig(options)
    config.warnings.forEach(warn)
    // Loaded on demand, since it needs the broker's code.
    const provision =
      options.topology === ''
        ? undefined
        : (await import('./topology.ts')).provisionFrom(options.topology)
    try {
      await supervise(options, config, provision)
    } finally {
      if (options.stopWithStdin) process.stdin.destroy()
    }
  },
})

async function supervise(
  options: UpOptions,
  { flags: nsqdFlags, needsGossipKey }: NsqdConfig,
  provision: Provision | undefined,
): Promise<void> {
  const screen = new Screen()
  const stop = new AbortController()
  const kill = new AbortController()
  let stoppedAt = 0
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      if (stop.signal.aborted) {
        if (performance.now() - stoppedAt < SAME_SIGNAL_MS) return
        screen.text('killing the remaining processes')
        process.exitCode = 1
        kill.abort()
        return
      }
      stoppedAt = performance.now()
      screen.text('stopping; press Ctrl-C again to kill')
      stop.abort()
    })
  }
  if (options.stopWithStdin) process.stdin.on('end', () => stop.abort()).resume()
  const cluster = await Cluster.start(
    { ...options, nsqdFlags, needsGossipKey },
    {
      onLine: (one, line) => {
        if (!ROUTINE.test(line)) screen.line(one, line)
      },
      onState: (one) => screen.state(one),
    },
    { stop: stop.signal, kill: kill.signal },
  )
  if (cluster === undefined) return
  try {
    for (const text of (await provision?.(cluster, stop.signal)) ?? [])
      screen.text(printable(`warning: ${text}`))
  } catch (error) {
    await cluster.close()
    if (stop.signal.aborted) return
    throw error
  }
  const instructions = instructionsFor(cluster)
  if (!screen.isTerminal) screen.text(startupSummary(cluster, instructions))
  screen.show(cluster.processes, instructions)
  if (!stop.signal.aborted) await once(stop.signal, 'abort')
  await cluster.close()
  screen.close()
}

/** Lists the addresses, for an output without a panel. */
function startupSummary(cluster: Cluster, instructions: readonly string[]): string {
  const { host, processes, dataFolder } = cluster
  const rows = processes.map(({ name, ports }) => ['', name, addressesOf(host, ports)])
  return ['', ...alignColumns([...rows, ['', 'data', dataFolder]]), '', ...instructions, ''].join(
    '\n',
  )
}

/** How to call this command from another terminal: by its name if it is installed globally, else by its path or through npx. */
function ownCommand(): string {
  const archive = ownArchive()
  if (archive !== undefined) return commandOf(archive)
  const isInstalled = packageFolder.includes(`${path.sep}node_modules${path.sep}`)
  return isInstalled && process.env['npm_execpath'] === undefined ? 'tsq' : 'npx tsq'
}

/** Example commands to run from another terminal. */
function instructionsFor({ processes, host, dataFolder, lookupAddresses }: Cluster): string[] {
  const nsqd = processes
    .filter(({ name }) => name.startsWith('nsqd-'))
    .map(({ ports }) => ` --nsqd-tcp-address=${hostPort(host, ports.tcp ?? 0)}`)
  const [lookupd] = lookupAddresses.map((address) => ` --lookupd-http-address=${address}`)
  const pageOf = (wanted: string): string | undefined => {
    const port = processes.find(({ name }) => name === wanted)?.ports.http
    return port === undefined ? undefined : `http://${hostPort(host, port)}`
  }
  const tsq = ownCommand()
  const page = pageOf('nsqadmin')
  const demo = pageOf('demo')
  const isDefaultAddress = nsqd[0] === DEFAULT_NSQD_FLAG
  const publishTo = isDefaultAddress ? '' : nsqd[0]
  const consumeFrom = lookupd ?? nsqd.join('')
  const isDefaultFolder = dataFolder === path.resolve(upOptions.data.default)
  const data = isDefaultFolder ? '' : ` --data=${dataFolder}`
  const isReplicated = processes.some(({ name }) => name.startsWith('nats-'))
  return [
    ...(demo === undefined ? [] : [`the demo: ${demo}`]),
    ...(page === undefined ? [] : [`see it:   ${page}`]),
    `consume:  ${tsq} tail${isDefaultAddress && lookupd !== undefined ? '' : consumeFrom} greetings`,
    `publish:  ${tsq} pub${publishTo} greetings "hello world"`,
    ...(isReplicated ? [`failover: ${tsq} drill${data}`] : []),
    `stop:     Ctrl-C, or ${tsq} down${data}; published messages are kept`,
  ]
}

export const down = defineVerb({
  options: { data: upOptions.data },
  examples: ['--data=tsq-data'],
  async run({ options: { data } }) {
    const state = await readState(data)
    if (state === undefined) return print(`no cluster runs on ${path.resolve(data)}`)
    try {
      process.kill(state.pid, 'SIGTERM')
    } catch (cause) {
      throw new Error(`cannot stop process ${state.pid}: ${(cause as Error).message}`, { cause })
    }
    const deadline = Date.now() + DOWN_LIMIT_MS
    while (isAlive(state.pid)) {
      if (Date.now() > deadline)
        throw new Error(`process ${state.pid} did not exit within a minute`)
      await sleep(DOWN_POLL_MS)
    }
    print('the cluster is down')
  },
})

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}
