// Builds the web UIs, unless they are up to date.

import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

interface Page {
  /** The folder with its `vite.config.ts`. */
  readonly folder: string
  readonly built: string
  /** Other folders that are bundled into it. */
  readonly uses: readonly string[]
}

const SHARED = ['packages/ui/src', 'packages/ui/public', 'packages/protocol/src']
const PAGES: readonly Page[] = [
  {
    folder: 'packages/nsqadmin/ui',
    built: 'packages/nsqadmin/dist/static',
    uses: [...SHARED, 'packages/daemon/src/json'],
  },
  {
    folder: 'companions/feeds/ui',
    built: 'companions/feeds/dist/static-feeds',
    uses: [...SHARED, 'companions/feeds/src', 'companions/expression/src'],
  },
]
const root = path.resolve(import.meta.dirname, '../..')

/** A hash of all inputs of a web UI, including the lockfile. */
function fingerprint({ folder, uses }: Page): string {
  const hash = createHash('sha256')
  const files = [folder, ...uses]
    .map((one) => path.join(root, one))
    .flatMap((one) => readdirSync(one, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name))
    .filter((file) => !file.startsWith(path.join(root, folder, 'test')))
    .toSorted()
  for (const file of [...files, path.join(root, 'package-lock.json')]) {
    hash.update(`${path.relative(root, file)}\0`).update(readFileSync(file))
  }
  return hash.digest('hex')
}

for (const page of PAGES) {
  const stamp = path.join(root, `${page.built}.from`)
  const isBuilt = existsSync(path.join(root, page.built, 'index.html')) && existsSync(stamp)
  const now = fingerprint(page)
  if (isBuilt && readFileSync(stamp, 'utf8') === now) continue
  const { build } = await import('vite')
  await build({ configFile: path.join(root, page.folder, 'vite.config.ts'), logLevel: 'warn' })
  writeFileSync(stamp, now)
}
