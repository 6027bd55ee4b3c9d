// Tests the ports of the other nodes.

import { MAX_TESTED, type NodeLink } from '@tsq/admin/stats'

import { testName, testPort } from './port.ts'

/** Exceeds a jumbo frame. */
export const LARGE_BYTES = 16 * 1024

export interface OtherNode {
  /** Its HTTP address. */
  readonly address: string
  /** Undefined unless this node may need it. */
  readonly tcpAddress?: string | undefined
}

const HTTP_REQUESTS = [Buffer.from('GET /live HTTP/1.0\r\n\r\n')]
/** IDENTIFY needs neither TLS nor a login, and its JSON can be padded. */
const TCP_REQUESTS = [identify('  V2', 0), identify('', LARGE_BYTES)]

function identify(prefix: string, bytes: number): Buffer {
  const body = Buffer.from('{"client_id":"diagnosis"}'.padEnd(bytes))
  const size = Buffer.alloc(4)
  size.writeUInt32BE(body.length)
  return Buffer.concat([Buffer.from(`${prefix}IDENTIFY\n`), size, body])
}

export function testNodes(nodes: readonly OtherNode[]): Promise<NodeLink[]> {
  return Promise.all(
    nodes
      .slice(0, MAX_TESTED.nodes)
      .flatMap(({ address: node, tcpAddress = '' }) => [
        ...testAddress(node, node, HTTP_REQUESTS),
        ...testAddress(node, tcpAddress, TCP_REQUESTS),
      ]),
  )
}

/** Empty for a node without that port. */
function testAddress(node: string, address: string, requests: Buffer[]): Promise<NodeLink>[] {
  const [, host, digits] = /^\[?(.+?)\]?:(\d+)$/.exec(address) ?? []
  const port = Number(digits)
  if (host === undefined || port === 0 || port > 0xffff) return []
  const tests = Promise.all([testPort(host, port, requests), testName(host)])
  return [tests.then(([outcome, name]) => ({ node, address, ...outcome, ...name }))]
}
