// Writes dist/, which is what npm packs when tsq is installed from a git URL: the same files as in the tarball, and a
// launcher for each command. A script in the checkout's root imports it too, so every build keeps it current.

import { createHash } from 'node:crypto'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { PACKAGE_FOLDERS } from '../workspaces.ts'
import { writeLaunchers } from './launchers.ts'
import { BUNDLED_LIST, manifestOf, root } from './manifests.ts'
import { CONTRIB_FILES, layOutCommands } from './packages.ts'

const INPUTS = [
  'package.json',
  'README.md',
  'dist/.tsbuildinfo',
  'dist/static.from',
  'dist/static-feeds.from',
  ...CONTRIB_FILES,
]

/** `npx tsq` in a checkout runs a launcher too, and must get the current build instead of the bundle. */
function load(command: string): string {
  const checkout = `../../packages/tsq/bin/${command}.js`
  return `const isCheckout = require('fs').existsSync(__dirname + '/${checkout}')
import(isCheckout ? '${checkout}' : '../tsq/bin/${command}.js')`
}

/** A hash of the inputs. The compiler's and the web UIs' own build records stand for their sources. */
function fingerprint(): string {
  const files = ['.', 'scripts', ...PACKAGE_FOLDERS.values()]
    .flatMap((folder) => INPUTS.map((name) => path.join(root, folder, name)))
    .filter((file) => existsSync(file))
  const hash = createHash('sha256')
  for (const file of files) hash.update(readFileSync(file))
  return hash.digest('hex')
}

const stamp = path.join(root, 'dist/.from')
const current = fingerprint()
if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== current) {
  rmSync(path.join(root, 'dist'), { recursive: true, force: true })
  const bundled = await layOutCommands(path.join(root, 'dist/tsq'))
  writeFileSync(BUNDLED_LIST, JSON.stringify(bundled))
  writeLaunchers(path.join(root, 'dist/bin'), Object.keys(manifestOf('.')['bin'] as object), load)
  writeFileSync(stamp, current)
}
