// Bundles the released package `tsq`: all commands with everything they load, in a few files. They start faster
// than from a hundred files, and little is installed beside them. docs/dev/packaging.md#the-bundle says why.

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { build, type Rolldown } from 'vite'

import { bannerNames } from './banner-names.ts'
import { writeLaunchers } from './launchers.ts'
import { type Bundled, ENTRY_POINTS, INSTALLED, PEERS } from './manifests.ts'
import { copyLevelAddon, nativeAddons } from './native-addons.ts'

const LICENSES = 'licenses.json'

/** Writes `bin/` and the code under `dist/` of the package into a folder. Returns the packages of others in them. */
export async function bundle(packageFolder: string, into: string): Promise<Bundled[]> {
  const manifest = readFileSync(path.join(packageFolder, 'package.json'), 'utf8')
  const { bin } = JSON.parse(manifest) as { readonly bin: Readonly<Record<string, string>> }
  const libraries = Object.fromEntries(ENTRY_POINTS.map((name) => [name, `dist/src/${name}.js`]))
  // Jest cannot load ES modules by default. Node itself never uses this copy.
  await buildInto(into, packageFolder, {
    input: libraries,
    checks: { ineffectiveDynamicImport: false },
    output: {
      format: 'cjs',
      exports: 'named',
      esModule: true,
      dynamicImportInCjs: false,
      entryFileNames: 'dist/cjs/src/[name].js',
      chunkFileNames: 'dist/cjs/lib/[name]-[hash].js',
    },
  })
  writeFileSync(path.join(into, 'dist/cjs/package.json'), '{ "type": "commonjs" }\n')
  // Last, because its licence list covers both builds.
  await buildInto(into, packageFolder, {
    input: { ...bin, ...libraries },
    // The packages' index files keep some chunks from being merged, which only costs a few files.
    onLog: (level, log, report) => {
      if (log.code !== 'INEFFECTIVE_CHUNK_OPTIMIZATION') report(level, log)
    },
    output: {
      entryFileNames: ({ name }) => `${name in libraries ? 'dist/src' : 'dist/bin'}/${name}.js`,
      chunkFileNames: 'dist/lib/[name]-[hash].js',
    },
  })
  writeLaunchers(
    path.join(into, 'bin'),
    Object.keys(bin),
    (name) => `import('../dist/bin/${name}.js')`,
  )
  return [...takeLicenses(into), ...copyLevelAddon(into)]
}

async function buildInto(
  outDir: string,
  packageFolder: string,
  rolldownOptions: Rolldown.RolldownOptions,
): Promise<void> {
  await build({
    configFile: false,
    root: packageFolder,
    publicDir: false,
    logLevel: 'warn',
    plugins: [nativeAddons(), bannerNames()],
    ssr: { noExternal: true, external: [...INSTALLED, ...PEERS] },
    build: {
      ssr: true,
      outDir,
      emptyOutDir: false,
      target: 'node26',
      // Names are kept for readable stack traces.
      minify: false,
      license: { fileName: LICENSES },
      rolldownOptions,
    },
  })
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
