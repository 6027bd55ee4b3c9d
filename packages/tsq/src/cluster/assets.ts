// What machines get of this installation of tsq: the package itself, and files from contrib/.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'

import { ownArchive, packArchive } from '../archive/archive.ts'
import { packageFolder } from '../package-folder.ts'

const isCheckout = !existsSync(path.join(packageFolder, 'contrib'))
const root = isCheckout ? path.resolve(packageFolder, '../..') : packageFolder

export function contribFile(name: string): Buffer {
  return readFileSync(path.join(root, 'contrib', name))
}

/** The tsq that is running, in the form in which it came: the archive with Node, or npm's tarball. */
export function packSelf(): Buffer {
  const archive = ownArchive()
  if (archive === undefined) return packWithNpm()
  if (process.platform !== 'linux')
    throw new Error(
      `this archive is for ${process.platform}; give the one for the machines' Linux with --package`,
    )
  return packArchive(archive)
}

function packWithNpm(): Buffer {
  const work = mkdtempSync(path.join(tmpdir(), 'tsq-pack-'))
  try {
    const flags = ['--offline', '--no-update-notifier', '--ignore-scripts', '--loglevel=error']
    const source = isCheckout ? path.join(root, 'dist/tsq') : root
    execFileSync('npm', ['pack', ...flags, source], { cwd: work, stdio: 'pipe', timeout: 300_000 })
    return readFileSync(path.join(work, readdirSync(work)[0]!))
  } catch (cause) {
    throw new Error(`cannot pack tsq; give a tarball with --package: ${(cause as Error).message}`, {
      cause,
    })
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}
