// The type declarations of the bundled package: those of its entry points and of everything they import from the workspace.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import path from 'node:path'
import { fileURLToPath } from 'node:url'

import { ENTRY_POINTS, PEERS, root } from './manifests.ts'

/** The specifier of an import or export statement, or of an `import()` type. Examples in comments do not match. */
const SPECIFIER = /(?<=(?:^(?:import|export) .*from |^[^*\n]*\bimport\()['"])[^'"]+/gm

/** Copies the declarations into a build's folder, with relative paths in place of workspace names. */
export function copyDeclarations(into: string): void {
  const targetOf = (file: string): string => {
    const [_group, name = '', _dist, _src, ...rest] = path.relative(root, file).split(path.sep)
    return path.join(into, name === 'tsq' ? 'src' : `types/${name}`, ...rest)
  }
  const files = new Set(
    ENTRY_POINTS.map((name) => path.join(root, `packages/tsq/dist/src/${name}.d.ts`)),
  )
  for (const file of files) {
    const folder = path.dirname(targetOf(file))
    const text = readFileSync(file, 'utf8').replaceAll(SPECIFIER, (specifier) => {
      if (isBuiltin(specifier) || PEERS.includes(specifier)) return specifier
      const imported = resolve(specifier, file).replace(/\.[jt]s$/, '.d.ts')
      files.add(imported)
      const relative = path.relative(folder, targetOf(imported)).replaceAll(path.sep, '/')
      return `./${relative.replace(/\.d\.ts$/, '.js')}`
    })
    mkdirSync(folder, { recursive: true })
    writeFileSync(targetOf(file), text)
  }
}

function resolve(specifier: string, importer: string): string {
  if (specifier.startsWith('.')) return path.resolve(path.dirname(importer), specifier)
  if (specifier.startsWith('@tsq/')) return fileURLToPath(import.meta.resolve(specifier))
  throw new Error(`${importer} exposes types of ${specifier}, which users do not install`)
}
