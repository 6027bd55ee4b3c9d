// The private folder of a cluster. A file in it is either created once, or derived from those.

import { readFileSync, renameSync } from 'node:fs'
import path from 'node:path'

import { exists, makeFolder, putFile, readTextFile } from '@tsq/daemon'

import { type Machine, NATS_SERVERS, parseHost, type Plan } from './plan.ts'

const PLAN_FILE = 'cluster.json'

export class ClusterFolder {
  readonly path: string

  constructor(folder: string) {
    this.path = path.resolve(folder)
  }

  at(name: string): string {
    return path.join(this.path, name)
  }

  has(name: string): boolean {
    return exists(this.at(name))
  }

  read(name: string): Buffer {
    return readFileSync(this.at(name))
  }

  write(name: string, content: string | Buffer): void {
    this.#put(name, content, false)
  }

  /** Never replaces the file, even if another process creates it meanwhile. */
  createOnce(name: string, make: () => string): void {
    if (!this.has(name)) this.#put(name, make(), true)
  }

  /** Moves a machine's folder out of `machines/`, so that it is not installed again. */
  retire({ host, nodeId }: Machine): void {
    if (!this.has(`machines/${host}`)) return
    makeFolder(this.at('replaced'), 0o700)
    renameSync(this.at(`machines/${host}`), this.at(`replaced/${nodeId}-${host}`))
  }

  /** Undefined until the first `init` has completed. */
  readPlan(): Plan | undefined {
    if (!this.has(PLAN_FILE)) return undefined
    try {
      const plan = JSON.parse(readTextFile(this.at(PLAN_FILE))) as Plan
      const isValid =
        Number.isSafeInteger(plan.diskBytes) &&
        plan.machines.filter(({ nats }) => nats !== undefined).length === NATS_SERVERS &&
        plan.machines.every(({ host, nodeId }) => parseHost(host) === host && nodeId > 0) &&
        (plan.aliases ?? []).every((alias) => parseHost(alias) === alias)
      if (isValid) return plan
      throw new Error('invalid machines, aliases or disk size')
    } catch (cause) {
      throw new Error(`cannot read ${this.at(PLAN_FILE)}: ${(cause as Error).message}`, { cause })
    }
  }

  writePlan(plan: Plan): void {
    this.write(PLAN_FILE, `${JSON.stringify(plan, undefined, 2)}\n`)
  }

  #put(name: string, content: string | Buffer, isNew: boolean): void {
    const file = this.at(name)
    makeFolder(path.dirname(file), 0o700)
    putFile(file, content, { mode: name.endsWith('.sh') ? 0o700 : 0o600, isNew })
  }
}
