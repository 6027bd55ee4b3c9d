// Writes dist/, which is what npm packs when tsq is installed from a git URL: the same files as in the tarball, and a
// launcher for each command.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { manifestOf, root } from './manifests.ts'
import { layOutCommands } from './packages.ts'

/** `npx tsq` in a checkout runs a launcher too, and must get the current build instead of the bundle. */
function launcher(command: string): string {
  return `#!/usr/bin/env node
import { existsSync } from 'node:fs'

const checkout = new URL('../../packages/tsq/bin/${command}.js', import.meta.url)
await import(existsSync(checkout) ? checkout.href : '../tsq/bin/${command}.js')
`
}

rmSync(path.join(root, 'dist'), { recursive: true, force: true })
await layOutCommands(path.join(root, 'dist/tsq'))
mkdirSync(path.join(root, 'dist/bin'))
for (const [command, file] of Object.entries(manifestOf('.')['bin'] as Record<string, string>)) {
  writeFileSync(path.join(root, file), launcher(command), { mode: 0o755 })
}
