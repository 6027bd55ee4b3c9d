// Runs each row in network, mount and process namespaces of its own. When its first process ends, the
// kernel removes the others, with the network, the mounts and the loop devices.
//
// No row reuses a cluster. Where leaders and connections are is part of a row, and after a failover
// they take longer to return than a new cluster takes to start.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { crc32 } from 'node:zlib'

import { Random, scriptOf } from '@tsq/testing'

import { ToolMissingError } from '../../build.ts'
import { preparePrograms, type Programs } from '../clients/programs.ts'
import { drawPlacement, type Placement } from './placement.ts'
import type { Row } from './rows.ts'
import { DISKS_FOLDER, THROTTLE_GROUPS, throttleGroupOf } from './site/disk.ts'
import { type SiteOptions, writeClusterFolder } from './site/site.ts'
import type { RowResult } from './verdict/judge.ts'

const UNSHARE = ['--net', '--mount', '--ipc', '--pid', '--fork', '--mount-proc']
const TOOLS = ['ip', 'ss', 'nft', 'curl', 'openssl', 'mkfs.ext4', 'fsfreeze', 'nsenter']
/**
 * A process that waits for a frozen file system cannot be killed, so the first process thaws the
 * disks however the row ends. It first lets an `fsfreeze` finish that the row may have started.
 */
const FIRST_PROCESS = `"$@"; code=$?
[ $code = 0 ] || sleep 1
for disk in ${DISKS_FOLDER}/*/; do mountpoint -q "$disk" && fsfreeze --unfreeze "$disk" 2>/dev/null; done
exit $code`
const ROW_TIMEOUT_MS = 600_000

/** Each takes up to half a core. One that is short of CPU time fails for that reason. */
export const CLUSTERS_AT_ONCE = 3

export interface RowPlan {
  readonly row: string
  readonly seed: number
  readonly placement: Placement
  readonly site: SiteOptions
  readonly programs: Programs
  readonly consumerProbe: string
}

export interface SandboxOptions {
  readonly seed: number
  /** Overrides the choices of the rows and the seed. */
  readonly placement?: Partial<Placement>
  /** The script of another nsqd, such as an earlier release's. */
  readonly nsqd?: string | undefined
  /** The route by which the load balancer chooses a node for consumers. */
  readonly consumerProbe?: string | undefined
  /** Also keeps the logs of rows that pass. */
  readonly keepsLogs?: boolean
}

export interface PlayedRow extends RowResult {
  readonly name: string
  readonly placement: Placement
}

export class Sandboxes implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'tsq-limping-'))
  readonly #options: SandboxOptions
  readonly #programs: Programs
  /** By whether the machines have names. */
  readonly #clusterFolders = new Map<boolean, Promise<string>>()
  #hasLogs = false

  /** @throws {ToolMissingError} */
  static async prepare(options: SandboxOptions): Promise<Sandboxes> {
    assertSandboxWorks()
    return new Sandboxes(options, await preparePrograms())
  }

  private constructor(options: SandboxOptions, programs: Programs) {
    this.#options = options
    this.#programs = programs
  }

  async play(row: Row): Promise<PlayedRow> {
    const plan = await this.#planOf(row)
    const cwd = join(this.folder, row.name.replaceAll(':', '_'))
    mkdirSync(cwd)
    const timeoutMs = ROW_TIMEOUT_MS + (row.lastsMs ?? 0)
    const result = await playIn(cwd, join(import.meta.dirname, 'play-row.js'), plan, timeoutMs)
    const failures = [...result.failures]
    if (failures.length > 0) failures.push(`the logs are in ${cwd}`)
    if (failures.length > 0 || this.#options.keepsLogs === true) this.#hasLogs = true
    else rmSync(cwd, { recursive: true })
    return { ...result, failures, name: row.name, placement: plan.placement }
  }

  [Symbol.dispose](): void {
    if (!this.#hasLogs) rmSync(this.folder, { recursive: true })
  }

  async #planOf(row: Row): Promise<RowPlan> {
    const { nsqd = scriptOf('nsqd'), consumerProbe = '/delivering' } = this.#options
    // A row gets the same placement whichever others are selected.
    const seed = crc32(`${this.#options.seed} ${row.name}`)
    const drawn = drawPlacement(new Random(seed))
    const placement = { ...drawn, ...row.placement, ...this.#options.placement }
    const usesNames = row.part === 'names'
    const clusterFolder = await this.#clusterFolder(usesNames)
    const programs = this.#programs
    const site = {
      clusterFolder,
      usesNames,
      nsqd: [process.execPath, nsqd],
      natsServer: programs.natsServer,
    }
    return { row: row.name, seed, placement, site, programs, consumerProbe }
  }

  #clusterFolder(usesNames: boolean): Promise<string> {
    const folder = join(this.folder, usesNames ? 'cluster-with-names' : 'cluster')
    if (!this.#clusterFolders.has(usesNames)) {
      const written = writeClusterFolder(folder, usesNames).then(() => folder)
      this.#clusterFolders.set(usesNames, written)
    }
    return this.#clusterFolders.get(usesNames)!
  }
}

/** @throws {ToolMissingError} */
export function assertSandboxWorks(): void {
  const checks = [...TOOLS.map((tool) => `command -v ${tool}`), `test -d ${THROTTLE_GROUPS}`]
  if (spawnSync('unshare', [...UNSHARE, 'sh', '-c', checks.join(' && ')]).status !== 0) {
    throw new ToolMissingError(`needs root on Linux with cgroup v1, and ${TOOLS.join(', ')}`)
  }
}

/** Runs a script that takes `plan` as JSON, prints its result, and exits when its standard input ends. */
export async function playIn(
  cwd: string,
  file: string,
  plan: object,
  timeoutMs: number,
): Promise<RowResult> {
  const script = [process.execPath, file, JSON.stringify(plan)]
  // It is detached, so that a signal to the test's process group cannot prevent the thaw.
  const child = spawn('unshare', [...UNSHARE, 'sh', '-c', FIRST_PROCESS, 'sh', ...script], {
    cwd,
    detached: true,
  })
  const timer = setTimeout(() => child.stdin.end(), timeoutMs)
  const ended = once(child, 'exit')
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr), ended])
  clearTimeout(timer)
  if (existsSync(throttleGroupOf(cwd))) rmdirSync(throttleGroupOf(cwd))
  if (child.exitCode === 0) return JSON.parse(output) as RowResult
  return { failures: [`it could not be played: ${errors.trim() || 'it timed out'}`] }
}
