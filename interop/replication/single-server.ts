import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'

import { TempFolder, until } from '@tsq/testing'

export interface SingleServer extends AsyncDisposable {
  /** `host:port` */
  readonly address: string
}

/** Starts one NATS server outside any cluster. `$STORE` in its configuration is a temporary folder. */
export async function startSingleServer(program: string, config: string): Promise<SingleServer> {
  const folder = new TempFolder('nats')
  writeFileSync(
    folder.at('nats.conf'),
    `listen: "127.0.0.1:-1"\n${config.replace('$STORE', JSON.stringify(folder.path))}`,
  )
  const child = spawn(program, ['--config', folder.at('nats.conf')], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const exited = once(child, 'exit')
  let log = ''
  child.stderr.on('data', (bytes: Buffer) => (log += bytes.toString()))
  await until('NATS is ready', () => log.includes('Server is ready') || child.exitCode !== null)
  const [, address] = /client connections on (\S+)/.exec(log) ?? []
  if (address === undefined) throw new Error(log)
  return {
    address,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await exited
      folder[Symbol.dispose]()
    },
  }
}
