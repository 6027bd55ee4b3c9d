// Bundles the released package `tsq`: all commands with everything they load, in a few files. They start faster
// than from a hundred files, and little is installed beside them. docs/dev/adr/0005-bundled-releases.md says why.

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { build } from 'vite'

/**
 * What npm installs beside the bundle: native code, of which it chooses the right one for each platform, and the client of
 * NATS, which only nodes with `--replicate-to` load.
 */
export const INSTALLED = ['@nats-io/transport-node', '@node-rs/crc32', 'snappy']

/** What users install themselves, because few need it: the stores of feeds. */
export const LEFT_OUT = ['classic-level', 'pg']

/** A package of someone else that is bundled in ours. */
export interface Bundled {
  readonly name: string
  readonly version: string
  readonly identifier: string
  readonly text: string
}

/** Loaded by the package's index when a program opens a broker. */
const EMBEDDED = 'open-broker'
const LICENSES = 'licenses.json'

/** Writes `bin/` and `dist/lib/` of the package into a folder. Returns the packages of others in them. */
export async function bundle(packageFolder: string, into: string): Promise<Bundled[]> {
  const manifest = readFileSync(path.join(packageFolder, 'package.json'), 'utf8')
  const { bin } = JSON.parse(manifest) as { readonly bin: Readonly<Record<string, string>> }
  await build({
    configFile: false,
    root: packageFolder,
    publicDir: false,
    logLevel: 'warn',
    ssr: { noExternal: true, external: [...INSTALLED, ...LEFT_OUT] },
    build: {
      ssr: true,
      outDir: into,
      emptyOutDir: false,
      target: 'node20',
      // Names are kept for readable stack traces.
      minify: false,
      license: { fileName: LICENSES },
      rolldownOptions: {
        input: { ...bin, [EMBEDDED]: `dist/src/${EMBEDDED}.js` },
        output: {
          entryFileNames: ({ name }) => `${name === EMBEDDED ? 'dist/src' : 'bin'}/${name}.js`,
          chunkFileNames: 'dist/lib/[name]-[hash].js',
        },
      },
    },
  })
  return takeLicenses(into)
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
