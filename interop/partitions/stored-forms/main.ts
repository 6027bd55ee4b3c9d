// Upgrades a cluster of 0.9.0 under load, with data in every form that it stores, and restores its backups.

import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

import { buildNatsServer } from '../../build.ts'
import { type Backups, restoreBackups, takeBackups } from './backups.ts'
import { Report } from './report.ts'
import { upgradeUnderLoad } from './rolling.ts'
import { Site, type SiteOptions } from './site.ts'

const USAGE = 'Usage: node interop/dist/partitions/stored-forms/main.js <built checkout of 0.9.0>'

function log(text: string): void {
  console.error(`${new Date().toISOString()} ${text}`)
}

async function upgrade(options: SiteOptions, report: Report): Promise<Backups> {
  await using site = await Site.start(options)
  await site.fill()
  log('0.9.0 is under load')
  const backups = await takeBackups(site)
  await report.check('the upgrade', () => upgradeUnderLoad(site, report))
  return backups
}

const [older] = process.argv.slice(2)
if (older === undefined || !existsSync(join(older, 'packages', 'tsq', 'dist'))) {
  console.error(USAGE)
  process.exit(2)
}
// Exiting kills the child processes.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const folder = mkdtempSync(join(tmpdir(), 'tsq-stored-forms-'))
log(`a failed run keeps its logs and disks in ${folder}`)
const options = { older: resolve(older), natsServer: await buildNatsServer(), folder, log }
const report = new Report()
await restoreBackups(options, await upgrade(options, report), report)
if (report.hasFailed) process.exitCode = 1
else rmSync(folder, { recursive: true })
