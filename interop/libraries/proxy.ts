// An HTTP proxy in front of one nsqd, which fails as a load balancer or a network can.

import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'

/** A number is a status with an HTML page. With `cut`, nsqd gets the request and the client no response. */
export type Fault = number | 'silent' | 'cut' | undefined

export class FaultyProxy implements Disposable {
  faultFor: (path: string, socket: Socket) => Fault | Promise<Fault> = () => undefined
  /** The paths of all requests so far. */
  readonly paths: string[] = []
  readonly #server = createServer((given, reply) => void this.#serve(given, reply))
  readonly #target: string

  static async start(target: string): Promise<FaultyProxy> {
    const proxy = new FaultyProxy(target)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  private constructor(target: string) {
    this.#target = target
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** Applies each list's faults to the next requests for its path. */
  fail(faults: Readonly<Record<string, Fault[]>>): void {
    this.faultFor = (path) => faults[path]?.shift()
  }

  count(path: string): number {
    return this.paths.filter((one) => one === path).length
  }

  async #serve(given: IncomingMessage, reply: ServerResponse): Promise<void> {
    const { method, url, headers, socket } = given
    const path = url!.split('?')[0]!
    this.paths.push(path)
    const fault = await this.faultFor(path, socket)
    if (fault === 'silent') return
    if (typeof fault === 'number') {
      reply.writeHead(fault).end('<html>refused</html>')
      return
    }
    const passed = request(this.#target + url, { method, headers }, (response) => {
      if (fault === 'cut') reply.destroy()
      else response.pipe(reply.writeHead(response.statusCode!, response.headers))
    })
    reply.on('close', () => reply.writableFinished || passed.destroy())
    given.pipe(passed.on('error', () => reply.destroy()))
  }

  [Symbol.dispose](): void {
    this.#server.close().closeAllConnections()
  }
}
