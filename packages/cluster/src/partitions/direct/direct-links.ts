import type { Peers } from '../peers/peers.ts'
import type { DirectPath, Responder } from '../peers/requests.ts'
import { encodeFrame, FrameReader } from './frames.ts'
import type { Wire, WireEvents } from './network.ts'
import { type LinkContext, OutgoingLink } from './outgoing-link.ts'

/** The response to a late copy of a request. It only frees the frame's id. */
const NO_RESPONSE = Buffer.alloc(0)

/** This node's direct connections. They last only while the other node announces itself, which takes access to NATS. */
export class DirectLinks implements DirectPath {
  readonly #context: LinkContext
  readonly #peers: Peers
  /** By node id. */
  readonly #outgoing = new Map<string, OutgoingLink>()
  /** By public key. */
  readonly #incoming = new Map<string, Wire>()

  constructor(context: LinkContext, peers: Peers) {
    this.#context = context
    this.#peers = peers
  }

  request(node: string, request: Buffer, isPing = false): Promise<Buffer> | undefined {
    let link = this.#outgoing.get(node)
    if (link === undefined) {
      const direct = this.#peers.find(node)?.direct
      if (direct?.address === undefined) return undefined
      this.#outgoing.set(node, (link = new OutgoingLink(this.#context, direct.address, direct.key)))
    }
    return link.request(request, isPing)
  }

  serve(respond: Responder): void {
    this.#context.network.listen({
      isKnown: (key) => this.#isKnown(key),
      onWire: (key, wire) => this.#accept(key, wire, respond),
    })
  }

  /** Closes the connections of nodes that have fallen silent. Must be called when a node has announced itself. */
  statusChanged(): void {
    for (const [node, link] of this.#outgoing) {
      if (this.#peers.find(node) !== undefined) continue
      link.close()
      this.#outgoing.delete(node)
    }
    for (const [key, wire] of this.#incoming) if (!this.#isKnown(key)) wire.close()
  }

  #isKnown(key: string): boolean {
    return this.#peers.others.some(({ direct }) => direct?.key === key)
  }

  #accept(key: string, wire: Wire, respond: Responder): WireEvents {
    this.#incoming.get(key)?.close()
    this.#incoming.set(key, wire)
    const frames = new FrameReader((id, request) => {
      const response = respond(request) ?? Promise.resolve(NO_RESPONSE)
      void response.then((body) => wire.write(encodeFrame(id, body)))
    })
    return {
      onBytes: (bytes) => {
        if (!frames.read(bytes)) wire.close()
      },
      onClose: () => {
        if (this.#incoming.get(key) === wire) this.#incoming.delete(key)
      },
    }
  }
}
