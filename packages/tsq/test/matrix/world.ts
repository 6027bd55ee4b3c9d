// A cluster as its operator sees it: commands, HTTP requests, and nodes that stop and start.

import assert from 'node:assert/strict'

import { tsq, wordsOf } from '../support/tsq.ts'

export const MODES = ['without NATS', 'replicated', 'partitioned'] as const
export type Mode = (typeof MODES)[number]

export interface Node {
  readonly address: string
  readonly isRunning: boolean
  readonly log: readonly string[]
}

export interface Output {
  readonly code: number
  readonly text: string
}

export abstract class World {
  readonly mode: Mode
  /** The first one holds the state, and is the one that an operation drains or stops. */
  abstract readonly nodes: readonly Node[]

  constructor(mode: Mode) {
    this.mode = mode
  }

  abstract add(): Promise<void>
  abstract stop(node: Node): Promise<void>
  /** Ends a node without a shutdown. */
  abstract kill(node: Node): Promise<void>
  abstract restart(node: Node): Promise<void>
  /** Waits until the cluster has done what it does by itself. @param ms limits simulated time. */
  abstract settle(ms?: number): Promise<void>
  /** Replaces the cluster with one that is restored from its backup. Returns the output. */
  abstract backUpAndRestore(): Promise<string>
  /** The flags that address the whole cluster. */
  protected abstract get flags(): string[]

  get first(): Node {
    return this.nodes[0]!
  }

  get running(): Node[] {
    return this.nodes.filter(({ isRunning }) => isRunning)
  }

  async run(line: string): Promise<Output & { out: string }> {
    const flags = line.includes('--nsqd-http-address') ? [] : this.flags
    const { code, out, err } = await tsq(...wordsOf(line), ...flags)
    return { code, out, text: out + err }
  }

  async must(line: string): Promise<string> {
    const { code, text } = await this.run(line)
    assert.equal(code, 0, `${line}: ${text}`)
    return text
  }

  /** Undefined if the command does not find its topic or channel. */
  async json<T>(line: string): Promise<T | undefined> {
    const { code, out, text } = await this.run(`${line} --json`)
    if (code === 0) return JSON.parse(out) as T
    assert.match(text, /no nsqd has/, line)
    return undefined
  }

  async http<T>({ address }: Node, method: string, target: string, body?: string): Promise<T> {
    const response = await fetch(`http://${address}${target}`, { method, body: body ?? null })
    const text = await response.text()
    assert.equal(response.status, 200, `${target}: ${text}`)
    return (text.startsWith('{') ? JSON.parse(text) : text) as T
  }
}
