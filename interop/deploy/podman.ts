// Podman for building images, with a store in the cache. It leaves no mount, cgroup or file anywhere else.

import { execFile, spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

import { ToolMissingError } from '../build.ts'
import { cacheFolder } from '../folders.ts'

export const imagesFolder = join(cacheFolder, 'images')

const LIMITS = { timeout: 20 * 60_000, maxBuffer: 64 << 20 }

/** The folders that podman writes to whatever its flags say. Each needs a tmpfs in a mount namespace. */
const SHARED_FOLDERS = ['/run', '/dev/shm', '/var/lib/containers']

/** @throws {ToolMissingError} unless this is root, and every command is installed. */
export function requireTools(...commands: readonly string[]): void {
  if (process.getuid?.() !== 0) throw new ToolMissingError('Containers need root.')
  const missing = commands.filter(
    (name) => spawnSync('sh', ['-c', 'command -v "$0"', name]).status !== 0,
  )
  if (missing.length > 0) {
    throw new ToolMissingError(`Not installed: ${missing.join(', ')}. See .ci/common.sh.`)
  }
}

/** Runs a shell script, which gets `args` as $1 and so on, in a mount namespace. Returns its output. */
export async function script(text: string, ...args: readonly string[]): Promise<string> {
  const command = ['--mount', 'bash', '-euo', 'pipefail', '-c', text, 'bash', ...args]
  try {
    return (await promisify(execFile)('unshare', command, LIMITS)).stdout
  } catch (cause) {
    const { stdout = '', stderr = '' } = cause as { stdout?: string; stderr?: string }
    throw new Error(`${args.join(' ')}\n${stdout.slice(-4000)}${stderr.slice(-4000)}`, { cause })
  }
}

/** Runs podman on the store of built images. Calls take turns, because each has its own /run and so its own locks. */
export function podman(...args: readonly string[]): Promise<string> {
  mkdirSync(imagesFolder, { recursive: true })
  // /etc/resolv.conf may be a link into /run.
  return script(
    `resolver=$(realpath /etc/resolv.conf) servers=$(cat /etc/resolv.conf)
    for folder in ${SHARED_FOLDERS.join(' ')}; do mount --mkdir -t tmpfs tmpfs $folder; done
    [[ -e $resolver ]] || install -D -m 644 <(echo "$servers") "$resolver"
    exec "$@"`,
    'flock',
    join(imagesFolder, 'lock'),
    'podman',
    `--root=${join(imagesFolder, 'store')}`,
    '--storage-driver=overlay',
    '--cgroup-manager=cgroupfs',
    '--events-backend=none',
    ...args,
  )
}
