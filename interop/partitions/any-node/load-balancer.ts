import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { findFreePort, type TempFolder, until } from '@tsq/testing'

const STREAM_MODULE = '/usr/lib/nginx/modules/ngx_stream_module.so'

export const NGINX_MISSING =
  !existsSync(STREAM_MODULE) &&
  'needs nginx with its stream module: apt-get install nginx libnginx-mod-stream'

/** nginx as a TCP load balancer. */
export async function startLoadBalancer(
  folder: TempFolder,
  servers: readonly string[],
): Promise<AsyncDisposable & { address: string }> {
  const address = `127.0.0.1:${await findFreePort()}`
  const upstream = `upstream nsqd { ${servers.map((server) => `server ${server};`).join(' ')} }`
  const config = `load_module ${STREAM_MODULE}; error_log stderr; events {}
    stream { ${upstream} server { listen ${address}; proxy_pass nsqd; } }
    daemon off; master_process off; pid nginx.pid;`
  writeFileSync(folder.at('nginx.conf'), config)
  const args = ['-p', folder.path + path.sep, '-c', 'nginx.conf', '-e', 'stderr']
  const nginx = spawn('nginx', args, { stdio: ['ignore', 'ignore', 'inherit'] })
  const exited = once(nginx, 'exit')
  await until('nginx listens', () => existsSync(folder.at('nginx.pid')))
  return {
    address,
    async [Symbol.asyncDispose]() {
      nginx.kill()
      await exited
    },
  }
}
