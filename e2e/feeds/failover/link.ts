import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type NetConnectOpts, type Socket } from 'node:net'

/** A proxy on loopback that can go silent, as a network does: nothing is closed, and nothing arrives. */
export class Link implements Disposable {
  readonly #server = createServer()
  readonly #sockets = new Set<Socket>()
  /** What is held back for each silent socket, in order. */
  readonly #held = new Map<Socket, (() => void)[]>()
  #isDown = false

  static async to(target: NetConnectOpts): Promise<Link> {
    const link = new Link()
    link.#server.on('connection', (near) => {
      const far = connect(target)
      link.#forward(near, far)
      link.#forward(far, near)
    })
    await once(link.#server.listen(0, '127.0.0.1'), 'listening')
    return link
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** Silences the open connections, as a firewall does that forgets them. New ones work. */
  silence(): void {
    for (const socket of this.#sockets) this.#held.set(socket, this.#held.get(socket) ?? [])
  }

  /** Silences new connections too. */
  cut(): void {
    this.#isDown = true
    this.silence()
  }

  /** Delivers everything that was held back, including writes that their sender has given up on. */
  heal(): void {
    this.#isDown = false
    const steps = [...this.#held.values()].flat()
    this.#held.clear()
    for (const step of steps) step()
  }

  [Symbol.dispose](): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #forward(from: Socket, to: Socket): void {
    this.#sockets.add(from.setNoDelay())
    if (this.#isDown) this.#held.set(from, [])
    const pass = (step: () => void): void => void (this.#held.get(from)?.push(step) ?? step())
    from.on('data', (bytes) => pass(() => to.write(bytes)))
    from.on('error', () => {})
    from.on('close', () => {
      this.#sockets.delete(from)
      pass(() => to.end())
    })
  }
}
