// Runs HAProxy or nginx in front of the HTTP API of some nodes, configured as for users.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'

import { commandMissing, findFreePort, TempFolder, until } from '@tsq/testing'

import { type BalancedNode, haproxyConfig, nginxConfig, type TlsFiles } from './configs.ts'

export const BALANCERS = ['haproxy', 'nginx'] as const
export type BalancerName = (typeof BALANCERS)[number]

export interface Balancer extends AsyncDisposable {
  /** As `host:port`. */
  readonly address: string
  readonly url: string
  readonly log: string
}

export const balancerMissing = (name: BalancerName) =>
  commandMissing(name, `apt-get install ${name}`)

/** Start the nodes first: HAProxy skips one that fails its first probe until it passes another. */
export async function startBalancer(
  name: BalancerName,
  nodes: readonly BalancedNode[],
  tls?: TlsFiles,
): Promise<Balancer> {
  const port = await findFreePort()
  const address = `127.0.0.1:${port}`
  const isNginx = name === 'nginx'
  const config = isNginx
    ? nginxConfig(address, nodes, tls)
    : await haproxyConfig(address, nodes, tls)
  const folder = new TempFolder(name)
  const file = folder.at('config')
  writeFileSync(file, config)
  const args = isNginx ? ['-p', folder.path, '-c', file, '-e', 'stderr'] : ['-db', '-f', file]
  const child = spawn(name, args, { stdio: ['ignore', 'ignore', 'pipe'] })
  const closed = new Promise((resolve) => child.once('close', resolve))
  const balancer = {
    address,
    url: `${tls ? 'https' : 'http'}://${address}`,
    log: '',
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await closed
      folder[Symbol.dispose]()
    },
  }
  child.stderr.setEncoding('utf8').on('data', (text: string) => (balancer.log += text))
  try {
    await once(child, 'spawn')
    await until(`${name} listens`, () => isListening(port), { timeoutMs: 30_000 })
  } catch (cause) {
    await balancer[Symbol.asyncDispose]()
    throw new Error(`${name} did not start: ${balancer.log}`, { cause })
  }
  return balancer
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
