// Command lines for nsqd, nsqlookupd and nsqadmin under test.

import path from 'node:path'

import { DaemonProcess, type Listener } from './daemon-process.ts'
import { findFreePort } from './free-port.ts'
import type { SendHttp } from './send-http.ts'
import { REPOSITORY } from '../paths.ts'

const BINARIES = process.env['TSQ_E2E_BIN'] ?? path.join(REPOSITORY, 'packages/tsq/bin')
/** The path of NSQ's nsqd, if the tests are to run against it. */
export const NSQ_NSQD = process.env['TSQ_E2E_NSQD']

export type Program = 'nsqd' | 'nsqlookupd' | 'nsqadmin'

/** Where a process runs: on this host, or in a network namespace. */
export interface NetworkLocation {
  /** The address that it listens on and advertises. */
  readonly host: string
  /** Wraps a command line so that it runs there. */
  commandFor(words: readonly string[]): readonly string[]
  /** Sends HTTP requests there, if this process has no route to it. */
  readonly send?: SendHttp
}

export const LOOPBACK: NetworkLocation = { host: '127.0.0.1', commandFor: (words) => words }

export interface DaemonOptions {
  /** Program and leading arguments, such as NSQ's binary. Defaults to {@link commandFor}. */
  readonly command?: readonly string[] | undefined
  /** They come last, so they override the default addresses. */
  readonly flags?: readonly string[]
  /** For messages, such as `nsqd-1`. */
  readonly name?: string
  /** Defaults to loopback. */
  readonly location?: NetworkLocation
  /** Sends the log to this file, so that a benchmark spends no CPU on reading it. */
  readonly logFile?: string
  /** Without `logFile`, also appends the log to `<name>.log` in this folder, across restarts. */
  readonly logFolder?: string | undefined
}

export interface StartOptions extends DaemonOptions {
  /** Whether it listens on the same ports after a restart. */
  readonly keepsPorts?: boolean
}

/** The script that starts one of this checkout's commands. `TSQ_E2E_BIN` names another folder, such as the bundle's. */
export function scriptOf(command: string): string {
  if (import.meta.filename.endsWith('.ts'))
    throw new Error('the commands need a build, so name this test *.full.test.ts')
  return path.join(BINARIES, `${command}.js`)
}

/** This checkout's program, unless {@link NSQ_NSQD} replaces it. */
export function commandFor(program: Program): readonly string[] {
  const other = program === 'nsqd' ? NSQ_NSQD : undefined
  return other === undefined ? [process.execPath, scriptOf(program)] : [other]
}

/** Starts nsqlookupd or nsqadmin and waits until it listens. nsqd has `NsqdProcess`. */
export async function startDaemon(
  program: Exclude<Program, 'nsqd'>,
  options: StartOptions = {},
): Promise<DaemonProcess> {
  const daemon = new DaemonProcess(...processArguments(program, await withPorts(program, options)))
  await daemon.listening()
  return daemon
}

/** Resolves `keepsPorts` into address flags. */
export async function withPorts<T extends StartOptions>(program: Program, options: T): Promise<T> {
  if (options.keepsPorts !== true) return options
  const ports = addressFlags(program, options, await findFreePort(), await findFreePort())
  return { ...options, flags: [...ports, ...(options.flags ?? [])] }
}

export function processArguments(
  program: Program,
  options: DaemonOptions,
): ConstructorParameters<typeof DaemonProcess> {
  const { command = commandFor(program), flags = [], name = program, location } = options
  const given = new Set(flags.map(flagName))
  const defaults = addressFlags(program, options, 0, 0).filter((flag) => !given.has(flagName(flag)))
  const words = [...command, ...defaults, ...flags]
  const awaited: Listener[] = program === 'nsqadmin' ? ['HTTP'] : ['TCP', 'HTTP']
  if (flags.some((flag) => /^--https-address=./.test(flag))) awaited.push('HTTPS')
  const { logFile, logFolder } = options
  return [
    location?.commandFor(words) ?? words,
    awaited,
    { name, logFile, logFolder, send: location?.send },
  ]
}

function addressFlags(
  program: Program,
  { location }: DaemonOptions,
  tcpPort: number,
  httpPort: number,
): string[] {
  const host = location?.host ?? '127.0.0.1'
  const http = `--http-address=${host}:${httpPort}`
  if (program === 'nsqadmin') return [http]
  return [http, `--tcp-address=${host}:${tcpPort}`, `--broadcast-address=${host}`]
}

function flagName(flag: string): string {
  return flag.split('=')[0]!
}
