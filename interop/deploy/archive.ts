// Builds tsq's archive with the manual's command.

import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'

import { buildNatsServer } from '../build.ts'
import { interopFolder, repositoryFolder } from '../folders.ts'

/** Writes the archive, with nats-server, into `folder`. Returns its path. */
export async function buildArchive(folder: string): Promise<string> {
  // As NATS's download, which has the licence beside the program.
  const download = join(folder, 'nats-download')
  mkdirSync(download, { recursive: true })
  copyFileSync(await buildNatsServer(), join(download, 'nats-server'))
  const where = ['list', '-m', '-f', '{{.Dir}}', 'github.com/nats-io/nats-server/v2']
  const source = execFileSync('go', where, {
    cwd: join(interopFolder, 'nats-server'),
    encoding: 'utf8',
  })
  copyFileSync(join(source.trim(), 'LICENSE'), join(download, 'LICENSE'))
  const script = join(repositoryFolder, 'scripts/dist/release/archive/main.js')
  const flags = [`--nats-server=${download}/nats-server`, `--output=${folder}`]
  return execFileSync(process.execPath, [script, ...flags], { encoding: 'utf8' }).trim()
}
