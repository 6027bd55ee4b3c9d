// A node that is the whole cluster is asked at the address at which it has listed itself. The address that it
// advertises may mean nothing here, as outside its container or at the near end of a tunnel. That address remains its
// name in results.

import { httpAddressOf, registeredNodesIn } from '../node-info.ts'
import type { Json } from '../shapes.ts'

export class LoneNodes {
  /** By the address that each advertises. It has at most one entry for each address that the caller has given. */
  readonly #reached = new Map<string, string>()

  /** Takes note of the response of `/nodes` or `/lookup`. @throws {ShapeError} */
  note(source: string, listing: Json): void {
    const isLone = listing['lone'] === true
    const node = isLone ? registeredNodesIn(listing, source).nodes[0] : undefined
    // `/lookup` omits a node that lacks the topic.
    if (isLone && node === undefined) return
    for (const [name, address] of this.#reached) if (address === source) this.#reached.delete(name)
    if (node !== undefined) this.#reached.set(httpAddressOf(node), source)
  }

  /** Where to send a request for this address. */
  reachedAt(address: string): string {
    return this.#reached.get(address) ?? address
  }
}
