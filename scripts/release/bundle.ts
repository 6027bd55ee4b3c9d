// Bundles the released package `tsq`: all commands with everything they load, in a few files. They start faster
// than from a hundred files, and little is installed beside them. docs/dev/adr/0005-bundled-releases.md says why.

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { build } from 'vite'

import { type Bundled, INSTALLED } from './manifests.ts'
import { copyLevelAddon, nativeAddons } from './native-addons.ts'

const LICENSES = 'licenses.json'

/** Writes `bin/` and the code under `dist/` of the package into a folder. Returns the packages of others in them. */
export async function bundle(packageFolder: string, into: string): Promise<Bundled[]> {
  const manifest = readFileSync(path.join(packageFolder, 'package.json'), 'utf8')
  const { bin } = JSON.parse(manifest) as { readonly bin: Readonly<Record<string, string>> }
  await build({
    configFile: false,
    root: packageFolder,
    publicDir: false,
    logLevel: 'warn',
    plugins: [nativeAddons()],
    ssr: { noExternal: true, external: INSTALLED },
    build: {
      ssr: true,
      outDir: into,
      emptyOutDir: false,
      target: 'node20',
      // Names are kept for readable stack traces.
      minify: false,
      license: { fileName: LICENSES },
      rolldownOptions: {
        input: { ...bin, index: 'dist/src/index.js' },
        output: {
          entryFileNames: ({ name }) => `${name === 'index' ? 'dist/src' : 'bin'}/${name}.js`,
          chunkFileNames: 'dist/lib/[name]-[hash].js',
        },
      },
    },
  })
  return [...takeLicenses(into), ...copyLevelAddon(into)]
}

/** Reads the licence list that Vite wrote beside the bundle, and removes it. */
export function takeLicenses(folder: string): Bundled[] {
  const file = path.join(folder, LICENSES)
  const bundled = JSON.parse(readFileSync(file, 'utf8')) as Bundled[]
  rmSync(file)
  return bundled
}

/** Writes the names and licence texts that the licences of bundled packages require. */
export function writeNotice(bundled: readonly Bundled[], file: string): void {
  const parts = bundled.map(
    ({ name, version, identifier, text }) => `## ${name} ${version} (${identifier})\n\n${text}\n`,
  )
  writeFileSync(file, `# Code of others in this package\n\n${parts.join('\n')}`)
}
