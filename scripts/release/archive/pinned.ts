// The Node and the nats-server that the archive gets unless others are supplied. Both are verified against checksums in the repository.

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, readFileSync } from 'node:fs'
import path from 'node:path'

import { root } from '../manifests.ts'

const NODE_VERSION = '26.15.1'
/** The SHA-256 of each platform's .tar.gz, from the signed SHASUMS256.txt of that release. */
const NODE_CHECKSUMS: Readonly<Record<string, string>> = {
  'linux-x64': '1866b4e5a0116e006cdffd40c32980429760613406df18fa5e8900efd0a662cd',
  'linux-arm64': '445cbe20f8dd106dabd470c81bcb0f7758684dac81dc2b68dffcb8af6de927b5',
  'darwin-arm64': '61736b6519adcc3142aba5a7cffe0763cd750f96b58a27ea4c95f109d9fe6515',
  'darwin-x64': 'e03baed9ebdf74d98987bff133984d3546458ace517fe6669c6e995ff0c61a32',
}
/** Its go.mod and go.sum pin the server that the tests run against. */
const NATS_FOLDER = path.join(root, 'interop/nats-server')
const NATS_MODULE = 'github.com/nats-io/nats-server/v2'
/** As for the tests, so that both share Go's cache. */
const GO_FLAGS = ['-trimpath', '-buildvcs=false', '-gcflags=all=-dwarf=false', '-ldflags=-w']
const TIMEOUT_MS = 15 * 60_000

/** Downloads it from nodejs.org, and unpacks it in the folder `work`. Returns the binary. */
export function pinnedNode(work: string): string {
  const platform = `${process.platform}-${process.arch}`
  const checksum = NODE_CHECKSUMS[platform]
  if (checksum === undefined)
    throw new Error(`no Node is pinned for ${platform}; supply one with --node`)
  const url = `https://nodejs.org/dist/v${NODE_VERSION}/node-v${NODE_VERSION}-${platform}.tar.gz`
  return downloadNode(url, checksum, work)
}

/** Uses curl, which follows the proxy variables. @throws before it unpacks anything, unless the download has this SHA-256. */
export function downloadNode(url: string, checksum: string, work: string): string {
  const file = path.posix.basename(url)
  const flags = ['--fail', '--silent', '--show-error', '--location', '--connect-timeout', '30']
  run('curl', [...flags, '--output', file, url], work, '--node')
  const found = createHash('sha256')
    .update(readFileSync(path.join(work, file)))
    .digest('hex')
  if (found !== checksum)
    throw new Error(`${file} has the checksum ${found}, not the pinned ${checksum}`)
  const top = path.basename(file, '.tar.gz')
  run('tar', ['-xzf', file, `${top}/bin/node`, `${top}/LICENSE`], work, '--node')
  return path.join(work, top, 'bin/node')
}

/** Builds it in the folder `work`. Go verifies every module against go.sum. Returns the binary, which has its licence beside it. */
export function pinnedNatsServer(work: string): string {
  const program = path.join(work, 'nats/nats-server')
  go('build', ...GO_FLAGS, '-o', program, NATS_MODULE)
  // Go checks a module only when it downloads it, and not when it takes one from its cache.
  go('mod', 'verify')
  const source = go('list', '-m', '-f', '{{.Dir}}', NATS_MODULE)
  copyFileSync(path.join(source, 'LICENSE'), path.join(work, 'nats/LICENSE'))
  return program
}

function go(...args: readonly string[]): string {
  return run('go', args, NATS_FOLDER, '--nats-server')
}

function run(program: string, args: readonly string[], cwd: string, flag: string): string {
  const env = { ...process.env, GOFLAGS: '-mod=readonly', CGO_ENABLED: '0' }
  try {
    const options = { cwd, env, encoding: 'utf8', stdio: 'pipe', timeout: TIMEOUT_MS } as const
    return execFileSync(program, args, options).trim()
  } catch (cause) {
    const isMissing = (cause as NodeJS.ErrnoException).code === 'ENOENT'
    const reason = isMissing ? `${program} is not installed` : (cause as Error).message.trim()
    throw new Error(`${reason}\nTo do without it, supply the program with ${flag}`, { cause })
  }
}
