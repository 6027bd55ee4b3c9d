// npm runs this after `npm ci`, when it installs tsq from a git URL, and for `npx tsq` in a checkout. It is JavaScript
// because nothing has been compiled yet.

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

if (!existsSync('node_modules/typescript')) {
  // With --global, npm installs a git dependency without its build tools.
  console.error(`tsq cannot be built, because npm has not installed its build tools.
In a checkout, run: npm ci
For a global installation from git, run: npm pack --allow-git=all <git URL>
Then install the file that it writes: npm install --global ./tsq-<version>.tgz`)
  process.exit(1)
}
if (process.env.npm_command !== 'exec' || !existsSync('dist/bin')) {
  const { status } = spawnSync('npm run --silent compile', { shell: true, stdio: 'inherit' })
  process.exitCode = status ?? 1
}
