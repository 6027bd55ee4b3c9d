// Builds tsq's archive with the manual's command.

import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { TempFolder } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'

/**
 * Writes the archive into `folder`, and returns its path. Tests do not use nodejs.org, so it gets the Node that runs
 * the test, with a stand-in for the licence file that an installed Node may lack.
 */
export async function buildArchive(folder: string): Promise<string> {
  using download = new TempFolder('node')
  mkdirSync(download.at('bin'))
  copyFileSync(process.execPath, download.at('bin/node'))
  writeFileSync(download.at('LICENSE'), 'Node.js is licensed as its own download says.\n')
  const script = join(repositoryFolder, 'scripts/dist/release/archive/main.js')
  const flags = [`--output=${folder}`, `--node=${download.at('bin/node')}`]
  return execFileSync(process.execPath, [script, ...flags], { encoding: 'utf8' }).trim()
}
