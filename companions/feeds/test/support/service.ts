import assert from 'node:assert/strict'

import type { Logger } from '@tsq/daemon'
import { DaemonProcess, scriptOf, TempFolder } from '@tsq/testing'

import { Feeds } from '../../src/feeds.ts'
import type { FeedsOptions } from '../../src/options.ts'

const NSQD = scriptOf('nsqd')

/** The feeds service with its own nsqd: tsq's, or the binary in `TSQ_NSQD`. */
export class TestService implements AsyncDisposable {
  readonly folder = new TempFolder('feeds')
  readonly #options: Partial<FeedsOptions>
  readonly #logger: Logger | undefined
  #nsqd: DaemonProcess | undefined
  #feeds: Feeds | undefined

  static async start(
    options: Partial<FeedsOptions> = {},
    logger?: Logger,
    nsqdFlags: readonly string[] = [],
  ): Promise<TestService> {
    const service = new TestService(options, logger)
    await service.#startNsqd(nsqdFlags)
    await service.startFeeds()
    return service
  }

  private constructor(options: Partial<FeedsOptions>, logger: Logger | undefined) {
    this.#logger = logger
    this.#options = options
  }

  get nsqd(): DaemonProcess {
    return this.#nsqd!
  }

  /** The base URL for Stream's clients. */
  get url(): string {
    return `http://${this.#feeds!.httpAddress}/api/`
  }

  get realtimeUrl(): string {
    return `http://${this.#feeds!.realtimeAddress}/faye`
  }

  /** @throws {AssertionError} with the response body, unless the request succeeds. */
  async send(method: string, what: string, body = {}): Promise<{ readonly id: string }> {
    const answer = await fetch(`${this.url}v1.0/${what}`, { method, body: JSON.stringify(body) })
    assert.ok(answer.ok, await answer.clone().text())
    return (await answer.json()) as { readonly id: string }
  }

  async #startNsqd(flags: readonly string[]): Promise<void> {
    const other = process.env['TSQ_NSQD']
    const program = other === undefined ? [process.execPath, NSQD] : [other]
    this.#nsqd = new DaemonProcess([
      ...program,
      '--tcp-address=127.0.0.1:0',
      '--http-address=127.0.0.1:0',
      `--data-path=${this.folder.path}`,
      ...flags,
    ])
    await this.#nsqd.listening()
  }

  async stopNsqd(): Promise<void> {
    await this.#nsqd?.stop()
  }

  async startFeeds(): Promise<void> {
    this.#feeds = await Feeds.start(
      {
        httpAddress: '127.0.0.1:0',
        nsqdTcpAddresses: [this.nsqd.tcpAddress],
        dataPath: this.folder.path,
        ...this.#options,
      },
      this.#logger,
    )
  }

  async stopFeeds(): Promise<void> {
    await this.#feeds?.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopFeeds()
    await this.#nsqd?.stop()
    this.folder[Symbol.dispose]()
  }
}
