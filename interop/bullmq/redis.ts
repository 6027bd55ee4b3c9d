import { spawn } from 'node:child_process'
import { once } from 'node:events'

import { findFreePort, until } from '@tsq/testing'

export interface Redis extends AsyncDisposable {
  readonly connection: { readonly host: string; readonly port: number; readonly password: string }
}

/** Starts a Redis that stores nothing on disk. */
export async function startRedis(): Promise<Redis> {
  const connection = { host: '127.0.0.1', port: await findFreePort(), password: 'secret' }
  const { host, port, password } = connection
  const child = spawn('redis-server', [
    '--bind',
    host,
    '--port',
    String(port),
    '--requirepass',
    password,
    '--save',
    '',
  ])
  const exited = once(child, 'exit')
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await exited
  }
  let log = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => (log += String(chunk)))
  try {
    await until('Redis is ready', () => log.includes('Ready to accept connections'))
  } catch (cause) {
    await stop()
    throw new Error(`Redis has not started: ${log}`, { cause })
  }
  return { connection, [Symbol.asyncDispose]: stop }
}
