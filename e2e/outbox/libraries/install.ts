// Installs this folder's package.json into a cache, outside the workspace, and generates a Prisma client there.

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

const REPOSITORY = path.resolve(import.meta.dirname, '../../../..')
const SOURCE = path.join(REPOSITORY, 'e2e/outbox/libraries')
const CACHE = path.resolve(process.env['TSQ_INTEROP_CACHE'] ?? `${REPOSITORY}/interop/.cache`)
const SCHEMA = `generator client {
  provider = "prisma-client-js"
}
datasource db {
  provider = "postgresql"
}
model Order {
  id Int @id
}
`

/** Returns the folder. */
export function installLibraries(): string {
  const lock = readFileSync(path.join(SOURCE, 'package-lock.json'))
  const digest = createHash('sha256').update(lock).digest('hex').slice(0, 12)
  const cwd = path.join(CACHE, `outbox-libraries-${digest}`)
  const marker = path.join(cwd, 'installed')
  if (existsSync(marker)) return cwd
  mkdirSync(cwd, { recursive: true })
  for (const name of ['package.json', 'package-lock.json'])
    copyFileSync(path.join(SOURCE, name), path.join(cwd, name))
  const install = [
    'ci',
    '--ignore-scripts',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    '--loglevel=error',
  ]
  execFileSync('npm', install, { cwd })
  writeFileSync(path.join(cwd, 'schema.prisma'), SCHEMA)
  // Generating does not run the schema engine, but would download it unless a file is named.
  const offline = { PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: '1' }
  const generate = ['node_modules/prisma/build/index.js', 'generate']
  execFileSync(process.execPath, generate, { cwd, env: { ...process.env, ...offline } })
  writeFileSync(marker, '')
  return cwd
}
