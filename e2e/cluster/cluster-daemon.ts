import path from 'node:path'

import { DaemonProcess, findFreePort } from '@tsq/testing'

import type { Place } from './place.ts'

const BINARIES = path.resolve(import.meta.dirname, '../../../packages/tsq/bin')

export interface DaemonSpec {
  readonly kind: 'nsqd' | 'nsqlookupd'
  /** Such as `nsqd-1`. */
  readonly name: string
  readonly place: Place
  readonly flags: readonly string[]
}

/** A daemon of the cluster under test. It restarts on the same ports. */
export class ClusterDaemon {
  readonly name: string
  readonly place: Place
  readonly #spec: DaemonSpec
  #process: DaemonProcess | undefined
  #tcpPort = 0
  #httpPort = 0

  private constructor(spec: DaemonSpec) {
    this.#spec = spec
    this.name = spec.name
    this.place = spec.place
  }

  static async start(spec: DaemonSpec): Promise<ClusterDaemon> {
    const daemon = new ClusterDaemon(spec)
    await daemon.start()
    return daemon
  }

  get tcpPort(): number {
    return this.#tcpPort
  }

  get httpPort(): number {
    return this.#httpPort
  }

  get tcpAddress(): string {
    return `${this.place.host}:${this.tcpPort}`
  }

  get httpAddress(): string {
    return `${this.place.host}:${this.httpPort}`
  }

  /** Empty where there is no HTTPS. */
  get httpsAddress(): string {
    return this.#process?.httpsAddress ?? ''
  }

  get isRunning(): boolean {
    return this.#process?.isRunning ?? false
  }

  /** Its last lines on standard error. */
  get output(): string {
    return this.#process?.output ?? ''
  }

  /** Starts it and waits until it listens. */
  async start(): Promise<void> {
    this.#tcpPort ||= await findFreePort()
    this.#httpPort ||= await findFreePort()
    const { kind, place, flags } = this.#spec
    const command = place.commandFor([
      process.execPath,
      path.join(BINARIES, `${kind}.js`),
      `--tcp-address=${this.tcpAddress}`,
      `--http-address=${this.httpAddress}`,
      `--broadcast-address=${place.host}`,
      ...flags,
    ])
    const daemon = new DaemonProcess(command)
    await daemon.listening()
    this.#process = daemon
  }

  /** Suspends or resumes it. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#process?.signal(signal)
  }

  /** Ends it and waits until it is gone. */
  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    await this.#process?.end(signal)
  }
}
