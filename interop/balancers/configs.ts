// The load balancer configurations that users get, with a test's addresses and files in place of theirs.

import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'

import { TempFolder } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'

export interface BalancedNode {
  readonly httpAddress: string
  /** Required with TLS. */
  readonly httpsAddress?: string | undefined
}

/** Paths of PEM files. The nodes' certificates must be valid for `localhost`. */
export interface TlsFiles {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

const read = (name: string): string => readFileSync(path.join(repositoryFolder, name), 'utf8')
const portOf = (address: string): string => address.split(':').at(-1)!

export const composeHaproxy = (): string => read('deploy/compose/haproxy.cfg')

/** The `haproxy.cfg` of `tsq cluster init`. */
export async function generatedHaproxy(hosts: readonly string[]): Promise<string> {
  using folder = new TempFolder('cluster')
  writeFileSync(folder.at('tsq.tgz'), gzipSync(''))
  const tsq = path.join(repositoryFolder, 'packages/tsq/bin/tsq.js')
  const args = [tsq, 'cluster', 'init', '--package=tsq.tgz', '--disk=20GB', ...hosts]
  await promisify(execFile)(process.execPath, args, { cwd: folder.path })
  return readFileSync(folder.at('tsq-cluster/haproxy.cfg'), 'utf8')
}

/** The listener for HTTP consumers: with TLS that of `tsq cluster init`, and otherwise Compose's. */
export async function haproxyConfig(
  address: string,
  nodes: readonly BalancedNode[],
  tls?: TlsFiles,
): Promise<string> {
  const text = tls
    ? await generatedHaproxy(['192.0.2.1', '192.0.2.2', '192.0.2.3'])
    : composeHaproxy()
  const [defaults, ...listeners] = text.split(/^(?=listen )/m)
  // Unlike machines, these nodes differ in their ports, so the check reads each from the server's name.
  const servers = nodes.map(({ httpAddress, httpsAddress }, index) => {
    const target = tls ? httpsAddress! : httpAddress
    return `  server ${index}_${portOf(target)} ${target} port ${portOf(httpAddress)}\n`
  })
  const listener = listeners
    .find((one) => /^listen https?-consumers/.test(one))!
    .replace(/bind :\d+/, `bind ${address}`)
    .replace(/connect port \d+/, 'connect port srv_name,field(2,_)')
    .replace(/(?: {2}server .*\n)+/, servers.join(''))
  return `global\n  maxconn 400\n${defaults}${listener}`
}

/** The guide's configuration. Without TLS, it is changed as the guide says. */
export function nginxConfig(
  address: string,
  nodes: readonly BalancedNode[],
  tls?: TlsFiles,
): string {
  const [, printed] = /```nginx\n(.*?)```/s.exec(read('docs/reference/http-consumers.md'))!
  const targets = nodes.map((node) => (tls ? node.httpsAddress! : node.httpAddress))
  const addressed = printed!
    .replace('listen 4152', `listen ${address}`)
    .replaceAll(/(?: {2}server \S+:4152 (.*)\n)+/g, (_, options: string) =>
      targets.map((target) => `  server ${target} ${options}\n`).join(''),
    )
  const site = tls
    ? addressed
        .replace('/etc/nginx/mq.pem', tls.cert)
        .replace('/etc/nginx/mq.key', tls.key)
        .replace('/etc/nginx/ca.pem', tls.ca)
        .replace('mq.example.com', 'localhost')
    : addressed.replace(/ ssl;\n(?:.*\n){5}/, ';\n').replaceAll('https://tsq', 'http://tsq')
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  return `daemon off; master_process off; pid nginx.pid; error_log stderr warn; events {}
http {
access_log off; ${temporary.map((name) => `${name}_temp_path ${name};`).join(' ')}
${site}}
`
}
