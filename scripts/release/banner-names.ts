// An application that is bundled as an ES module usually gets a banner that defines `require` and `__dirname`. esbuild
// does not read the banner, so a declaration of one of its names in this package would be a syntax error.

import type { Plugin } from 'vite'

const NAMES = [
  'createRequire',
  'fileURLToPath',
  'dirname',
  'path',
  'url',
  '__filename',
  '__dirname',
]
/** A bundler renames every declaration that would hide a global in use. */
const RESERVATION = `\nvoid [${NAMES.map((name) => `typeof ${name}`).join(', ')}];\n`

export function bannerNames(): Plugin {
  return {
    name: 'banner-names',
    generateBundle({ format }, files) {
      if (format !== 'es') return
      for (const file of Object.values(files)) {
        if (file.type !== 'chunk') continue
        // With code splitting, a chunk may be alone in its file. Then only a name that it does not declare is reserved.
        file.code = file.code
          .replace(/^import \{ createRequire \}/m, 'import { createRequire as createOwnRequire }')
          .replaceAll(/(?<![\w$.])createRequire\(/g, 'createOwnRequire(')
        file.code += RESERVATION
      }
    },
  }
}
