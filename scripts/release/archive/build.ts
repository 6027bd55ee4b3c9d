// Lays out and packs the archive. docs/dev/packaging.md#the-archive has the reasons.

import { createHash } from 'node:crypto'
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'

import {
  type ArchiveManifest,
  MANIFEST_FILE,
  NATS_FILE,
  NODE_FILE,
  OLDEST_NATS_SERVER,
  packArchive,
} from 'tsq/archive'

import { writeNotice } from '../bundle.ts'
import { manifestOf, root } from '../manifests.ts'
import { copyDependencies } from './dependencies.ts'
import { checkNatsServer, checkNode } from './programs.ts'

/** Only applications that import the package need these. */
const LIBRARY_ONLY = /^dist\/(?:cjs|types)$|\.d\.ts$/

/** `cd -P` resolves a link to `bin/`, which Node would drop together with the `..` after it. */
export function launcher(command: string): string {
  return `#!/bin/sh
case $0 in /*) file=$0 ;; *) file=./$0 ;; esac
[ ! -L "$file" ] || file=$(readlink -f "$file") || exit
lib=$(cd -P "\${file%/*}/../lib" && pwd) || exit
exec "$lib/node" "$lib/tsq/bin/${command}.js" "$@"
`
}

/**
 * Packs the checkout's current bundle, with the Node that is running.
 *
 * @returns the path of the archive. Its checksum is beside it.
 */
export function buildArchive(output: string, natsServer?: string): string {
  const { platform, arch, execPath } = process
  if (platform !== 'linux' && platform !== 'darwin')
    throw new Error(`there is no archive for ${platform}; build it on Linux, as in WSL 2`)
  const copies = new Map([
    [NODE_FILE, execPath],
    ['licenses/node.txt', checkNode(execPath)],
    ['LICENSE', path.join(root, 'LICENSE')],
    ['licenses/bundled.md', path.join(root, 'dist/tsq/THIRD-PARTY-LICENSES.md')],
  ])
  if (natsServer !== undefined) {
    copies.set('licenses/nats-server.txt', checkNatsServer(natsServer, OLDEST_NATS_SERVER))
    copies.set(NATS_FILE, natsServer)
  }
  const name = `tsq-${manifestOf('.').version}-${platform}-${arch}`
  const work = mkdtempSync(path.join(tmpdir(), 'tsq-archive-'))
  try {
    layOut(work, name, copies)
    const archive = packArchive(work)
    const file = path.join(output, `${name}.tar.gz`)
    mkdirSync(output, { recursive: true })
    writeFileSync(file, archive)
    const checksum = createHash('sha256').update(archive).digest('hex')
    writeFileSync(`${file}.sha256`, `${checksum}  ${path.basename(file)}\n`)
    return file
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

function layOut(into: string, name: string, copies: ReadonlyMap<string, string>): void {
  const at = (file: string): string => path.join(into, file)
  for (const folder of ['bin', 'lib', 'licenses']) mkdirSync(at(folder))
  for (const [file, source] of copies) copyFileSync(source, at(file))
  for (const command of Object.keys(manifestOf('.')['bin'] as object))
    writeFileSync(at(`bin/${command}`), launcher(command))
  const bundle = path.join(root, 'dist/tsq')
  cpSync(bundle, at('lib/tsq'), {
    recursive: true,
    filter: (file) => isNeeded(path.relative(bundle, file)),
  })
  writeNotice(copyDependencies(at('lib/tsq')), at('licenses/dependencies.md'))
  const files = readdirSync(into, { recursive: true, encoding: 'utf8' })
    .filter((file) => statSync(at(file)).isFile())
    .toSorted()
  const manifest: ArchiveManifest = { name, files }
  writeFileSync(at(MANIFEST_FILE), `${JSON.stringify(manifest, undefined, 2)}\n`)
}

function isNeeded(file: string): boolean {
  // LevelDB's addons are in folders such as linux-x64 and darwin-x64+arm64.
  const [, platform, archs] = /^dist\/lib\/prebuilds\/(\w+)-([\w+]+)/.exec(file) ?? []
  if (archs === undefined) return !LIBRARY_ONLY.test(file)
  return (
    platform === process.platform &&
    archs.split('+').includes(process.arch) &&
    !file.includes('musl')
  )
}
