// How the bundle loads native addons. docs/dev/packaging.md#dependencies-and-native-addons has the reasons.

import { cpSync, readFileSync } from 'node:fs'
import path from 'node:path'

import type { Plugin } from 'vite'

import { type Bundled, manifestOf, root } from './manifests.ts'

const LEVEL = 'node_modules/classic-level'
/** The libraries that are linked into classic-level's addon, with their licence files. */
const LINKED_INTO_LEVEL = {
  LevelDB: 'deps/leveldb/leveldb-1.20/LICENSE',
  Snappy: 'deps/snappy/snappy/COPYING',
}
const ADDON_IMPORT = /^import (\{[^}]*\}) from ['"](snappy|@node-rs\/crc32)['"]/gm

export function nativeAddons(): Plugin {
  return {
    name: 'native-addons',
    transform(code, id) {
      if (id.endsWith(`${LEVEL}/binding.js`))
        return code.replace('__dirname', 'import.meta.dirname')
      // An application's bundler would follow an import to the `.node` file and fail there.
      const required = code.replaceAll(
        ADDON_IMPORT,
        (_statement, names: string, addon: string) =>
          `const ${names.replaceAll(' as ', ': ')} = createAddonRequire(import.meta.url)('${addon}')`,
      )
      if (required === code) return undefined
      return `import { createRequire as createAddonRequire } from 'node:module'\n${required}`
    },
    // `import.meta` is empty once an application has bundled this package as CommonJS.
    renderChunk: (code) =>
      code.replaceAll(/(createRequire[$\d]*\(import\.meta\.url)\)/g, '$1 ?? __filename)'),
  }
}

/** Copies classic-level's prebuilt addons to where its bundled loader looks. Returns the libraries inside them. */
export function copyLevelAddon(into: string): Bundled[] {
  cpSync(path.join(root, LEVEL, 'prebuilds'), path.join(into, 'dist/lib/prebuilds'), {
    recursive: true,
    filter: (file) => !path.basename(file).startsWith('android'),
  })
  return Object.entries(LINKED_INTO_LEVEL).map(([name, licence]) => ({
    name,
    version: `in classic-level ${manifestOf(LEVEL).version}`,
    identifier: 'BSD-3-Clause',
    text: readFileSync(path.join(root, LEVEL, licence), 'utf8'),
  }))
}
