// The first step of `npm run build` and `npm test`, so that they work in a fresh clone and after a pull. It is JavaScript,
// so that an older Node gets as far as the check of its version. With a folder as its argument, it installs that folder's package instead.

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'

/** npm writes this when an installation is complete. */
const INSTALLED = 'node_modules/.package-lock.json'

const readJson = (file) => JSON.parse(readFileSync(file, 'utf8'))

function isUpToDate() {
  if (!existsSync(INSTALLED)) return false
  const installed = readJson(INSTALLED).packages
  return Object.entries(readJson('package-lock.json').packages).every(
    ([place, { version, optional }]) =>
      !place.includes('node_modules/') ||
      (place in installed ? installed[place].version === version : optional),
  )
}

const oldest = readJson('package.json').engines.node.replace('>=', '')
if (process.versions.node.localeCompare(oldest, 'en', { numeric: true }) < 0) {
  console.error(`tsq needs Node ${oldest} or later, but this is ${process.versions.node}.`)
  process.exit(1)
}
const [folder] = process.argv.slice(2)
if (folder !== undefined) process.chdir(folder)
if (!isUpToDate()) {
  console.error('Installing dependencies.')
  // The flags override NODE_ENV=production and the caller's --silent. Standard output belongs to the caller.
  const { status } = spawnSync('npm ci --include=dev --ignore-scripts --loglevel=warn', {
    shell: true,
    stdio: ['ignore', process.stderr, process.stderr],
  })
  if (status !== 0) process.exit(status ?? 1)
}
