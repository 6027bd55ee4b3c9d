import { readAs, type Shape } from '../../responses/fields.ts'
import { CANCELLED, COUNTS, MESSAGE_STATUS, PROMOTED } from '../../responses/messages.ts'
import type { Answers, Bodies, Members } from '../../search/index.ts'
import { incompleteLists, isRefused, nodesAway } from '../departed.ts'
import type { Operation } from '../operation.ts'
import { describeFailures, type Params } from '../transport.ts'

const SHAPES: { readonly [R in keyof Bodies]: Shape<Bodies[R]> } = {
  'GET /message': MESSAGE_STATUS,
  'POST /message/cancel': CANCELLED,
  'POST /message/promote': PROMOTED,
  'GET /channel/counts': COUNTS,
}

/** Says which parts of a topic none of the asked nodes has served. It is called after their answers. */
export type Coverage = () => Promise<readonly string[]>

/** The nodes that an operation asks over HTTP. The operation records those that fail. */
export class HttpMembers implements Members {
  readonly hasUniqueIds = false
  readonly addresses: readonly string[]
  readonly coverage: Coverage
  readonly #operation: Operation
  #ignoresDeparted = false

  constructor(operation: Operation, addresses: readonly string[], coverage: Coverage) {
    this.#operation = operation
    this.addresses = addresses
    this.coverage = coverage
    operation.absentCodes.add('MESSAGE_NOT_FOUND')
  }

  async ask<R extends keyof Bodies>(
    route: R,
    params: Params,
    nodes = this.addresses,
  ): Promise<Answers<Bodies[R]>> {
    const operation = this.#operation
    const [method, path] = route.split(' ') as ['GET' | 'POST', string]
    const replies = await operation.each(nodes, async (node) => {
      const json = await operation.transport.request(node, { method, path, params })
      return { node: operation.holderOf(json, node), body: readAs(SHAPES[route], json) }
    })
    const gaps = async (): Promise<string[]> => {
      if (isRefused(operation.result(replies))) return [...(await this.gaps())]
      const away = this.#ignoresDeparted
        ? incompleteLists(operation)
        : await nodesAway(operation, params['topic'])
      return [...(await this.gaps()), ...away.map((one) => describeFailures([one]))]
    }
    return { replies, gaps }
  }

  /** What the answers so far do not cover, apart from the nodes that have left discovery. */
  async gaps(): Promise<readonly string[]> {
    const { failed } = this.#operation
    // A node that has failed is reason enough, and asking it again could take another timeout.
    return failed.length > 0 ? [describeFailures(failed)] : this.coverage()
  }

  /** The same members, for a call that goes on without the nodes that have left discovery. */
  ignoringDeparted(): HttpMembers {
    const members = this.only(this.addresses)
    members.#ignoresDeparted = true
    return members
  }

  /** Narrows the search, once the other nodes are known not to matter. */
  only(addresses: readonly string[]): HttpMembers {
    return new HttpMembers(this.#operation, addresses, this.coverage)
  }
}
