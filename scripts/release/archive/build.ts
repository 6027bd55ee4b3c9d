// Lays out and packs the archive. docs/dev/packaging.md#the-archive has the reasons.

import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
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

import {
  billOf,
  checksumLine,
  type Component,
  natsComponent,
  nodeComponent,
  npmComponent,
  writeChecksums,
} from '../bill.ts'
import { writeNotice } from '../bundle.ts'
import { type Bundled, BUNDLED_LIST, manifestOf, root } from '../manifests.ts'
import { copyDependencies } from './dependencies.ts'
import { pinnedNatsServer, pinnedNode } from './pinned.ts'
import { checkNatsServer, checkNode, requireSupported, versionsOfNode } from './programs.ts'

const BILL_FILE = 'licenses/tsq.cdx.json'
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

export interface Programs {
  /** By default the pinned one, as is nats-server. */
  readonly node?: string | undefined
  readonly natsServer?: string | undefined
}

/**
 * Packs the checkout's current bundle, with Node and nats-server.
 *
 * @returns the path of the archive. Its checksum and its bill of materials are beside it.
 */
export function buildArchive(output: string, programs: Programs = {}): string {
  const { platform, arch } = process
  if (platform !== 'linux' && platform !== 'darwin')
    throw new Error(`there is no archive for ${platform}; build it on Linux, as in WSL 2`)
  const name = `tsq-${manifestOf('.').version}-${platform}-${arch}`
  const work = mkdtempSync(path.join(tmpdir(), 'tsq-archive-'))
  try {
    const node = programs.node ?? pinnedNode(work)
    const versions = versionsOfNode(node)
    requireSupported(versions.node)
    const nodeLicence = checkNode(node)
    const natsServer = programs.natsServer ?? pinnedNatsServer(work)
    const nats = checkNatsServer(natsServer, OLDEST_NATS_SERVER)
    const copies = new Map([
      [NODE_FILE, node],
      [NATS_FILE, natsServer],
      ['LICENSE', path.join(root, 'LICENSE')],
      ['licenses/node.txt', nodeLicence],
      ['licenses/nats-server.txt', nats.licence],
      ['licenses/bundled.md', path.join(root, 'dist/tsq/THIRD-PARTY-LICENSES.md')],
    ])
    const folder = path.join(work, name)
    layOut(folder, copies, [nodeComponent(node, versions), natsComponent(natsServer, nats.version)])
    const file = path.join(output, `${name}.tar.gz`)
    mkdirSync(output, { recursive: true })
    writeFileSync(file, packArchive(folder))
    writeFileSync(`${file}.sha256`, checksumLine(file))
    copyFileSync(path.join(folder, BILL_FILE), path.join(output, `${name}.cdx.json`))
    writeChecksums(output)
    return file
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

function layOut(
  into: string,
  copies: ReadonlyMap<string, string>,
  programs: readonly Component[],
): void {
  const at = (file: string): string => path.join(into, file)
  for (const folder of ['bin', 'lib', 'licenses']) mkdirSync(at(folder), { recursive: true })
  for (const [file, source] of copies) copyFileSync(source, at(file))
  for (const command of Object.keys(manifestOf('.')['bin'] as object))
    writeFileSync(at(`bin/${command}`), launcher(command))
  const bundle = path.join(root, 'dist/tsq')
  cpSync(bundle, at('lib/tsq'), {
    recursive: true,
    filter: (file) => isNeeded(path.relative(bundle, file)),
  })
  const copied = copyDependencies(at('lib/tsq'))
  writeNotice(copied, at('licenses/dependencies.md'))
  const bundled = JSON.parse(readFileSync(BUNDLED_LIST, 'utf8')) as Bundled[]
  writeFileSync(at(BILL_FILE), billOf([...programs, ...[...bundled, ...copied].map(npmComponent)]))
  const files = readdirSync(into, { recursive: true, encoding: 'utf8' })
    .filter((file) => statSync(at(file)).isFile())
    .toSorted()
  const builtSeconds = Number(process.env['SOURCE_DATE_EPOCH']) || Math.floor(Date.now() / 1_000)
  const manifest: ArchiveManifest = { name: path.basename(into), builtSeconds, files }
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
