// Tests the TCP address that discovery gives to consumers, where messages wait and none has arrived.

import { once } from 'node:events'
import { connect } from 'node:net'

import { type Finding, notChecked } from './findings/finding.ts'
import type { NodeReport } from './findings/report.ts'
import { httpAddressOf, type NodeInfo, tcpAddressOf } from './node-info.ts'

/** A failure is no error, since a firewall may admit consumers and not this machine. */
export async function advertisedPortFindings(
  nodes: readonly NodeReport[],
  listed: readonly NodeInfo[],
  timeoutMs: number,
): Promise<Finding[]> {
  const tests = nodes.filter(awaitsConsumers).map(async ({ address }): Promise<Finding[]> => {
    const entry = listed.find((one) => httpAddressOf(one) === address)
    if (entry === undefined) return []
    try {
      await tryPort(entry, timeoutMs)
      return []
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException
      const cause = code === 'ABORT_ERR' ? 'no answer' : (code ?? message)
      const why = `Discovery sends them to ${tcpAddressOf(entry)}, to which this machine cannot connect (${cause}). That address comes from --broadcast-address and --broadcast-tcp-port.`
      return [notChecked(`whether consumers can reach ${address}`, why)]
    }
  })
  return (await Promise.all(tests)).flat()
}

function awaitsConsumers({ topics }: NodeReport): boolean {
  return [...topics.values()].some(
    ({ depth, channels }) =>
      channels.every(({ consumers }) => consumers === 0) &&
      (depth > 0 || channels.some(({ pending }) => pending > 0)),
  )
}

async function tryPort(node: NodeInfo, timeoutMs: number): Promise<void> {
  const socket = connect({ host: node.broadcast_address, port: node.tcp_port })
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(timeoutMs) })
  } finally {
    socket.destroy()
  }
}
