import { createSocket, type RemoteInfo } from 'node:dgram'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'

import { ROUTER } from './network.ts'
import { run } from './run.ts'

const HEADER_BYTES = 12
const TYPE_A = 1
const [NO_ERROR, SERVER_FAILURE, NO_SUCH_NAME] = [0, 2, 3]
/** A pointer to the question's name, type A, class IN, a time to live of 0, and four bytes. */
const ANSWER = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4]

export interface NameFault {
  readonly delayMs: number
  /** Only this name is delayed, and its lookups then fail. */
  readonly failing?: string
}

/** The DNS server of every process in the sandbox. */
export class NameServer {
  fault: NameFault | undefined
  readonly #addresses: ReadonlyMap<string, string>
  readonly #socket = createSocket('udp4', (query, from) => this.#respond(query, from))

  static async start(addresses: ReadonlyMap<string, string>): Promise<NameServer> {
    const server = new NameServer(addresses)
    await once(server.#socket.bind(53, ROUTER), 'listening')
    writeFileSync('resolv.conf', `nameserver ${ROUTER}\n`)
    await run('mount', '--bind', 'resolv.conf', '/etc/resolv.conf')
    return server
  }

  private constructor(addresses: ReadonlyMap<string, string>) {
    this.#addresses = addresses
  }

  #respond(query: Buffer, from: RemoteInfo): void {
    const labels: string[] = []
    let at = HEADER_BYTES
    for (let length = query[at++]!; length > 0; length = query[at++]!) {
      labels.push(query.toString('latin1', at, (at += length)))
    }
    const name = labels.join('.').toLowerCase()
    const address = this.#addresses.get(name)
    const { delayMs = 0, failing } = this.fault ?? {}
    const code = name === failing ? SERVER_FAILURE : address === undefined ? NO_SUCH_NAME : NO_ERROR
    const hasAnswer = code === NO_ERROR && query.readUInt16BE(at) === TYPE_A
    const response = Buffer.concat([
      query.subarray(0, 2),
      Buffer.from([0x81, 0x80 | code, 0, 1, 0, Number(hasAnswer), 0, 0, 0, 0]),
      query.subarray(HEADER_BYTES, at + 4),
      Buffer.from(hasAnswer ? [...ANSWER, ...address!.split('.').map(Number)] : []),
    ])
    const isDelayed = failing === undefined || name === failing
    setTimeout(() => this.#socket.send(response, from.port, from.address), isDelayed ? delayMs : 0)
  }
}
