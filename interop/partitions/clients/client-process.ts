// Drives one client library through a small program. Retries and bookkeeping stay in load.ts, the same for all three.
//
// arguments => topic channel address ["--defaults"] ["--nsqd"] ["--login"]
// stdin     => "publish" token nsqd-address body | "finish" token | "fail" token
// stdout    => "ready" | "ok" token | "failed" token reason | "message" token nsqd-address message-id body
//
// With --defaults, no option of the library is set. The address is an nsqlookupd's, or with --nsqd a TCP address.
// go-nsq and pynsq also take several addresses with commas, and --login: TLS and the secret from the
// folder `app` in the working directory, as in the guide for machines.

import { createInterface } from 'node:readline'
import { LoggedProcess } from './logged-process.ts'

export interface Delivery {
  /** `-` if the library does not say. */
  readonly node: string
  readonly messageId: string
  readonly body: string
  readonly finish: () => void
  /** Responds as the library does when a handler fails. */
  readonly fail: () => void
}

export class ClientProcess {
  readonly name: string
  readonly process: LoggedProcess
  isReady = false
  readonly #onDelivery: (delivery: Delivery) => void
  readonly #pending = new Map<string, (failure: string | undefined) => void>()
  #publishes = 0

  constructor(
    name: string,
    command: readonly string[],
    logFile: string,
    onDelivery: (delivery: Delivery) => void,
  ) {
    this.name = name
    this.#onDelivery = onDelivery
    this.process = new LoggedProcess(command, logFile)
    const { stdin, stdout } = this.process.child
    // A client that has crashed is reported through `process`.
    stdin!.on('error', () => {})
    createInterface({ input: stdout! }).on('line', (line) => this.#read(line))
  }

  /**
   * Resolves with the reason for a failure, or undefined for `OK`. It has no timeout.
   *
   * @param body without white space.
   */
  publish(address: string, body: string): Promise<string | undefined> {
    const token = String(++this.#publishes)
    this.#write(`publish ${token} ${address} ${body}`)
    return new Promise((resolve) => this.#pending.set(token, resolve))
  }

  #write(line: string): void {
    this.process.child.stdin!.write(`${line}\n`)
  }

  #read(line: string): void {
    const [word, token = '', ...rest] = line.split(' ')
    if (word === 'ready') {
      this.isReady = true
    } else if (word === 'message') {
      const [node = '', messageId = '', body = ''] = rest
      const finish = (): void => this.#write(`finish ${token}`)
      const fail = (): void => this.#write(`fail ${token}`)
      this.#onDelivery({ node, messageId, body, finish, fail })
    } else {
      this.#pending.get(token)?.(word === 'ok' ? undefined : rest.join(' '))
      this.#pending.delete(token)
    }
  }
}
